//go:build system

package agenttest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	apiendpoint "concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// row is the row of /v1/operator/clients for a User-Agent, or for the method DNS at an agent.
func (a *Agent) row(query, who string) apiendpoint.ClientRow {
	a.w.Helper()
	rows := get[apiendpoint.ClientReport](a, "/v1/operator/clients"+query).Clients
	i := slices.IndexFunc(rows, func(r apiendpoint.ClientRow) bool { return r.UserAgent == who || r.Method+r.Agent == who })
	require.GreaterOrEqual(a.w, i, 0, "%s is not in %+v", who, rows)
	return rows[i]
}

// Each request counts once, for the client that made it, whichever way it takes.
func TestClientsAreCounted(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true, TLS: true})
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 1, ACL: true, TLS: true, Primary: c}).Servers[0]
		agent, follower := c.Clients[0], c.Followers()[0]
		policy := `{"Name": "top", "Rules": "operator = \"read\" key_prefix \"shop/\" { policy = \"write\" }"}`
		agent.Put("/v1/acl/policy", policy)
		token := agent.create("/v1/acl/token", `{"Policies": [{"Name": "top"}]}`)
		two.awaitText("/v1/acl/tokens", token.AccessorID, true)
		for name, a := range map[string]*Agent{"agent": agent, "follower": follower, "leader": c.Leader(), "far": two} {
			as := []string{"User-Agent", name, "X-Consul-Token", token.SecretID}
			for range 3 {
				require.True(w, a.Do(time.Minute, "PUT", "/v1/kv/shop/a?dc=dc1", "value", as...).OK())
				require.True(w, a.Do(time.Minute, "GET", "/v1/kv/shop/a?dc=dc1", "", as...).OK())
			}
			require.Equal(w, 403, a.Do(time.Minute, "PUT", "/v1/kv/other?dc=dc1", "", as...).Status)
			row, want := agent.row("", name), a.Name
			if a == two {
				want += ".dc2"
			}
			require.NotZero(w, row.Bytes)
			require.Equal(w, apiendpoint.ClientRow{Agent: want, Remote: a == two, Address: "127.0.0.1", UserAgent: name,
				Accessor: token.AccessorID, Method: "KVS.Apply", Name: "key:shop/", Share: row.Share,
				Counts: wire.Counts{Requests: 7, Writes: 4, Refusals: 1, Bytes: row.Bytes}}, row)
		}
		require.Equal(w, two.Name, agent.row("?dc=dc2", "far").Agent)

		for _, a := range []*Agent{agent, follower} {
			a.lookup("missing.service.consul", dns.TypeA)
			a.lookup("malformed.consul.a.b.c.d.consul", dns.TypeA)
		}
		require.EqualValues(w, 1, agent.row("", "DNS"+agent.Name).Requests, "the other one has reached no server")
		require.EqualValues(w, 2, agent.row("", "DNS"+follower.Name).Requests)

		agent.Put("/v1/kv/payroll/a", "")
		r := agent.as(token.SecretID, "GET /v1/operator/clients?by=name", "")
		require.Equal(w, "true", r.Header.Get("X-Consul-Results-Filtered-By-ACLs"))
		require.Contains(w, r.Body, "key:shop/")
		for _, secret := range []string{"payroll", "missing", token.SecretID, catalog.Fingerprint(token.SecretID)} {
			require.NotContains(w, r.Body, secret)
		}
		require.Contains(w, agent.run("operator", "top", "-by=name"), "key:payroll/")
		agent.Get("/v1/kv/?keys")
		require.Contains(w, agent.run("operator", "top", "-by=name"), "(all keys)")
		require.Equal(w, 403, agent.as("anonymous", "GET /v1/operator/clients", "").Status)
		require.Contains(w, agent.refuses("operator", "top", "-window=5m"), "use 10s, 1m or 15m")

		time.Sleep(61 * time.Second)
		require.NotContains(w, agent.Get("/v1/operator/clients?by=name"), "key:shop/")
		require.EqualValues(w, 7, agent.row("?window=15m", "agent").Requests)

		for _, s := range c.Servers {
			if s != follower {
				s.Crash()
			}
		}
		for _, a := range []*Agent{agent, follower} {
			var report apiendpoint.ClientReport
			require.NoError(w, json.Unmarshal([]byte(a.run("operator", "top", "-format=json", "-window=15m")), &report))
			require.Equal(w, []string{follower.Name}, report.Servers)
			require.Len(w, report.Missing, 2)
		}
		require.EqualValues(w, 7, agent.row("?window=15m", "follower").Requests)
	})
}

// Clients that share one read, or that the cache answers, count as if each had its own.
func TestWaitingClientsAreCounted(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 2, Clients: 1})
		agent, follower := c.Clients[0], c.Followers()[0]
		agent.Put("/v1/kv/a", "1")
		blocking := "/v1/kv/a?index=" + agent.Must("GET", "/v1/kv/a", "").Index()
		ctx, cancel := context.WithCancel(context.Background())
		var all sync.WaitGroup
		ask := func(a *Agent, who, path string, times int) {
			for range times {
				all.Go(func() {
					req, _ := http.NewRequestWithContext(ctx, "GET", a.URL(path), nil)
					req.Header.Set("User-Agent", who)
					if resp, err := a.HTTP.Do(req); err == nil {
						_, _ = io.Copy(io.Discard, resp.Body)
						resp.Body.Close()
					}
				})
			}
		}
		want := map[string]int{"remote": 3, "parked": 30, "parked too": 20, "stream": 4, "stream too": 1}
		ask(agent, "remote", blocking, want["remote"])
		for _, who := range []string{"", " too"} {
			ask(follower, "parked"+who, blocking, want["parked"+who])
			ask(follower, "stream"+who, "/v1/stream?read=/v1/kv/a", want["stream"+who])
		}
		time.Sleep(200 * time.Millisecond)
		for who, n := range want {
			require.EqualValues(w, n, agent.row("", who).Waiting, who)
		}
		agent.Put("/v1/kv/a", "2")
		time.Sleep(2 * time.Second)
		cancel()
		all.Wait()
		for range 5 {
			follower.Do(time.Minute, "GET", "/v1/health/service/web?cached", "", "User-Agent", "cached")
		}
		time.Sleep(time.Second)
		for _, who := range []string{"remote", "parked", "parked too"} {
			row := agent.row("", who)
			require.Equal(w, fmt.Sprint(want[who], 0), fmt.Sprint(row.Requests, row.Waiting), who)
		}
		require.Zero(w, agent.row("", "stream").Waiting)
		require.EqualValues(w, 5, agent.row("", "cached").Requests)
	})
}

// The doctor's entry limits the flooder, and not its neighbor at the same agent.
func TestTheDoctorLimitsAFlooder(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, Config: `client_addr = "0.0.0.0"`})
		agent, neighbor := c.Clients[0], c.Servers[0].HTTP
		agent.Put("/v1/kv/shop/a", strings.Repeat("x", 400<<10))
		agent.Put("/v1/kv/shop/b", strings.Repeat("x", 400<<10)) // Of a single page, the server would send only changes.
		flood := func(lists int) (refused int) {
			for range lists {
				if agent.Try("GET", "/v1/kv/shop/?recurse", "").Status == http.StatusTooManyRequests {
					refused++
				}
				resp, err := neighbor.Get("http://" + agent.IP.String() + ":8500/v1/kv/?keys")
				require.NoError(w, err)
				resp.Body.Close()
				require.Equal(w, http.StatusOK, resp.StatusCode)
			}
			return refused
		}
		require.Zero(w, flood(30))
		require.Equal(w, "127.0.0.1", get[apiendpoint.ClientReport](agent, "/v1/operator/clients").Clients[0].Address)
		out, _ := agent.CLI("doctor")
		_, printed, _ := strings.Cut(out, "<<'EOF'\n")
		printed, _, found := strings.Cut(printed, "\nEOF")
		require.True(w, found, out)
		agent.Put("/v1/config", printed)
		time.Sleep(time.Second)
		require.Greater(w, flood(20), 15)
		out, _ = agent.CLI("doctor")
		require.Contains(w, out, "(client-limited)")
	})
}
