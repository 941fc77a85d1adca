package conformance

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/serf/coordinate"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

type answer struct {
	path string
	into any
}

// answers says into which types Consul's client decodes the answers to reads. Where it has no type, none may have null.
var answers = []answer{
	{"/v1/kv/a/b", api.KVPairs{}},
	{"/v1/kv/?recurse", api.KVPairs{}},
	{"/v1/kv/?keys", []string{}},
	{"/v1/openapi.json", nil},
	{"/v1/history", nil},
	{"/v1/history?name=none", nil},
	{"/v1/history/status", nil},
	{"/v1/operator/clients", nil},
	{"/v1/agent/dns/explain/web", nil},
	{"/v1/agent/dns/explain/none", nil},
	{"/v1/snapshot/backups", nil},
	{"/v1/snapshot/copies", nil},

	{"/v1/catalog/datacenters", []string{}},
	{"/v1/catalog/nodes", []*api.Node{}},
	{"/v1/catalog/nodes?filter=Node==none", []*api.Node{}},
	{"/v1/catalog/services", map[string][]string{}},
	{"/v1/catalog/services?node-meta=none:none", map[string][]string{}},
	{"/v1/catalog/service/web", []*api.CatalogService{}},
	{"/v1/catalog/service/web-proxy", []*api.CatalogService{}},
	{"/v1/catalog/service/legacy", []*api.CatalogService{}},
	{"/v1/catalog/service/shop", []*api.CatalogService{}},
	{"/v1/catalog/service/plain", []*api.CatalogService{}},
	{"/v1/catalog/service/none", []*api.CatalogService{}},
	{"/v1/catalog/service/web?merge-central-config", []*api.CatalogService{}},
	{"/v1/catalog/node/ext", &api.CatalogNode{}},
	{"/v1/catalog/node/bare", &api.CatalogNode{}},
	{"/v1/catalog/node-services/ext", &api.CatalogNodeServiceList{}},
	{"/v1/catalog/node-services/bare", &api.CatalogNodeServiceList{}},
	{"/v1/catalog/node-services/ext?merge-central-config", &api.CatalogNodeServiceList{}},
	{"/v1/catalog/connect/web", []*api.CatalogService{}},
	{"/v1/catalog/connect/none", []*api.CatalogService{}},
	{"/v1/catalog/gateway-services/edge", []*api.GatewayService{}},
	{"/v1/catalog/gateway-services/exit", []*api.GatewayService{}},
	{"/v1/catalog/gateway-services/front", []*api.GatewayService{}},
	{"/v1/catalog/gateway-services/none", []*api.GatewayService{}},

	{"/v1/health/node/ext", api.HealthChecks{}},
	{"/v1/health/node/none", api.HealthChecks{}},
	{"/v1/health/checks/web", api.HealthChecks{}},
	{"/v1/health/checks/shop", api.HealthChecks{}},
	{"/v1/health/checks/none", api.HealthChecks{}},
	{"/v1/health/state/any", api.HealthChecks{}},
	{"/v1/health/state/any?filter=Node==none", api.HealthChecks{}},
	{"/v1/health/service/web", []*api.ServiceEntry{}},
	{"/v1/health/service/plain", []*api.ServiceEntry{}},
	{"/v1/health/service/mesh", []*api.ServiceEntry{}},
	{"/v1/health/service/none", []*api.ServiceEntry{}},
	{"/v1/health/service/web-proxy?merge-central-config", []*api.ServiceEntry{}},
	{"/v1/health/connect/web", []*api.ServiceEntry{}},
	{"/v1/health/connect/none", []*api.ServiceEntry{}},
	{"/v1/health/ingress/db", []*api.ServiceEntry{}},
	{"/v1/health/ingress/none", []*api.ServiceEntry{}},

	{"/v1/coordinate/datacenters", []*api.CoordinateDatacenterMap{}},
	{"/v1/coordinate/nodes", []*api.CoordinateEntry{}},
	{"/v1/coordinate/node/server", []*api.CoordinateEntry{}},

	{"/v1/session/info/{session}", []*api.SessionEntry{}},
	{"/v1/session/info/adf4238a-882b-9ddc-4a9d-5b6758e4159e", []*api.SessionEntry{}},
	{"/v1/session/node/server", []*api.SessionEntry{}},
	{"/v1/session/node/none", []*api.SessionEntry{}},
	{"/v1/session/list", []*api.SessionEntry{}},

	{"/v1/query", []*api.PreparedQueryDefinition{}},
	{"/v1/query/{query}", []*api.PreparedQueryDefinition{}},
	{"/v1/query/near-web/execute", &api.PreparedQueryExecuteResponse{}},
	{"/v1/query/all-mesh/execute", &api.PreparedQueryExecuteResponse{}},
	{"/v1/query/all-none/execute", &api.PreparedQueryExecuteResponse{}},
	{"/v1/query/all-mesh/explain", nil},

	{"/v1/event/list", []*api.UserEvent{}},
	{"/v1/event/list?name=none", []*api.UserEvent{}},

	{"/v1/agent/self", map[string]map[string]any{}},
	{"/v1/agent/version", map[string]any{}},
	{"/v1/agent/ready", true},
	{"/v1/agent/host", map[string]any{}},
	{"/v1/agent/metrics", &api.MetricsInfo{}},
	{"/v1/agent/members", []*api.AgentMember{}},
	{"/v1/agent/members?filter=Name==none", []*api.AgentMember{}},
	{"/v1/agent/services", map[string]*api.AgentService{}},
	{"/v1/agent/services?filter=Service==none", map[string]*api.AgentService{}},
	{"/v1/agent/service/shop", &api.AgentService{}},
	{"/v1/agent/service/plain", &api.AgentService{}},
	{"/v1/agent/service/shop-sidecar-proxy", &api.AgentService{}},
	{"/v1/agent/health/service/id/shop", &api.AgentServiceChecksInfo{}},
	{"/v1/agent/health/service/id/plain", &api.AgentServiceChecksInfo{}},
	{"/v1/agent/health/service/id/none", &api.AgentServiceChecksInfo{}},
	{"/v1/agent/health/service/name/shop", []api.AgentServiceChecksInfo{}},
	{"/v1/agent/health/service/name/none", []api.AgentServiceChecksInfo{}},
	{"/v1/agent/checks", map[string]*api.AgentCheck{}},
	{"/v1/agent/checks?filter=Name==none", map[string]*api.AgentCheck{}},
	{"/v1/agent/connect/ca/roots", &api.CARootList{}},
	{"/v1/agent/connect/ca/leaf/shop", &api.LeafCert{}},
	{"/v1/agent/connect/state/shop-sidecar-proxy", nil},

	{"/v1/status/leader", ""},
	{"/v1/status/peers", []string{}},

	{"/v1/operator/raft/configuration", &api.RaftConfiguration{}},
	{"/v1/operator/autopilot/configuration", &api.AutopilotConfiguration{}},
	{"/v1/operator/autopilot/health", &api.OperatorHealthReply{}},
	{"/v1/operator/autopilot/state", &api.AutopilotState{}},
	{"/v1/operator/upgrade", nil},
	{"/v1/operator/keyring", []*api.KeyringResponse{}},
	{"/v1/operator/usage", &api.Usage{}},

	{"/v1/acl/replication", &api.ACLReplicationStatus{}},
	{"/v1/acl/tokens", []*api.ACLTokenListEntry{}},
	{"/v1/acl/tokens?servicename=none", []*api.ACLTokenListEntry{}},
	{"/v1/acl/token/self", &api.ACLToken{}},
	{"/v1/acl/token/{token}", &api.ACLToken{}},
	{"/v1/acl/token/{token}?expanded", &api.ACLTokenExpanded{}},
	{"/v1/acl/token/00000000-0000-0000-0000-000000000002?expanded", &api.ACLTokenExpanded{}},
	{"/v1/acl/policies", []*api.ACLPolicyListEntry{}},
	{"/v1/acl/policy/name/shop", &api.ACLPolicy{}},
	{"/v1/acl/policy/00000000-0000-0000-0000-000000000001", &api.ACLPolicy{}},
	{"/v1/acl/roles", []*api.ACLRole{}},
	{"/v1/acl/roles?policy=00000000-0000-0000-0000-000000000002", []*api.ACLRole{}},
	{"/v1/acl/role/name/shop", &api.ACLRole{}},
	{"/v1/acl/role/{role}", &api.ACLRole{}},
	{"/v1/acl/auth-methods", []*api.ACLAuthMethodListEntry{}},
	{"/v1/acl/auth-method/ci", &api.ACLAuthMethod{}},
	{"/v1/acl/auth-method/plain", &api.ACLAuthMethod{}},
	{"/v1/acl/binding-rules", []*api.ACLBindingRule{}},
	{"/v1/acl/binding-rules?authmethod=plain", []*api.ACLBindingRule{}},
	{"/v1/acl/binding-rule/{rule}", &api.ACLBindingRule{}},
	{"/v1/acl/templated-policies", map[string]api.ACLTemplatedPolicyResponse{}},
	{"/v1/acl/templated-policy/name/builtin/service", &api.ACLTemplatedPolicyResponse{}},

	{"/v1/internal/federation-states", nil},
	{"/v1/internal/federation-states/mesh-gateways", nil},
	{"/v1/internal/federation-state/dc1", nil},
	{"/v1/internal/ui/nodes", nil},
	{"/v1/internal/ui/node/ext", nil},
	{"/v1/internal/ui/services", nil},
	{"/v1/internal/ui/exported-services?peer=east", nil},
	{"/v1/internal/ui/catalog-overview", nil},
	{"/v1/internal/ui/gateway-services-nodes/edge", nil},
	{"/v1/internal/ui/gateway-services-nodes/none", nil},
	{"/v1/internal/ui/gateway-intentions/exit", nil},
	{"/v1/internal/ui/service-topology/web?kind=", nil},
	{"/v1/internal/ui/health", nil},
	{"/v1/internal/ui/health/services", nil},
	{"/v1/internal/ui/health/service/web", nil},
	{"/v1/internal/ui/health/service/none", nil},
	{"/v1/internal/ui/locks", nil},
	{"/v1/internal/ui/members", nil},
	{"/v1/internal/ui/log", nil},

	{"/v1/config/service-resolver/web", (*api.ConfigEntry)(nil)},
	{"/v1/config/service-resolver", []api.ConfigEntry{}},
	{"/v1/config/sameness-group", []api.ConfigEntry{}},
	{"/v1/connect/ca/roots", &api.CARootList{}},
	{"/v1/connect/ca/configuration", &api.CAConfig{}},
	{"/v1/connect/intentions", []*api.Intention{}},
	{"/v1/connect/intentions?filter=SourceName==none", []*api.Intention{}},
	{"/v1/connect/intentions/match?by=source&name=api&name=none", map[string][]*api.Intention{}},
	{"/v1/connect/intentions/check?source=a&destination=b", struct{ Allowed bool }{}},
	{"/v1/connect/intentions/exact?source=api&destination=web", &api.Intention{}},
	{"/v1/connect/intentions/{intention}", &api.Intention{}},
	{"/v1/discovery-chain/web", &api.DiscoveryChainResponse{}},
	{"/v1/discovery-chain/none", &api.DiscoveryChainResponse{}},
	{"/v1/exported-services", []api.ResolvedExportedService{}},
	{"/v1/imported-services", []api.ImportedService{}},
	{"/v1/internal/rpc/methods", []string{}},
	{"/v1/internal/config-replication", nil},
	{"/v1/agent/metrics/certificates", nil},
	{"/v1/agent/handshakes", nil},

	{"/v1/peering/east", &api.Peering{}},
	{"/v1/peerings", []*api.Peering{}},
}

// notJSON are reads that answer with a stream or in a language of others.
var notJSON = []string{"/v1/agent/metrics/stream"}

// TestShapes holds the answers of all endpoints against the types of Consul's client. Other clients are as strict.
func TestShapes(t *testing.T) {
	t.Parallel()
	a, records := fullServer(t)
	a.Must("PUT", "/v1/event/fire/deploy", "now")
	a.Must("POST", "/v1/peering/token", map[string]any{"PeerName": "east", "Meta": map[string]string{"k": "v"}})
	var session struct{ ID string }
	require.NoError(t, json.Unmarshal(a.Must("PUT", "/v1/session/create", map[string]any{"Name": "s"}), &session))
	a.Must("PUT", "/v1/coordinate/update", api.CoordinateEntry{Node: "server", Coord: coordinate.NewCoordinate(coordinate.DefaultConfig())})
	a.WaitFor(t, "a coordinate", "/v1/coordinate/nodes", 1)
	ids := []string{"{session}", session.ID}
	for _, r := range records {
		for name, path := range map[string]string{"query": "/v1/query/", "token": "/v1/acl/token/", "role": "/v1/acl/role/",
			"rule": "/v1/acl/binding-rule/", "intention": "/v1/connect/intentions/"} {
			if id, ok := strings.CutPrefix(r.Read, path); ok && !slices.Contains(ids, "{"+name+"}") {
				ids = append(ids, "{"+name+"}", id)
			}
		}
		if strings.HasPrefix(r.Read, "/v1/config/") {
			answers = append(answers, answer{r.Read, (*api.ConfigEntry)(nil)})
		}
	}

	all := endpointsOf(t, a)
	for _, e := range all {
		require.NotEmpty(t, e.answers, "no test says what GET %s answers: add it to answers", e.path)
	}
	theirs := recordedDifferences(t, all)
	for _, known := range answers {
		path := strings.NewReplacer(ids...).Replace(known.path)
		status, _, text, err := a.Try("GET", path, nil)
		require.NoError(t, err)
		if !slices.Contains([]int{http.StatusOK, http.StatusNotFound, http.StatusServiceUnavailable}, status) {
			t.Errorf("%s: %d %s", path, status, text)
			continue
		}
		var v any
		require.NoError(t, json.Unmarshal(text, &v), "%s: %s", path, text)
		of := typeOf(known.into)
		if of != nil && !strings.Contains(of.String(), "ConfigEntry") {
			require.NoError(t, json.Unmarshal(text, reflect.New(of).Interface()), "%s: %s", path, text)
		}
		for _, d := range differences(v, of) {
			if !theirs[d] && !slices.Contains(allowed, d) {
				t.Errorf("%s: %s", path, d)
			}
		}
	}
	require.Contains(t, string(a.Must("GET", "/v1/connect/intentions/exact?source=db&destination=web", nil)), `"Meta":{"team":"shop"}`)
	t.Run("returns", func(t *testing.T) { returns(t, a, records, all) })
	t.Run("returns of an agent", func(t *testing.T) { agentReturns(t, a) })
	t.Run("returns by commands", func(t *testing.T) { returnsByCommands(t, a, records) })
}

// endpoint is a read that answers with JSON.
type endpoint struct {
	path     string
	requests *regexp.Regexp
	answers  []answer
}

type endpoints []*endpoint

func endpointsOf(t *testing.T, a *testcluster.Agent) (all endpoints) {
	var described struct {
		Paths map[string]map[string]struct {
			Responses map[string]struct{ Content map[string]any }
		}
	}
	require.NoError(t, json.Unmarshal(a.Must("GET", "/v1/openapi.json", nil), &described))
	for path, methods := range described.Paths {
		if _, ok := methods["get"].Responses["200"].Content["application/json"]; ok && !slices.Contains(notJSON, path) {
			all = append(all, &endpoint{path: path, requests: regexp.MustCompile("^" + variable.ReplaceAllString(path, ".+") + "$")})
		}
	}
	slices.SortFunc(all, func(x, y *endpoint) int { // "/v1/acl/token/self" comes before "/v1/acl/token/{accessor}"
		return len(variable.ReplaceAllString(y.path, "")) - len(variable.ReplaceAllString(x.path, ""))
	})
	for _, known := range answers {
		if e := all.of(known.path); e != nil {
			e.answers = append(e.answers, known)
		}
	}
	return all
}

var variable = regexp.MustCompile(`\{[a-z]+\}`)

// of finds the endpoint of a request.
func (all endpoints) of(request string) *endpoint {
	path, _, _ := strings.Cut(request, "?")
	if i := slices.IndexFunc(all, func(e *endpoint) bool { return e.requests.MatchString(path) }); i >= 0 {
		return all[i]
	}
	return nil
}

// answer says into which type the client decodes the answer to a request. A parameter may decide.
func (e *endpoint) answer(request string) any {
	for _, known := range slices.Backward(e.answers) {
		if _, parameter, ok := strings.Cut(known.path, "?"); ok && strings.Contains(request, "?"+parameter) {
			return known.into
		}
	}
	return e.answers[0].into
}

// allowed are differences that Consul does not have.
var allowed = []string{
	"SampledValue.Rate is unknown",                      // Consul has it, too, but its metrics are not recorded
	"CompiledDiscoveryChain.EnvoyExtensions is unknown", // the same: no recorded chain has some
	"InstanceLevelRouteRateLimits.PathExact is missing", // Enterprise
	"InstanceLevelRouteRateLimits.PathRegex is missing",
	"IntermediateCerts is null",       // for the built-in proxy
	"HTTPHeaderFilter.Remove is null", // as in Consul, whose recorded filters have all three
	"HTTPHeaderFilter.Set is null",
	"KVPair.ModifyTime is unknown", // the difference history-times
	"HealthCheck.StatusSince is unknown",
	"ACLToken.LastUsedTime is unknown",
	"ACLTokenListEntry.LastUsedTime is unknown",
	"ACLTokenExpanded.LastUsedTime is unknown",
	"APIGatewayConfigEntry.TLS is missing", // the difference unused-recent-fields
	"HTTPFilters.ExtAuthz is missing",
	"HTTPFilters.ExtProc is missing",
}

func typeOf(into any) reflect.Type {
	if _, isEntry := into.(*api.ConfigEntry); isEntry {
		return entries
	}
	return reflect.TypeOf(into)
}

// recordedDifferences are those between the types of Consul's client and what Consul answered.
func recordedDifferences(t *testing.T, all endpoints) map[string]bool {
	found := map[string]bool{}
	files, err := filepath.Glob("recorded/*/*.json")
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var scenario struct {
			Steps []struct {
				Do     string
				Answer struct {
					Status int
					JSON   any
				}
			}
		}
		require.NoError(t, json.Unmarshal(text, &scenario), file)
		for _, s := range scenario.Steps {
			path, isRead := strings.CutPrefix(s.Do, "GET ")
			if !isRead || s.Answer.JSON == nil {
				continue
			}
			if e := all.of(path); e != nil {
				for _, d := range differences(s.Answer.JSON, typeOf(e.answer(path))) {
					found[d] = true
				}
			}
		}
	}
	return found
}

var entries = reflect.TypeFor[api.ConfigEntry]()

// differences compares a value of JSON with the type that Consul's client has for it.
func differences(v any, of reflect.Type) []string {
	d := &comparison{}
	d.value("the answer", v, of)
	return d.found
}

type comparison struct{ found []string }

func (c *comparison) add(format string, args ...any) {
	c.found = append(c.found, fmt.Sprintf(format, args...))
}

func (c *comparison) value(at string, v any, of reflect.Type) {
	if of == entries {
		all, _ := v.(map[string]any)
		kind, _ := all["Kind"].(string)
		e, err := api.MakeConfigEntry(kind, "")
		if err != nil {
			c.add("%s: %v", at, err)
			return
		}
		of = reflect.TypeOf(e)
	}
	if of != nil && of.Kind() == reflect.Pointer {
		if of = of.Elem(); v == nil && at != "the answer" {
			return // the client has nil for what is not there
		}
	}
	if of == nil || of.Kind() == reflect.Interface {
		c.untyped(at, v)
		return
	}
	switch v := v.(type) {
	case nil:
		if of.Kind() == reflect.Slice || of.Kind() == reflect.Map {
			c.add("%s is null", at)
		}
	case []any:
		if of.Kind() != reflect.Slice {
			c.add("%s is a list", at)
			return
		}
		for _, e := range v {
			c.value("an element of "+at, e, of.Elem())
		}
	case map[string]any:
		switch of.Kind() {
		case reflect.Map:
			for _, k := range slices.Sorted(maps.Keys(v)) {
				c.value("an element of "+at, v[k], of.Elem())
			}
		case reflect.Struct:
			c.object(v, of)
		default:
			c.add("%s is an object", at)
		}
	}
}

// untyped looks for null in a value that the client has no type for.
func (c *comparison) untyped(at string, v any) {
	switch v := v.(type) {
	case nil:
		c.add("%s is null", at)
	case []any:
		for _, e := range v {
			c.untyped(at, e)
		}
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			c.untyped(k, v[k])
		}
	}
}

func (c *comparison) object(v map[string]any, of reflect.Type) {
	known := map[string]bool{}
	for _, f := range reflect.VisibleFields(of) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && name == "" || name == "-" || !f.IsExported() {
			continue
		}
		if name == "" {
			name = f.Name
		}
		known[name] = true
		if e, ok := v[name]; ok {
			c.value(of.Name()+"."+name, e, f.Type)
		} else if !strings.Contains(options, "omitempty") {
			c.add("%s.%s is missing", of.Name(), name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v)) {
		if !known[name] {
			c.add("%s.%s is unknown", of.Name(), name)
		}
	}
}
