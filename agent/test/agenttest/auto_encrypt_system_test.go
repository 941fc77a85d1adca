//go:build system

package agenttest

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// encryptedClient starts a server with ACLs, and returns it with a client agent that will ask it for a certificate.
func encryptedClient(w *World, config string) (server, client *Agent) {
	c := w.Cluster(Spec{Servers: 1, TLS: true, ACL: true, ServerConfig: "auto_encrypt { allow_tls = true }, " + config})
	client = w.NewAgent("c1", c.join, `auto_encrypt { tls = true }
		acl { enabled = true, tokens { agent = "wrong", agent_recovery = "recovery" } }`,
		fmt.Sprintf("verify_server_hostname = true, ca_file = %q", filepath.Join(w.dir, "ca.pem")))
	client.Token = RootToken
	return c.Servers[0], client
}

// dialsWhileAsked counts the connections to the server port in two minutes of failing writes.
func dialsWhileAsked(a *Agent) int {
	var dials atomic.Int32
	defer a.w.Net.Add(memnet.Rule{From: a.Host, Port: 8300, Match: func(p memnet.Packet) bool {
		if p.Opens {
			dials.Add(1)
		}
		return false
	}})()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		require.False(a.w, a.Try("PUT", "/v1/kv/a", "").OK())
	}
	return int(dials.Load())
}

func TestAgentWithoutACertificateSparesTheServers(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server, client := encryptedClient(w, `connect { enabled = true, ca_config { leaf_cert_ttl = "1h" } }`)
		repair := func(secret string) {
			had := strings.Count(client.Log(), "received a certificate")
			require.True(w, client.as("recovery", "PUT /v1/agent/token/agent", `{"Token": "`+secret+`"}`).OK())
			w.Within(61*time.Second, "a certificate", func() bool {
				return strings.Count(client.Log(), "received a certificate") > had
			})
			require.True(w, client.Do(time.Second, "PUT", "/v1/kv/a", "").OK(), "the certificate ends the pause")
		}
		require.LessOrEqual(w, dialsWhileAsked(client.Start()), 16)
		token := server.grant("agent", nodeRules, "")
		repair(token.SecretID)

		server.revoke(token)
		time.Sleep(time.Hour) // the certificate expires
		client.Host.ResetConnections()
		require.LessOrEqual(w, dialsWhileAsked(client), 10)
		repair(RootToken)
	})
}

// Each reload of a server with another certificate makes the client agents ask again.
func TestDoubtsCostFewCertificates(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server, client := encryptedClient(w, "")
		client.Config = append(client.Config, fmt.Sprintf("acl { tokens { agent = %q } }", RootToken))
		client.Start().awaitLeader()
		received := func() int { return strings.Count(client.Log(), "received a certificate") }
		doubt := func() {
			client.Put("/v1/kv/a", "")
			w.certify(server, "server.dc1.consul")
			server.run("reload")
		}
		for range 60 {
			doubt()
			time.Sleep(3 * time.Second)
		}
		require.LessOrEqual(w, received(), 6)

		time.Sleep(5 * time.Minute)
		for range 2 { // after a quiet time, not even the second doubt waits long
			had := received()
			doubt()
			w.Within(15*time.Second, "another certificate", func() bool { return received() > had })
		}
	})
}
