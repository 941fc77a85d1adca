//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
)

func TestRestoreKeepsTokensOfAutoConfig(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		key, intro := introToken(w)
		c := w.Cluster(Spec{Servers: 1, Clients: 1, TLS: true, ACL: true, ServerConfig: fmt.Sprintf(`auto_config {
			authorization { enabled = true
			static { jwt_validation_pub_keys = [%q], jwt_supported_algs = ["ES256"] } } }`, key)})
		server, plain := c.Servers[0], c.Clients[0]
		works := func(a *Agent) {
			w.Helper()
			const service = `{"Name": "web"}`
			w.await(a.Name+" to work", func() bool { return a.Try("PUT", "/v1/agent/service/register", service).OK() })
			server.awaitText("/v1/health/service/web?passing", `"Node":"`+a.Name+`"`, true)
		}
		introduce := func(name string) *Agent {
			a := w.NewAgent(name, fmt.Sprintf(`verify_server_hostname = true, ca_file = %q
				auto_config { enabled = true, intro_token = %q, server_addresses = %s }`,
				filepath.Join(w.dir, "ca.pem"), intro, addresses(c.Servers)))
			a.Token = RootToken
			works(a.Start())
			return a
		}
		deleteToken := func(a *Agent) {
			for _, token := range get[[]struct{ AccessorID, Description string }](server, "/v1/acl/tokens") {
				if token.Description == fmt.Sprintf("Auto Config Token for Node %q", a.Name) {
					server.Must("DELETE", "/v1/acl/token/"+token.AccessorID, "")
					return
				}
			}
			w.Fatal(a.Name, "has no token")
		}
		deleted, again := introduce("deleted"), introduce("again")
		backup := server.Get("/v1/snapshot")
		late := introduce("late")
		deleteToken(deleted)
		deleteToken(again)
		again.Stop()
		require.NoError(w, os.Remove(filepath.Join(again.DataDir, "auto-config.json")))
		works(again.Start())
		server.Put("/v1/acl/token", `{"Description": "of an operator",
			"NodeIdentities": [{"NodeName": "late", "Datacenter": "dc1"}]}`)
		time.Sleep(5 * time.Minute) // the intro token expires, so only its ACL token gets an agent a certificate

		out := plain.Put("/v1/snapshot", backup) // this agent knows nothing of auto_config
		require.NotContains(w, server.Get("/v1/acl/tokens"), "of an operator")
		for _, a := range []*Agent{late, again} {
			had := len(a.Log())
			a.Restart()
			w.await("a new certificate for "+a.Name, func() bool {
				return strings.Contains(a.Log()[had:], "received a certificate")
			})
			works(a)
		}
		require.Regexp(w, `Auto Config Token for Node .*late.*: the cluster has issued it`, out)
		require.Regexp(w, `Auto Config Token for Node .*deleted.*: it was deleted since`, out)

		// The snapshot of another cluster is restored by mistake.
		staging := w.NewAgent("staging", fmt.Sprintf(`server = true, bootstrap_expect = 1
			acl { enabled = true, tokens { initial_management = %q } }`, RootToken))
		staging.Token = RootToken
		staging.Start().awaitText("/v1/acl/tokens", "Initial Management Token", true)
		foreign := []string{uuid.NewString(), uuid.NewString()}
		for i, name := range []string{"late", "tester"} {
			staging.Put("/v1/acl/token", fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, "Description": %q,
				"NodeIdentities": [{"NodeName": %q, "Datacenter": "dc1"}]}`,
				node.AgentAccessor(name, "dc1"), foreign[i], node.IntroducedDescription(name), name))
		}
		own := get[struct{ SecretID string }](server, "/v1/acl/token/"+node.AgentAccessor("late", "dc1")).SecretID
		server.Put(server.overwriting(), staging.Get("/v1/snapshot"))
		server.requireTokens(http.StatusOK, own)
		out = server.Put("/v1/snapshot", backup)
		server.requireTokens(http.StatusForbidden, foreign...)
		server.requireTokens(http.StatusOK, own)
		require.Regexp(w, `Auto Config Token for Node .*tester.*: it was not kept`, out)
	})
}
