package agenttest

import (
	"context"
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// A caller without a certificate asks for the TLS name that Consul's gateways forward, as the agents of concord.7 do.
func TestConsulsGatewayNameIsSharedOnlyWithConcord7(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, TLS: true, ServerConfig: `primary_datacenter = "dc1"
			auto_encrypt { allow_tls = true }
			connect { enable_mesh_gateway_wan_federation = true }`})
		server, client := c.Servers[0], c.Clients[0]
		admits := func() bool {
			plain, err := client.Host.Dial(context.Background(), "tcp", server.rpcAddr(), network.Options{})
			require.NoError(w, err)
			guest := tls.Client(plain, &tls.Config{InsecureSkipVerify: true, ServerName: "server.dc1.consul",
				NextProtos: []string{"concord/enroll"}})
			defer guest.Close()
			return guest.Handshake() == nil
		}
		require.False(w, admits())
		for _, release := range []string{"concord.7", ""} {
			client.Crash()
			client.Release = release
			client.Start()
			w.await("the server's rule", func() bool { return admits() == (release != "") })
			w.await("a write", func() bool { return client.Try("PUT", "/v1/kv/k", "v").OK() })
		}
	})
}
