package daemon

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"concord/agent/node"
)

// gRPC answers on both ports, with TLS also if nobody gave the agent a certificate. Servers tell others the ports.
func TestGRPC(t *testing.T) {
	t.Parallel()
	a := start(t, "server", func(c *Config) {
		c.Node.Server, c.Node.Bootstrap = true, true
		c.GRPC, c.GRPCTLS = GRPCListener{Addrs: []string{freeAddr(t)}}, GRPCListener{Addrs: []string{freeAddr(t)}}
	})
	unverified := credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})
	for _, d := range []struct {
		at    GRPCListener
		creds credentials.TransportCredentials
		tag   string
	}{{a.cfg.GRPC, insecure.NewCredentials(), "grpc_port"}, {a.cfg.GRPCTLS, unverified, "grpc_tls_port"}} {
		c, err := grpc.NewClient(d.at.Addrs[0], grpc.WithTransportCredentials(d.creds))
		require.NoError(t, err)
		_, err = grpc_health_v1.NewHealthClient(c).Check(within(t), &grpc_health_v1.HealthCheckRequest{})
		require.ErrorContains(t, err, "unknown service")
		require.NoError(t, c.Close())
		members, _, err := a.As("").Members(within(t), false)
		require.NoError(t, err)
		_, port, _ := net.SplitHostPort(d.at.Addrs[0])
		require.Equal(t, port, members[0].Tags[d.tag])
		require.NotContains(t, members[0].Tags, node.TagCluster, "clients see the tags that Consul has")
	}
}

func freeAddr(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	return l.Addr().String()
}

// An agent does without gRPC if another program has the usual port. It does not if the user chose the port.
func TestGRPCPortIsTaken(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	addrs := []string{taken.Addr().String()}
	a := start(t, "server", func(c *Config) { c.Node.Server, c.Node.Bootstrap, c.GRPC.Addrs = true, true, addrs })
	members, _, err := a.As("").Members(within(t), false)
	require.NoError(t, err)
	require.NotContains(t, members[0].Tags, "grpc_port")
	cfg := a.cfg
	cfg.GRPC, cfg.ServerPort, cfg.SerfPort = GRPCListener{Addrs: addrs, Given: true}, port(t), port(t)
	_, err = Start(cfg)
	require.ErrorContains(t, err, "cannot listen for gRPC on "+addrs[0])
}

// Only a token that may register a service gives a program the rules and connections of that service.
func TestProgramNeedsPermission(t *testing.T) {
	t.Parallel()
	b := grpcBackend{agent: closedServer(t)}
	_, err := b.Program(within(t), "", "web", []string{"api"})
	require.ErrorContains(t, err, "lacks permission 'service:write' on \"web\"")
	view, err := b.Program(within(t), management, "web", []string{"api"})
	require.NoError(t, err)
	view.Close()
}
