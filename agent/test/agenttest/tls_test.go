package agenttest

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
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

// A client agent that only has the authority of the servers, and the gossip key, gets a certificate and works.
func TestAutoEncrypt(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, TLS: true, Config: withFirstKey + ", auto_encrypt { allow_tls = true }"})
		client := w.NewAgent("client", withFirstKey, c.join, fmt.Sprintf("ca_file = %q", filepath.Join(w.dir, "ca.pem")),
			"auto_encrypt { tls = true }, ports { https = 8501 }").Start()
		client.awaitLeader()
		require.Equal(w, "true", client.Put("/v1/kv/a", "over TLS"))
		require.Contains(w, client.Log(), "received a certificate")
		unverified := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			DialContext: network.Dialer{Network: client.Host}.DialContext, DisableKeepAlives: true}}
		resp, err := unverified.Get("https://127.0.0.1:8501/v1/kv/a?raw")
		require.NoError(w, err)
		defer resp.Body.Close()
		out, err := io.ReadAll(resp.Body)
		require.NoError(w, err)
		require.Equal(w, "over TLS", string(out))
		for _, s := range c.Servers { // every server lets it in, also after all of them have started again
			s.Restart()
			s.awaitLeader()
		}
		client.awaitBody("/v1/kv/a?raw", "over TLS")
	})
}
