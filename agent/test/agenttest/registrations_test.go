package agenttest

import (
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// Vault registers this if its api_addr is a Unix socket.
func TestServiceWithPortMinusOne(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1})
		client := c.Clients[0]
		client.Put("/v1/agent/service/register", `{"ID": "vault:/run/vault.sock:-1", "Name": "vault", "Port": -1,
			"Address": "/run/vault.sock"}`)
		c.Servers[0].awaitLen("/v1/catalog/service/vault", 1)
		require.Contains(w, c.Servers[0].Get("/v1/catalog/service/vault"), `"ServicePort":-1`)
		require.Equal(w, dns.RcodeSuccess, client.lookup("vault.service.consul.", dns.TypeSRV).Rcode)
		client.Restart()
		require.Contains(w, client.Get("/v1/agent/services"), `"Port":-1`)
	})
}

// Spring Boot Admin looks for new instances only when the index of the list of services grows.
func TestFurtherInstanceWakesListOfServices(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		instance := func(node string) string {
			return `{"Node": "` + node + `", "Address": "10.9.9.9", "Service": {"Service": "web"}}`
		}
		a.Put("/v1/catalog/register", instance("first"))
		for path, body := range map[string]string{"register": instance("second"), "deregister": `{"Node": "first"}`} {
			a.Put("/v1/catalog/register", instance("third"))
			before := a.Must("GET", "/v1/catalog/services", "")
			write := time.AfterFunc(time.Second, func() { a.Try("PUT", "/v1/catalog/"+path, body) })
			after := a.Do(time.Minute, "GET", "/v1/catalog/services?wait=5m&index="+before.Index(), "")
			require.False(w, write.Stop(), "the query returned before the write")
			require.Equal(w, before.Body, after.Body)
			require.NotEqual(w, before.Index(), after.Index())
		}
	})
}
