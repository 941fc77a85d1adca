//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/transport/network"
)

// serveHealth responds with 200 at a port of the agent's host, until the listener is closed.
func (a *Agent) serveHealth(address string) (stop func() error) {
	l, err := a.Host.Listen(address, network.Options{})
	require.NoError(a.w, err)
	go http.Serve(l, http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		out.Header().Set("Connection", "close")
	}))
	return l.Close
}

// awaitRegistration waits for the record of a service's deregistration.
func (a *Agent) awaitRegistration(name string) (g *catalog.Registration) {
	a.w.Within(5*time.Minute, "the deregistration of "+name, func() bool {
		for _, r := range get[[]catalog.HistoryRecord](a, "/v1/history?diff&limit=1&kind=service&name="+name) {
			g = r.Registration
		}
		return g != nil
	})
	return g
}

func (a *Agent) awaitCheckStatus(id, status string) {
	a.w.await(id+" to be "+status, func() bool {
		return strings.Contains(a.Get("/v1/health/state/"+status), fmt.Sprintf(`"CheckID":%q`, id))
	})
}

func TestTheChecksOfADeregisteredServiceRunAgain(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1}).Clients[0]
		stop := a.serveHealth("127.0.0.1:9090")
		a.Put("/v1/agent/service/register", `{"Name":"pay","Check":{"CheckID":"Beat","TTL":"5s"}}`)
		a.Put("/v1/agent/check/register",
			`{"ID":"up","Name":"Up","ServiceID":"pay","HTTP":"http://127.0.0.1:9090/up","Interval":"1s"}`)
		a.Put("/v1/agent/service/deregister/pay", "")
		g := a.awaitRegistration("pay")
		require.Empty(w, g.MissingChecks)
		a.Put("/v1/agent/service/register", string(g.Definition))
		a.awaitCheckStatus("up", "passing")
		a.Put("/v1/agent/check/pass/Beat", "")
		a.awaitCheckStatus("Beat", "passing")
		require.NoError(w, stop())
		a.awaitCheckStatus("up", "critical")
		a.awaitCheckStatus("Beat", "critical")
	})
}

func TestAServiceThatItsAgentRemovesHasItsChecksInTheRecord(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		a.Config = append(a.Config, `service { name = "filed", port = 80, connect { sidecar_service {} } }
			check { id = "apart", service_id = "filed", ttl = "7h" }`)
		a.run("reload")
		a.awaitLen("/v1/health/checks/filed-sidecar-proxy", 2)
		a.awaitLen("/v1/health/checks/filed", 1)
		a.Config = a.Config[:len(a.Config)-1]
		a.run("reload")
		a.Put("/v1/agent/service/register", `{"Name":"reaped","Check":{"TTL":"1s","DeregisterCriticalServiceAfter":"1m"}}`)
		for name, has := range map[string]string{"filed": `"TTL":"7h0m0s"`,
			"filed-sidecar-proxy": `"TCP":"127.0.0.1:21000".*"AliasService":"filed"`,
			"reaped":              `"DeregisterCriticalServiceAfter":"1m0s"`} {
			g := a.awaitRegistration(name)
			require.Empty(w, g.MissingChecks, name)
			require.Regexp(w, has, string(g.Definition))
			a.Put("/v1/agent/service/register", string(g.Definition))
		}
	})
}

func TestTheHistoryTellsNoSecretOfACheck(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true}).Clients[0]
		defer a.serveHealth("127.0.0.1:9090")()
		a.Put("/v1/agent/service/register", `{"Name":"pay","Checks":[{"CheckID":"plain","TTL":"7h"},
			{"CheckID":"keyed","HTTP":"http://127.0.0.1:9090/","Header":{"Authorization":["hush"]},"Interval":"1s"}]}`)
		a.awaitCheckStatus("keyed", "passing")
		a.Put("/v1/agent/service/deregister/pay", "")
		a.awaitRegistration("pay")
		require.NotContains(w, a.Get("/v1/history?diff&limit=1000"), "hush")

		for _, access := range []string{"write", "read"} {
			a.Token = RootToken
			a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%q}`, access,
				fmt.Sprintf(`service "pay" { policy = %q } node_prefix "" { policy = "write" }`, access)))
			a.Token = a.create("/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, access)).SecretID
			require.Equal(w, access == "write", strings.Contains(a.Get("/v1/history?diff"), `"MissingChecks":[{"CheckID":"keyed"`))
			require.Equal(w, access == "write", strings.Contains(a.Get("/v1/history?diff"), "7h0m0s"))
		}
	})
}
