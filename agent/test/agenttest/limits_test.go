package agenttest

import (
	"bufio"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// limit writes an entry for single clients, and waits until the servers of all datacenters obey it.
func (a *Agent) limit(fields string, args ...any) {
	a.w.Helper()
	a.Put("/v1/config", `{"Kind":"control-plane-request-limit","Name":"flood","Mode":"enforcing",`+
		fmt.Sprintf(fields, args...)+`}`)
	time.Sleep(3 * time.Second)
}

// passed counts how many of twenty requests in a row are not refused.
func (a *Agent) passed(token, request string) (n int) {
	a.w.Helper()
	for range 20 {
		r := a.as(token, request, "")
		if r.Status != http.StatusTooManyRequests {
			require.Contains(a.w, []int{200, 404}, r.Status, r.Body)
			n++
			continue
		}
		require.Equal(a.w, "1", r.Header.Get("Retry-After"))
		require.Contains(a.w, r.Body, `config entry "flood"`)
		require.Less(a.w, r.Took, 20*time.Millisecond, "nobody holds or retries a refusal")
	}
	return n
}

func TestOneClientIsLimited(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 2, TLS: true})
		flooder, other, follower := c.Clients[0], c.Clients[1], c.Followers()[0]
		const put, get = "PUT /v1/kv/a", "GET /v1/kv/a"
		other.limit(`"Overrides":[{"Node":%q,"Address":"127.0.0.0/8","WriteRate":3},{"Node":%q,"WriteRate":2},
			{"Node":%q,"Address":"10.9.9.9","WriteRate":0}]`, flooder.Name, follower.Name, other.Name)
		require.Equal(w, []int{2, 3, 20, 20, 20}, []int{follower.passed("", put), flooder.passed("", put),
			flooder.passed("", get), other.passed("", put), c.Leader().passed("", put)})
		require.Regexp(w, `exceeded allowed rate limit.*agent=`+follower.Name+` address=127.0.0.1 .*entry=flood`,
			follower.Log())

		other.limit(`"ReadRate":6,"WriteRate":0,"KV":{"ReadRate":2}`)
		for _, a := range []*Agent{flooder, other, follower} {
			require.Equal(w, []int{2, 4, 20}, []int{a.passed("", get), a.passed("", "GET /v1/catalog/nodes?stale"),
				a.passed("", put)}, a.Name)
		}

		other.limit(`"Mode":"permissive","Overrides":[{"Node":%q,"ReadRate":0}]`, follower.Name)
		time.Sleep(10 * time.Second) // until the log takes such lines again
		require.Equal(w, 20, follower.passed("", get))
		require.Contains(w, follower.Log(), "write=false enforced=false")
	})
}

// Whatever the rates, a node's services stay in the catalog, sessions live, and the entry can be deleted.
func TestStoppedClientsLeaveTheirAgentAlone(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1})
		server, stopped := c.Servers[0], c.Clients[0]
		session := stopped.create("/v1/session/create", `{"TTL":"60s"}`)
		const cached = "/v1/catalog/services?cached"
		stopped.Get(cached)
		stopped.limit(`"Overrides":[{"Node":%q,"ReadRate":0,"WriteRate":0}]`, stopped.Name)
		for _, request := range []string{"GET /v1/kv/a?stale", "GET /v1/kv/a?index=1000&wait=1s", "PUT /v1/kv/a",
			"GET /v1/health/service/web?cached", "GET /v1/kv/?keys"} {
			require.Zero(w, stopped.passed("", request), request)
		}
		for _, name := range []string{"web", "db"} {
			stopped.Put("/v1/agent/service/register", `{"Name":"`+name+`"}`)
			server.awaitText("/v1/catalog/services", name, true)
			stopped.awaitText(cached, name, true)
		}
		stopped.Put("/v1/session/renew/"+session.ID, "")
		for a, want := range map[*Agent]int{stopped: dns.RcodeRefused, server: dns.RcodeSuccess} {
			for _, name := range []string{"web.service.consul", "c1.node.consul"} {
				m, err := a.DNS("udp", name, dns.TypeA)
				require.NoError(w, err)
				require.Equal(w, want, m.Rcode, "%s at %s", name, a.Name)
			}
		}
		out, code := stopped.CLI("config", "delete", "-kind", "control-plane-request-limit", "-name", "flood")
		require.Zero(w, code, out)
		stopped.awaitText("/v1/catalog/services", "web", true)
	})
}

// A token is limited wherever it is used, also one that is created later, and in a secondary without token replication.
func TestOneTokenIsLimited(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		primary := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true})
		one, client := primary.Servers[0], primary.Clients[0]
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, ACL: true, Primary: primary,
			Config: "acl { enable_token_replication = false }"}).Servers[0]
		const accessor, get = "AAAAAAAA-0000-4000-8000-000000000001", "GET /v1/catalog/nodes"
		two.limit(`"Overrides":[{"Accessor":%q,"ReadRate":4},
			{"Accessor":"00000000-0000-0000-0000-000000000002","ReadRate":1}]`, accessor)
		token := one.create("/v1/acl/token", `{"AccessorID":"`+strings.ToLower(accessor)+`"}`).SecretID
		require.True(w, two.as(token, get, "").OK())
		time.Sleep(2 * time.Second)
		for _, a := range []*Agent{client, two} {
			require.Equal(w, []int{4, 1, 20}, []int{a.passed(token, get), a.passed("", get), a.passed(RootToken, get)})
		}
		require.Contains(w, one.Log(), "accessor="+strings.ToLower(accessor))

		two.limit(`"Overrides":[{"Node":"c1.dc1","ReadRate":2}]`)
		require.Equal(w, 2, client.passed(token, get+"?dc=dc2"))
	})
}

// Blocking queries and streams of several clients share one read. A limit for one of them does not reach the others.
func TestSharedReadsSpareTheOthers(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := w.Cluster(Spec{Servers: 1, Config: `client_addr = "0.0.0.0"`}).Servers[0]
		flooder, other := w.NewAgent("flooder"), w.NewAgent("other") // only their hosts are used
		server.limit(`"Overrides":[{"Address":%q,"ReadRate":0}]`, flooder.IP)
		server.Put("/v1/kv/a", "1")
		get := func(from *Agent, path string) *http.Response {
			resp, err := from.HTTP.Get("http://" + server.IP.String() + ":8500" + path)
			if err != nil {
				w.Error(err)
				return &http.Response{Body: http.NoBody}
			}
			return resp
		}
		watch := "/v1/kv/a?wait=100s&index=" + server.Must("GET", "/v1/kv/a", "").Index()
		statuses := map[*Agent]chan int{flooder: make(chan int, 1), other: make(chan int, 21)}
		for _, from := range append(slices.Repeat([]*Agent{other}, 20), flooder, other) {
			go func() {
				resp := get(from, watch)
				resp.Body.Close()
				statuses[from] <- resp.StatusCode
			}()
			if time.Sleep(100 * time.Millisecond); from == other {
				time.Sleep(2 * time.Second) // so the flooder begins a cohort, and the last client joins it
			}
		}
		require.Equal(w, http.StatusTooManyRequests, <-statuses[flooder])
		require.Empty(w, statuses[other], "they still wait")
		server.Put("/v1/kv/a", "2")
		for range 21 {
			require.Equal(w, http.StatusOK, <-statuses[other])
		}

		for i, from := range []*Agent{flooder, other} {
			resp := get(from, "/v1/stream?read=a:/v1/kv/a")
			defer resp.Body.Close()
			late := time.AfterFunc(500*time.Millisecond, func() { resp.Body.Close() })
			lines, want := bufio.NewScanner(resp.Body), []string{"rate limit exceeded", `"Key":"a"`}[i]
			for !strings.Contains(lines.Text(), want) {
				require.True(w, lines.Scan(), "%s awaits %s", from.Name, want)
			}
			late.Stop()
		}
	})
}
