//go:build system

package agenttest

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The matrix asks each endpoint in docs/api.md for each shape of token, at the leader, at a follower and at a client
// agent. What a token may not do must have no effect, and tell nothing of what is there.

// planted stands in all names of what the matrix could find.
const planted = "planted"

// endpoint is a row of the reference.
type endpoint struct {
	method, path string
	needs        []string // permissions, such as key:read
}

var (
	endpointRow = regexp.MustCompile("(?m)^\\| `(GET|PUT|POST|DELETE) ([^`]+)` \\| \\w[^|]*\\|[^|]*\\|[^|]*\\|([^|]*)\\|$")
	inQuotes    = regexp.MustCompile("`([^`]+)`")
)

func documentedEndpoints(t *testing.T) (all []endpoint) {
	text, err := os.ReadFile("../../../docs/api.md")
	require.NoError(t, err)
	for _, row := range endpointRow.FindAllStringSubmatch(string(text), -1) {
		d := endpoint{method: row[1], path: row[2]}
		for _, need := range inQuotes.FindAllStringSubmatch(row[3], -1) {
			d.needs = append(d.needs, need[1])
		}
		all = append(all, d)
	}
	require.Greater(t, len(all), 80)
	return all
}

// disruptive would end or change the cluster if the token allowed it.
var disruptive = regexp.MustCompile(`leave|/agent/(reload|join|maintenance|token)|/snapshot|raft/peer|transfer-leader|` +
	`operator/keyring|/monitor|metrics/stream|acl/(bootstrap|login|logout)|pprof|oidc`)

// pathSamples are values for the variables in paths.
var pathSamples = strings.NewReplacer("{key}", planted, "{service}", planted, "{node}", planted, "{query}", planted,
	"{name}", planted, "{state}", "any", "{check}", planted, "{session}", "50000000-0000-4000-8000-000000000005",
	"{accessor}", "a0000000-0000-4000-8000-00000000000a", "{policy}", "b0000000-0000-4000-8000-00000000000b",
	"{kind}", "service-defaults", "{intention}", "70000000-0000-4000-8000-000000000007",
	"{role}", "c0000000-0000-4000-8000-00000000000c")

var pathVariable = regexp.MustCompile(`\{\w+\}`)

// request is a request to the endpoint, such as "GET /v1/kv/planted".
func (d endpoint) request() string {
	return d.method + " " + pathVariable.ReplaceAllString(pathSamples.Replace(d.path), planted)
}

// matrixBodies are those of writes that would do something.
var matrixBodies = map[string]string{
	"/v1/txn":                              `[{"KV":{"Verb":"set","Key":"planted","Value":"MQ=="}},{"KV":{"Verb":"get","Key":"planted"}}]`,
	"/v1/catalog/register":                 `{"Node":"planted","Address":"192.0.2.7","Service":{"Service":"planted","Port":7}}`,
	"/v1/catalog/deregister":               `{"Node":"planted"}`,
	"/v1/agent/service/register":           `{"Name":"planted","Port":9}`,
	"/v1/agent/check/register":             `{"Name":"planted","TTL":"1h"}`,
	"/v1/session/create":                   `{"Node":"planted","NodeChecks":[]}`,
	"/v1/query":                            `{"Name":"planted-2","Service":{"Service":"planted"}}`,
	"/v1/acl/token":                        `{"Description":"planted"}`,
	"/v1/acl/policy":                       `{"Name":"planted-2","Rules":""}`,
	"/v1/acl/role":                         `{"Name":"planted-2"}`,
	"/v1/operator/autopilot/configuration": `{"MaxTrailingLogs":7}`,
	"/v1/config":                           `{"Kind":"service-defaults","Name":"planted","Protocol":"grpc"}`,
	"/v1/peering/token":                    `{"PeerName":"planted","ServerExternalAddresses":["192.0.2.7:1"]}`,
	"/v1/connect/intentions":               `{"SourceName":"other","DestinationName":"planted","Action":"deny"}`,
	"/v1/connect/ca/configuration":         `{"Provider":"consul","Config":{"LeafCertTTL":"48h"}}`,
}

func TestMatrix(t *testing.T) {
	t.Parallel()
	endpoints := documentedEndpoints(t)
	Run(t, func(w *World) {
		agents := underACLs(w)
		leader, client := agents[0], agents[2]
		tokens := plantRecords(leader)
		hidesNamesFromDNS(leader)
		hidesNamesFromDNS(client)
		before := plantedState(leader, client)
		for _, d := range endpoints {
			if len(d.needs) == 0 {
				continue
			}
			for name, token := range tokens {
				for _, a := range agents {
					r := a.as(token, d.request(), matrixBodies[d.path])
					assert.Empty(w, d.fault(token, r), "%s for the token %s at %s: %d %s", d.request(), name, a.Name,
						r.Status, r.Body)
				}
			}
			now := plantedState(leader, client)
			assert.Equal(w, before, now, "%s has an effect for a token that may not do it", d.request())
			before = now
		}
		// With the token that may do everything, no endpoint speaks of permissions.
		for _, d := range endpoints {
			if disruptive.MatchString(d.path) {
				continue
			}
			r := client.as(RootToken, d.request(), matrixBodies[d.path])
			refused := r.Status == http.StatusForbidden && !strings.Contains(r.Body, "token does not exist")
			assert.False(w, r.Status == 0 || refused || r.Status == http.StatusUnauthorized,
				"%s for the management token: %d %s", d.request(), r.Status, r.Body)
		}
	})
}

// fault tells what is wrong with the response to a token that lacks the endpoint's permissions.
func (d endpoint) fault(token string, r Response) string {
	served := r.Status < 300
	switch {
	case r.Status == 0:
		return "there is no response"
	case token == unknownToken && served:
		return "it serves an unknown token"
	case strings.HasSuffix(d.path, "/execute"): // it names the service that it looks for
		if strings.Contains(r.Body, "192.0.2.7") {
			return "it tells where the service is"
		}
	case strings.HasPrefix(d.path, "/v1/internal/ui/health/service/") && served: // so does this one
		if strings.Count(r.Body, planted) > 1 || !strings.Contains(r.Body, `"Status":"unknown","Total":0`) {
			return "it tells how the service is"
		}
	case strings.HasPrefix(d.path, "/v1/agent/dns/explain/") && served: // and this one
		if !strings.Contains(r.Body, `"Instances":[]`) {
			return "it tells an instance"
		}
	case served && strings.Contains(r.Body, planted):
		return "it tells a name"
	}
	return ""
}

// plantRecords writes what the matrix could find. It returns the tokens that may not see it, by their shape.
func plantRecords(a *Agent) map[string]string {
	a.Put("/v1/kv/planted", planted)
	a.Put("/v1/catalog/register", `{"Node":"planted","Address":"192.0.2.7","Service":{"Service":"planted","Port":7},
		"Checks":[{"Name":"planted","Status":"passing"}]}`)
	a.Must("POST", "/v1/query", `{"Name":"planted","Service":{"Service":"planted"}}`)
	a.Put("/v1/session/create", `{"Name":"planted","Node":"planted","NodeChecks":[]}`)
	a.Put("/v1/config", `{"Kind":"service-defaults","Name":"planted"}`)
	a.Put("/v1/connect/intentions/exact?source=planted&destination=planted", `{"Action":"allow"}`)
	a.Must("POST", "/v1/peering/token", `{"PeerName":"planted","ServerExternalAddresses":["192.0.2.7:1"]}`)
	tokens := map[string]string{"none": "", "unknown": unknownToken}
	for name, rules := range map[string]string{
		"empty": ``,
		"elsewhere": `key_prefix "x" {policy="write"} node_prefix "x" {policy="write"} service_prefix "x" {policy="write"}
			session_prefix "x" {policy="write"} query_prefix "x" {policy="write"} event_prefix "x" {policy="write"}
			agent_prefix "x" {policy="write"}`,
	} {
		a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%q}`, name, rules))
		tokens[name] = a.create("/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`, name)).SecretID
	}
	return tokens
}

// plantedState is all that a request could change, at the servers and at a client agent.
func plantedState(server, client *Agent) map[string]string {
	state := map[string]string{}
	for path := range strings.FieldsSeq(`kv/?recurse catalog/node/planted catalog/service/planted health/node/planted
		session/list query config/ connect/intentions acl/tokens acl/policies acl/roles operator/autopilot/configuration
		event/list peerings`) {
		state[path] = lastUses.ReplaceAllString(server.Get("/v1/"+path), "")
	}
	for _, path := range []string{"agent/services", "agent/checks"} {
		state[path] = client.Get("/v1/" + path)
	}
	return state
}

// hidesNamesFromDNS: a name that the agent's token for DNS may not read does not exist.
func hidesNamesFromDNS(a *Agent) {
	names := map[string]uint16{"planted.service.consul.": dns.TypeA, "PLANTED.service.dc1.consul.": dns.TypeSRV,
		"planted.node.consul.": dns.TypeA, "7.2.0.192.in-addr.arpa.": dns.TypePTR,
		"_planted._tcp.service.consul.": dns.TypeSRV}
	a.awaitLen("/v1/catalog/service/planted?stale", 1)
	for _, token := range []string{"", unknownToken, RootToken, ""} {
		a.Put("/v1/agent/token/dns", fmt.Sprintf(`{"Token":%q}`, token))
		for name, kind := range names {
			m := a.lookup(name, kind)
			require.Equal(a.w, token == RootToken, len(m.Answer) > 0, "%s at %s for %q: %v", name, a.Name, token, m)
			require.Equal(a.w, token == RootToken, strings.Contains(m.String(), "192.0.2.7") || kind == dns.TypePTR &&
				strings.Contains(m.String(), "planted.node"), "%s", m)
		}
	}
}
