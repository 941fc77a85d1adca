package agenttest

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/test/tier"
)

// drawMeshWrite returns a write to a small mesh. A server may refuse it.
func drawMeshWrite(r *rand.Rand) string {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	name := func() string { return pick("web", "web", "db", "DB", "api", "cache") }
	node, own := pick("n1", "n2", "n3"), name()
	register := func(service string) string {
		return fmt.Sprintf(`PUT /v1/catalog/register {"Node":%q,"Address":"10.9.0.1","Service":{"ID":%q,"Port":1,%s},
			"Checks":[{"CheckID":"host","Status":%q},{"CheckID":"of-%[2]s","ServiceID":%[2]q,"Status":%[5]q}]}`,
			node, pick("a", "b", "c", "d", "e"), service, pick("passing", "passing", "warning"), pick("passing", "critical"))
	}
	switch r.IntN(12) {
	case 0, 1, 2:
		return register(fmt.Sprintf(`"Service":%q,"Connect":{"Native":%t}`, own, r.IntN(4) == 0))
	case 3, 4, 5:
		return register(fmt.Sprintf(`"Service":"%s-proxy","Kind":"connect-proxy","Proxy":{"DestinationServiceName":%[1]q,
			"Mode":%q,"Upstreams":[{"DestinationName":%q,"LocalBindPort":2}]}`, own, pick("", "transparent"), name()))
	case 6:
		return register(`"Service":"entry","Kind":"ingress-gateway"`)
	case 7:
		return fmt.Sprintf(`PUT /v1/config {"Kind":"ingress-gateway","Name":"entry",
			"Listeners":[{"Port":1,"Services":[{"Name":%q}]},{"Port":2,"Services":[{"Name":%q}]}]}`, own, name())
	case 8, 9:
		return fmt.Sprintf(`PUT /v1/connect/intentions/exact?source=%s&destination=%s {"Action":%q}`,
			pick(name(), name(), "*"), pick(name(), name(), "*"), pick("allow", "allow", "deny"))
	case 10:
		return fmt.Sprintf(`PUT /v1/catalog/register {"Node":%q,"SkipNodeUpdate":true,
			"Check":{"CheckID":"host","Status":%q}}`, node, pick("passing", "warning", "critical"))
	}
	return fmt.Sprintf(`PUT /v1/catalog/deregister {"Node":%q,"ServiceID":%q}`, node, pick("a", "b", "c", "d", "e"))
}

var neighbourReads = []string{
	"/v1/internal/ui/service-topology/web?kind=&verdict",
	"/v1/internal/ui/service-topology/db?kind=",
	"/v1/internal/ui/service-topology/entry?kind=ingress-gateway",
	"/v1/internal/ui/gateway-services-nodes/entry?verdict",
}

// neighbourRules let tokens see everything, all but a node, and all but a service.
var neighbourRules = []string{``, `node "n2" { policy = "deny" }`, `service "api" { policy = "deny" }`}

// The views of neighbours read only some services. They show what they show at servers that return the whole catalog, as
// those of concord.6 do. A client that waits gets each change, and does not get the same index again at once.
func TestNeighboursNeedNoWholeCatalog(t *testing.T) {
	t.Parallel()
	for seed := range uint64(tier.Size(2, 40)) {
		Run(t, func(w *World) {
			var whole atomic.Bool
			c := w.NewCluster(Spec{Servers: 1, ACL: true})
			a := c.Servers[0]
			a.BeforeRequest = func(req *wire.Request) {
				if req.Read == nil || !whole.Load() {
					return
				}
				if q, is := req.Read.Query.(*catalog.OverviewQuery); is {
					req.Read.Query = &catalog.OverviewQuery{Node: q.Node, Bare: q.Bare}
				}
			}
			c.Start()
			var tokens []string
			for i, rules := range neighbourRules {
				rules += "\n" + `node_prefix "" { policy = "read" }, service_prefix "" { policy = "read" }`
				a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":"p%d","Rules":%q}`, i, rules))
				tokens = append(tokens, fmt.Sprintf("00000000-0000-4000-8000-%012d", i))
				a.Put("/v1/acl/token", fmt.Sprintf(`{"SecretID":%q,"Policies":[{"Name":"p%d"}]}`, tokens[i], i))
			}
			random, last, neighbours := rand.New(rand.NewPCG(seed, 0)), map[string]Response{}, 0
			for range 40 {
				write := drawMeshWrite(random)
				w.Note(write)
				a.Try(cutRequest(write))
				for _, token := range tokens {
					for _, path := range neighbourReads {
						last[token+path] = a.compareNeighbours(&whole, token, path, last[token+path])
						neighbours += strings.Count(last[token+path].Body, `"Source"`)
					}
				}
			}
			require.NotZero(w, neighbours, "seed %d", seed)
		})
	}
}

// compareNeighbours returns the present response.
func (a *Agent) compareNeighbours(whole *atomic.Bool, token, path string, before Response) Response {
	const filtered, wait = "X-Consul-Results-Filtered-By-Acls", 10 * time.Millisecond
	read := func(params string) Response {
		r := a.Do(time.Minute, "GET", path+params, "", "X-Consul-Token", token)
		require.True(a.w, r.OK(), "%s: %s", path, r.Body)
		return r
	}
	waitAt := func(r Response) Response { return read(fmt.Sprintf("&index=%s&wait=%s", r.Index(), wait)) }
	number := func(r Response) uint64 {
		index, err := strconv.ParseUint(r.Index(), 10, 64)
		require.NoError(a.w, err)
		return index
	}
	now := read("")
	whole.Store(true)
	want := read("")
	whole.Store(false)
	require.Equal(a.w, want.Body, now.Body, "%s with %s", path, token)
	require.Equal(a.w, want.Header.Get(filtered), now.Header.Get(filtered), "%s with %s", path, token)
	if before.OK() {
		require.LessOrEqual(a.w, number(before), number(now), "the index of %s goes back", path)
	}
	if before.OK() && before.Body != now.Body {
		require.Less(a.w, waitAt(before).Took, wait, "%s misses a change from %s: %s to %s: %s", path,
			before.Index(), before.Body, now.Index(), now.Body)
	}
	require.GreaterOrEqual(a.w, waitAt(now).Took, wait, "%s does not wait", path)
	return now
}
