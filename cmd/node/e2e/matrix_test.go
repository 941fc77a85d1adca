//go:build system

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// The matrix asks each endpoint in docs/api.md for each shape of token, at the leader, at a follower and at a client
// agent. What a token may not do must have no effect, and tell nothing of what is there.

// planted stands in all names of what the matrix could find.
const planted = "planted"

const managementToken = "0f000000-0000-4000-8000-00000000000f"

// documented is an endpoint of the reference.
type documented struct {
	method, path string
	needs        []string // permissions, such as key:read
}

var (
	endpointRow = regexp.MustCompile("(?m)^\\| `(GET|PUT|POST|DELETE) ([^`]+)` \\| \\w[^|]*\\|[^|]*\\|[^|]*\\|([^|]*)\\|$")
	inQuotes    = regexp.MustCompile("`([^`]+)`")
)

func documentedEndpoints(t *testing.T) (all []documented) {
	text, err := os.ReadFile("../../../docs/api.md")
	require.NoError(t, err)
	for _, row := range endpointRow.FindAllStringSubmatch(string(text), -1) {
		d := documented{method: row[1], path: row[2]}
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

// samples are values for the variables in paths.
var samples = strings.NewReplacer("{key}", planted, "{service}", planted, "{node}", planted, "{query}", planted,
	"{name}", planted, "{state}", "any", "{check}", planted, "{session}", "50000000-0000-4000-8000-000000000005",
	"{accessor}", "a0000000-0000-4000-8000-00000000000a", "{policy}", "b0000000-0000-4000-8000-00000000000b",
	"{kind}", "service-defaults", "{intention}", "70000000-0000-4000-8000-000000000007",
	"{role}", "c0000000-0000-4000-8000-00000000000c")

var variable = regexp.MustCompile(`\{\w+\}`)

func (d documented) url() string { return variable.ReplaceAllString(samples.Replace(d.path), planted) }

// bodies are those of writes that would do something.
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

func withToken(a *testcluster.Agent, token, method, path, body string) (int, string, error) {
	req, err := http.NewRequest(method, fmt.Sprintf("http://%s:%d%s", a.Host, a.HTTP, path), strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	if token != "" {
		req.Header.Set("X-Consul-Token", token)
	}
	resp, err := (&http.Client{Timeout: testcluster.Patience}).Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(out), err
}

// underACLs starts a cluster that asks for permissions.
func underACLs(t *testing.T) (servers []*testcluster.Agent, client *testcluster.Agent) {
	config := func(server bool) map[string]any {
		c := map[string]any{"acl": map[string]any{"enabled": true, "default_policy": "deny",
			"tokens": map[string]any{"initial_management": managementToken, "agent": managementToken}}}
		if server {
			c["server"], c["bootstrap_expect"] = true, 3
		}
		return c
	}
	for i := range 3 {
		servers = append(servers, testcluster.NewAgent(t, fmt.Sprintf("server-%d", i+1), config(true)))
	}
	client = testcluster.NewAgent(t, "client-1", config(false))
	join := []string{"-retry-join", servers[0].LANAddr()}
	for _, a := range append(slices.Clone(servers), client) {
		a.Args = append(a.Args, join...)
		a.Start()
	}
	for _, a := range append(slices.Clone(servers), client) {
		testcluster.Eventually(t, "a leader that knows the token", func() string {
			status, out, err := withToken(a, managementToken, "GET", "/v1/acl/policies", "")
			if err != nil || status != 200 {
				return fmt.Sprint(a.Name, status, out, err)
			}
			return ""
		})
	}
	return servers, client
}

func TestMatrix(t *testing.T) {
	t.Parallel()
	servers, client := underACLs(t)
	root := func(method, path, body string) string {
		status, out, err := withToken(servers[0], managementToken, method, path, body)
		require.NoError(t, err)
		require.Equal(t, 200, status, "%s %s: %s", method, path, out)
		return out
	}
	root("PUT", "/v1/kv/planted", planted)
	root("PUT", "/v1/catalog/register", `{"Node":"planted","Address":"192.0.2.7","Service":{"Service":"planted","Port":7},
		"Checks":[{"Name":"planted","Status":"passing"}]}`)
	root("POST", "/v1/query", `{"Name":"planted","Service":{"Service":"planted"}}`)
	root("PUT", "/v1/session/create", `{"Name":"planted","Node":"planted","NodeChecks":[]}`)
	root("PUT", "/v1/config", `{"Kind":"service-defaults","Name":"planted"}`)
	root("PUT", "/v1/connect/intentions/exact?source=planted&destination=planted", `{"Action":"allow"}`)
	root("POST", "/v1/peering/token", `{"PeerName":"planted","ServerExternalAddresses":["192.0.2.7:1"]}`)
	tokens := map[string]string{"none": "", "unknown": "dddddddd-0000-4000-8000-00000000000d"}
	for name, rules := range map[string]string{
		"empty": ``,
		"elsewhere": `key_prefix "x" {policy="write"} node_prefix "x" {policy="write"} service_prefix "x" {policy="write"}
			session_prefix "x" {policy="write"} query_prefix "x" {policy="write"} event_prefix "x" {policy="write"}
			agent_prefix "x" {policy="write"}`,
	} {
		root("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name":%q,"Rules":%q}`, name, rules))
		var made struct{ SecretID string }
		require.NoError(t, json.Unmarshal([]byte(root("PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":%q}]}`,
			name))),
			&made))
		tokens[name] = made.SecretID
	}
	state := func() (text string) {
		for _, path := range []string{"kv/?recurse", "catalog/node/planted", "catalog/service/planted", "health/node/planted", "session/list",
			"query",
			"config/", "connect/intentions", "acl/tokens", "acl/policies", "acl/roles", "operator/autopilot/configuration",
			"event/list",
			"peerings"} {
			text += path + withoutUses(root("GET", "/v1/"+path, "")) + "\n"
		}
		for _, path := range []string{"agent/services", "agent/checks"} {
			status, out, err := withToken(client, managementToken, "GET", "/v1/"+path, "")
			require.NoError(t, err)
			require.Equal(t, 200, status, out)
			text += path + out + "\n"
		}
		return text
	}
	hidesNamesFromDNS(t, []*testcluster.Agent{servers[0], client})
	cells, before := 0, state()
	for _, d := range documentedEndpoints(t) {
		if len(d.needs) == 0 {
			continue
		}
		for name, token := range tokens {
			for _, a := range []*testcluster.Agent{servers[0], servers[1], client} {
				status, out, err := withToken(a, token, d.method, d.url(), matrixBodies[d.path])
				cells++
				switch {
				case err != nil:
					t.Errorf("%s %s for the token %s at %s: %v", d.method, d.url(), name, a.Name, err)
				case name == "unknown" && status < 300:
					t.Errorf("%s %s for an unknown token at %s: %d %s", d.method, d.url(), a.Name, status, out)
				case strings.HasSuffix(d.path, "/execute"): // it names the service that it looks for
					if strings.Contains(out, "192.0.2.7") {
						t.Errorf("%s %s tells the token %s where the service is", d.method, d.url(), name)
					}
				case strings.HasPrefix(d.path, "/v1/internal/ui/health/service/") && status < 300: // so does this one
					if strings.Count(out, planted) > 1 || !strings.Contains(out, `"Status":"unknown","Total":0`) {
						t.Errorf("%s %s tells the token %s how the service is: %s", d.method, d.url(), name, out)
					}
				case status < 300 && strings.Contains(out, planted):
					t.Errorf("%s %s tells the token %s at %s: %d %s", d.method, d.url(), name, a.Name, status, out)
				}
			}
		}
		if now := state(); now != before {
			t.Errorf("%s %s has an effect for a token that may not do it", d.method, d.url())
			before = now
		}
	}
	// With the token that may do everything, no endpoint speaks of permissions.
	for _, d := range documentedEndpoints(t) {
		if disruptive.MatchString(d.path) {
			continue
		}
		status, out, err := withToken(client, managementToken, d.method, d.url(), matrixBodies[d.path])
		cells++
		refused := status == http.StatusForbidden && !strings.Contains(out, "token does not exist")
		if err != nil || refused || status == http.StatusUnauthorized {
			t.Errorf("%s %s for the management token: %d %s %v", d.method, d.url(), status, out, err)
		}
	}
	t.Logf("%d cells", cells)
	losesPermissionWhileWaiting(t, []*testcluster.Agent{servers[0], servers[1], client})
}
