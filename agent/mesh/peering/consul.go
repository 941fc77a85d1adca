package peering

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/codes"

	"concord/agent/mesh/state"
)

// Consul's servers peer over gRPC, which Concord does not speak with them. Each side's operator is told so.
const unsupported = "peering between Consul and Concord is not supported: " +
	"move both clusters to Concord, and then establish the peering"

var (
	errConsulToken = errors.New("the peering token is from a Consul cluster, and " + unsupported)
	errProtocol    = errors.New("the server does not speak Concord's peering protocol. If it runs Concord, set " +
		"peering.enabled there, and do not terminate TLS on the way. Otherwise " + unsupported)
)

// Takes tells whether a TLS client is the server of another cluster, Concord's or Consul's. Only such a client may get
// the configuration of Keeper.TLS, which asks for no certificate, and its connection must go to Keeper.Take.
func Takes(serverName string, protocols ...string) bool {
	return slices.Contains(protocols, Protocol) || state.PeeringDomain(serverName) != ""
}

// speaks tells whether the other end of a connection has agreed on Protocol.
func speaks(conn net.Conn) bool {
	c, ok := conn.(*tls.Conn)
	return ok && c.ConnectionState().NegotiatedProtocol == Protocol
}

// rejectsProtocol tells whether a handshake failed for Protocol. crypto/tls does not export the type of an alert.
func rejectsProtocol(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && strings.HasSuffix(op.Err.Error(), "no application protocol")
}

// refuseConsul fails each gRPC call of a Consul server with the reason, which that one shows to its operator.
func (k *Keeper) refuseConsul(conn net.Conn) {
	defer func() { <-k.pending }()
	defer conn.Close()
	defer time.AfterFunc(time.Second, func() { conn.Close() }).Stop() // it may keep the connection open
	k.log.Warn("peering: refused a Consul server, because "+unsupported, "from", conn.RemoteAddr().String())
	//lint:ignore SA1019 net/http cannot serve a single connection
	(&http2.Server{MaxConcurrentStreams: 4, MaxReadFrameSize: maxHello}).ServeConn(conn, &http2.ServeConnOpts{
		BaseConfig: &http.Server{MaxHeaderBytes: maxHello, ErrorLog: quiet},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/grpc")
			w.Header().Set("Grpc-Status", strconv.Itoa(int(codes.Unimplemented)))
			w.Header().Set("Grpc-Message", "the other cluster runs Concord, and "+unsupported)
		})})
}

// quiet drops what the HTTP server would log about unauthenticated clients.
var quiet = log.New(io.Discard, "", 0)
