//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// shop are writes that fill a cluster with a little of everything that Consul 1.8 has.
var shop = []struct{ method, path, body string }{
	{"PUT", "/v1/catalog/register", `{"Node":"n1","Address":"10.0.0.1","NodeMeta":{"rack":"1"},
		"Service":{"ID":"w1","Service":"web","Port":80,"Tags":["a"],"Weights":{"Passing":3,"Warning":1}},"Check":{"CheckID":"up","Name":"up","ServiceID":"w1",
		"Status":"warning","Output":"slow","Definition":{"HTTP":"http://x/","Interval":"10s"}}}`},
	{"PUT", "/v1/catalog/register", `{"Node":"n1","Address":"10.0.0.1",
		"Service":{"Kind":"connect-proxy","ID":"p1","Service":"web-proxy","Port":81,"Proxy":{"DestinationServiceName":"web","Upstreams":[{"DestinationName":"db","LocalBindPort":82}]}}}`},
	{"PUT", "/v1/kv/app/a?flags=7", "value"},
	{"PUT", "/v1/acl/policy", `{"Name":"app","Rules":"key_prefix \"app/\" { policy = \"write\" }"}`},
	{"PUT", "/v1/acl/role", `{"Name":"ops","Policies":[{"Name":"app"}],"ServiceIdentities":[{"ServiceName":"web"}]}`},
	{"PUT", "/v1/acl/token", `{"Description":"of web","Policies":[{"Name":"app"}],"Roles":[{"Name":"ops"}]}`},
	{"POST", "/v1/query", `{"Name":"q","Service":{"Service":"web","OnlyPassing":true,"Tags":["a"]},"DNS":{"TTL":"10s"}}`},
	{"PUT", "/v1/config", `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http","n":1.5}}`},
	{"PUT", "/v1/config", `{"Kind":"service-resolver","Name":"web","Subsets":{"v1":{"Filter":"Service.Meta.v == 1"}}}`},
	{"PUT", "/v1/config", `{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":100,"ServiceSubset":"v1"}]}`},
	{"PUT", "/v1/config", `{"Kind":"ingress-gateway","Name":"in",
		"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"web"}]}]}`},
}

// same leaves of an answer what every release of Consul has: nothing that is empty, and lists in one order.
func same(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for _, younger := range []string{"Hash", "consul-virtual", "ServiceKind", "DaysRemaining", "LastUsedTime"} {
			delete(v, younger)
		}
		for name, e := range v {
			v[name] = same(e)
		}
		maps.DeleteFunc(v, func(_ string, e any) bool { return e == nil || e == "" || e == 0.0 || e == false || e == "0s" })
		if len(v) == 0 {
			return nil
		}
	case []any:
		for i := range v {
			v[i] = same(v[i])
		}
		v = slices.DeleteFunc(v, func(e any) bool { return e == nil })
		slices.SortFunc(v, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		if len(v) == 0 {
			return nil
		}
		return v
	}
	return v
}

// answers is what a cluster says about all that shop has made.
func answers(t *testing.T, p *testcluster.Agent) map[string]any {
	all := map[string]any{}
	for path := range strings.FieldsSeq(`catalog/node/n1 catalog/service/web catalog/connect/web health/service/web
		health/node/n1 kv/?recurse session/node/n1 acl/policies acl/roles query connect/ca/roots config/proxy-defaults
		config/service-resolver config/service-splitter config/ingress-gateway catalog/gateway-services/in`) {
		var v any
		sign := "?"
		if strings.Contains(path, "?") {
			sign = "&"
		}
		require.NoError(t, json.Unmarshal(p.Must("GET", "/v1/"+path+sign+"token="+management, nil), &v))
		all[path] = same(v)
		require.NotNil(t, all[path], path)
	}
	// A restore starts the ACLs as an election does. That adds the built-in policy which this Consul lacks, and gives the
	// other one its present description.
	all["acl/policies"] = slices.DeleteFunc(all["acl/policies"].([]any), func(v any) bool {
		policy := v.(map[string]any)
		if policy["Name"] == "global-management" {
			delete(policy, "Description")
			delete(policy, "ModifyIndex")
		}
		return policy["Name"] == "builtin/global-read-only"
	})
	var tokens []struct{ AccessorID, Description string }
	require.NoError(t, json.Unmarshal(p.Must("GET", "/v1/acl/tokens?token="+management, nil), &tokens))
	for _, token := range tokens {
		var v any
		require.NoError(t, json.Unmarshal(p.Must("GET", "/v1/acl/token/"+token.AccessorID+"?token="+management, nil), &v))
		all[token.Description] = same(v)
	}
	return all
}

// TestMove moves a cluster of Consul to Concord and back. All of them give the same answers.
func TestMove(t *testing.T) {
	consul := need.Program(t, "consul")
	t.Parallel()
	start := func(program string) *testcluster.Agent {
		ports := testcluster.FreePorts(t)
		p := testcluster.NewAgentAt(t, "server-1", "127.0.0.1", ports, map[string]any{"server": true, "bootstrap_expect": 1,
			"connect": map[string]any{"enabled": true},
			"acl":     map[string]any{"enabled": true, "tokens": map[string]any{"master": management, "agent": management}},
			"ports": map[string]any{"http": ports.HTTP, "dns": -1, "server": ports.RPC, "serf_lan": ports.LAN,
				"serf_wan": -1}})
		p.Binary = program
		p.Start()
		p.WaitForLeader()
		testcluster.Eventually(t, "a certificate authority", func() string {
			status, _, out, err := p.Try("GET", "/v1/connect/ca/roots", nil)
			if err != nil || status != 200 || !strings.Contains(string(out), "BEGIN CERTIFICATE") {
				return fmt.Sprint(status, err)
			}
			return ""
		})
		return p
	}
	snapshot := func(p *testcluster.Agent, program, verb, file string) {
		address := fmt.Sprint("-http-addr=127.0.0.1:", p.HTTP)
		out, err := exec.Command(program, "snapshot", verb, address, "-token="+management, file).CombinedOutput()
		require.NoError(t, err, string(out))
		require.NotContains(t, string(out), "Not restored")
	}
	own := testcluster.Program(t)
	from, to, back := start(consul), start(own), start(consul)
	for _, w := range shop {
		sign := "?"
		if strings.Contains(w.path, "?") {
			sign = "&"
		}
		from.Must(w.method, w.path+sign+"token="+management, w.body)
	}
	var session struct{ ID string }
	body := `{"Node":"n1","NodeChecks":["up"],"TTL":"3600s","Behavior":"delete"}`
	require.NoError(t, json.Unmarshal(from.Must("PUT", "/v1/session/create?token="+management, body), &session))
	from.Must("PUT", "/v1/kv/lock?acquire="+session.ID+"&token="+management, "held")

	want := answers(t, from)
	there, again := filepath.Join(t.TempDir(), "there.snap"), filepath.Join(t.TempDir(), "again.snap")
	snapshot(from, consul, "save", there)
	snapshot(to, own, "restore", there)
	require.Equal(t, want, answers(t, to))
	require.Contains(t, string(to.Must("GET", "/v1/acl/policies?token="+management, nil)), "builtin/global-read-only")
	snapshot(to, own, "save", again)
	snapshot(back, consul, "restore", again)
	require.Equal(t, want, answers(t, back))
}
