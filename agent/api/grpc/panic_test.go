package grpcapi

import (
	"context"
	"net"
	"testing"

	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// lines passes on each line of a log.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestPanicEndsOneCall(t *testing.T) {
	t.Parallel()
	log := make(lines, 2)
	var buggy struct{ Backend } // each of its methods panics
	s := New(Config{}, buggy, nil, hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Error}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = s.Serve(l) }()
	defer s.Close(context.Background())
	c, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer c.Close()

	_, err = pbdns.NewDNSServiceClient(c).Query(t.Context(),
		&pbdns.QueryRequest{Msg: []byte("x"), Protocol: pbdns.Protocol_PROTOCOL_UDP})
	require.Equal(t, codes.Internal, status.Code(err))
	require.Contains(t, <-log, "DNSService/Query")

	stream, err := pbserverdiscovery.NewServerDiscoveryServiceClient(c).WatchServers(t.Context(),
		&pbserverdiscovery.WatchServersRequest{})
	require.NoError(t, err)
	_, err = stream.Recv()
	require.Equal(t, codes.Internal, status.Code(err))
	require.Contains(t, <-log, "WatchServers")
}
