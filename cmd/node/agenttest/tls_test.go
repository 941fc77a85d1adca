package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A server is believed for the datacenter in its certificate, and for no other.
func TestTLSBetweenDatacenters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one := w.Cluster(Spec{Servers: 1, TLS: true}).Servers[0]
		c := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, Clients: 1, TLS: true})
		two, client := c.Servers[0], c.Clients[0]
		one.run("join", "-wan", two.IP.String())
		awaitAlive(wanPool, 2, one, two)
		for _, s := range []*Agent{one, two} {
			require.Equal(w, "true", s.Put("/v1/kv/a?dc=dc2", "b"))
		}
		require.Equal(w, "true", client.Put("/v1/kv/c?dc=dc1", "d"), "a client agent asks its own server")
		require.Equal(w, "d", client.Get("/v1/kv/c?raw&dc=dc1"))

		w.certify(two, "server.dc3.consul") // in the same files
		two.run("reload")
		one.Restart() // its connections were opened with the old certificate
		one.awaitLeader()
		awaitAlive(wanPool, 2, one)
		r := one.Do(time.Minute, "GET", "/v1/kv/a?dc=dc2", "")
		require.Equal(w, 500, r.Status, r.Body)
		require.Contains(w, one.Log(), "certificate is valid for server.dc3.consul, localhost, not server.dc2.consul")
	})
}
