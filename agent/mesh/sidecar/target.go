package sidecar

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/internal/sys/socketerr"
)

// target is a set of instances that connections go to.
type target struct {
	pool balance.Pool
	now  atomic.Pointer[reach]
	open atomic.Int64 // connections of TCP clients
	busy atomic.Int64 // requests
	web  *http.Transport

	pooled census // the connections of web
	queue  requestQueue
}

// reach says how to connect to the instances.
type reach struct {
	who           *identity // nil: without TLS
	protocol, sni string
	service, dc   string   // who has to answer; empty: one of the identities
	identities    []string // those of what a prepared query finds
	peer          string   // the cluster that it is in; empty: this one
	otherHosts    []string // where the service itself may be, at the same port, if it refuses at its address
	port          string   // the named port that it has to serve; empty: the default one
	timeout       time.Duration
	limits        decide.Limits

	// A terminating gateway has these.
	link    *origination // nil: the instances speak no TLS
	renames bool         // requests get the DNS name of their instance as their host
}

// encryption is the TLS of connections; nil: there is none.
func (r *reach) encryption() *tls.Config {
	switch {
	case r.link != nil:
		return r.link.dial(r.protocol)
	case r.who != nil:
		return r.who.dial(r)
	}
	return nil
}

// host is the one that a request has at an instance.
func (r *reach) host(given, instance string) string {
	if !r.renames || strings.HasPrefix(instance, "unix:") {
		return given
	}
	name, _, _ := net.SplitHostPort(instance)
	if _, err := netip.ParseAddr(name); err == nil {
		return given
	}
	return name
}

const (
	connectTimeout = 5 * time.Second
	idlePool       = 90 * time.Second
	idlePerHost    = 256
)

// errProtocol is the error of an instance that has not heard yet that the service speaks another protocol now.
var errProtocol = errors.New("the instance does not speak HTTP/2 yet")

func newTarget(protocol string) *target {
	t := new(target)
	t.web = transport(protocol, func(ctx context.Context, host string) (net.Conn, error) {
		c, err := t.dialForRequests(ctx, addressOf(host))
		if err != nil {
			return nil, &unreachable{err}
		}
		return newInstanceConn(c), nil
	})
	return t
}

// unreachable is an error before a connection came about. So no request was sent over it.
type unreachable struct{ error }

func (u *unreachable) Unwrap() error { return u.error }

// transport sends requests over connections that dial makes. It speaks HTTP/2 for the protocols that need it.
func transport(protocol string, dial func(ctx context.Context, host string) (net.Conn, error)) *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(protocol == "http")
	protocols.SetUnencryptedHTTP2(protocol != "http") // the connection has its own TLS
	return &http.Transport{Protocols: protocols, DisableCompression: true, MaxIdleConnsPerHost: idlePerHost,
		IdleConnTimeout: idlePool, MaxResponseHeaderBytes: maxHeaders, WriteBufferSize: 16 << 10, ReadBufferSize: 16 << 10,
		HTTP2:       &http.HTTP2Config{SendPingTimeout: pingAfter},
		DialContext: func(ctx context.Context, _, host string) (net.Conn, error) { return dial(ctx, host) }}
}

// hostOf makes a host for the URL of a request from the address of an instance, which may be the path of a socket.
func hostOf(address string) string {
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		return hex.EncodeToString([]byte(path)) + ".socket:80"
	}
	return address
}

// addressOf is the opposite of hostOf.
func addressOf(host string) string {
	if name, ok := strings.CutSuffix(host, ".socket:80"); ok {
		if path, err := hex.DecodeString(name); err == nil {
			return "unix:" + string(path)
		}
	}
	return host
}

// connect connects to an instance, and finds out whether it is the service that was wanted. It calls closed when a
// connection ends, also after a failed handshake.
func (t *target) connect(ctx context.Context, address string, closed func()) (net.Conn, error) {
	r := t.now.Load()
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	plain, err := dial(ctx, address)
	for _, host := range r.otherHosts {
		if socketerr.Is(err, syscall.ECONNREFUSED) && !strings.HasPrefix(address, "unix:") {
			_, port, _ := net.SplitHostPort(address)
			plain, err = dial(ctx, net.JoinHostPort(host, port))
		}
	}
	if err != nil {
		return nil, err
	}
	counted := &guarded{Conn: plain, closed: closed}
	encryption := r.encryption()
	if encryption == nil {
		return counted, nil
	}
	c := tls.Client(counted, encryption)
	err = c.HandshakeContext(ctx)
	if chosen := c.ConnectionState().NegotiatedProtocol; err == nil && chosen == "http/1.1" && r.protocol != "http" {
		err = errProtocol
	} else if err == nil && r.port != "" && chosen != state.PortProtocol(r.port) {
		err = errPortIgnored
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func dial(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		return d.DialContext(ctx, "unix", path)
	}
	return d.DialContext(ctx, "tcp", address)
}

// set says how to connect from now on, and where. The target keeps its instances while the endpoints are unknown.
func (t *target) set(r *reach, s balance.Settings, endpoints []state.Endpoint) {
	if old := t.now.Swap(r); old != nil && old.who != r.who {
		t.web.CloseIdleConnections() // they have the certificate before
	}
	t.queue.set(r.limits)
	if endpoints == nil {
		return
	}
	var list []balance.Endpoint
	for _, e := range endpoints {
		if e.Healthy {
			list = append(list, balance.Endpoint{Address: place(e), Weight: e.Weight})
		}
	}
	t.pool.Set(s, list)
}

func place(e state.Endpoint) string {
	if e.SocketPath != "" {
		return "unix:" + e.SocketPath
	}
	return net.JoinHostPort(e.Address, strconv.Itoa(e.Port))
}
