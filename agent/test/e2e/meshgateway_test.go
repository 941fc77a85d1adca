//go:build system && linux

package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// agentOfGateway returns the client agent as a mesh or API gateway sees it, with the permissions that the guide names.
func (m *envoyMesh) agentOfGateway(id, service string) *testcluster.Agent {
	name, mesh := id+"-of-"+m.dc.Name, "read"
	if service == "mesh-gateway" {
		mesh = "write"
	}
	m.dc.CreatePolicy(name, `service "`+service+`" { policy = "write" }
		service_prefix "" { policy = "read" }
		node_prefix "" { policy = "read" }
		mesh = "`+mesh+`"`)
	return m.client.As(m.dc.CreateToken(name, true, name))
}

// startGateway starts the mesh gateway of a datacenter by the command that users have.
func (m *envoyMesh) startGateway() {
	at, agent := freeAddress(m.t), m.agentOfGateway("gateway", "mesh-gateway")
	if m.program != "" {
		m.envoy(agent, "mesh-gateway", "-gateway", "mesh", "-register", "-address", at, "-wan-address", at)
		return
	}
	m.metrics = freeAddress(m.t)
	program(m.t, agent, "connect", "proxy", "-gateway", "mesh", "-listen", at, "-wan-address", at, "-metrics-addr",
		m.metrics)
}

// passed is how many connections went through the mesh gateway to a name that begins so.
func (m *envoyMesh) passed(name string) (n int) {
	var stats string
	counter := `(?m)^cluster\.` + name + `.*: (\d+)$`
	if m.program != "" {
		stats = m.stats("mesh-gateway", "upstream_cx_total")
	} else {
		_, stats, _ = get("http://"+m.metrics+"/metrics", nil)
		counter = `(?m)^concord_sidecar_connections_total.*service="(?:\*\.)?` + name + `.* (\d+)$`
	}
	for _, found := range regexp.MustCompile(counter).FindAllStringSubmatch(stats, -1) {
		one, _ := strconv.Atoi(found[1])
		n += one
	}
	return n
}

// A service fails over to another datacenter and back. Connections pass the mesh gateways of both, which are Envoys.
func TestMeshGateways(t *testing.T) {
	program := need.Program(t, "envoy")
	t.Parallel()
	failsOver(t, program)
}

// The same with the built-in proxy alone.
func TestBuiltInMeshGateways(t *testing.T) {
	t.Parallel()
	failsOver(t, "")
}

func failsOver(t *testing.T, program string) {
	meshes := productionMeshes(t, program, testcluster.ProductionOptions{NoPeer: true})
	here, there := meshes["dc1"], meshes["dc2"]
	here.builtIn["api-1"], here.builtIn["shop-1"], there.builtIn["api-2"] = true, true, true
	here.write(`{"Kind":"service-intentions","Name":"api",
		"Sources":[{"Name":"web","Action":"allow"},{"Name":"shop","Action":"allow"}]}`)
	here.write(`{"Kind":"proxy-defaults","Name":"global","MeshGateway":{"Mode":"local"}}`)
	here.write(`{"Kind":"service-resolver","Name":"api","Failover":{"*":{"Datacenters":["dc2"]}}}`)
	there.startGateway()
	there.serve("api-2", "api", "2", 0)
	here.startGateway()
	here.serve("api-1", "api", "1", 0)
	web, shop := testcluster.FreePort(t), testcluster.FreePort(t)
	here.serve("web-1", "web", "1", web)
	here.serve("shop-1", "shop", "1", shop)

	urls := map[string]string{"web": fmt.Sprintf("http://127.0.0.1:%d/", web),
		"shop": fmt.Sprintf("http://127.0.0.1:%d/", shop)}
	all := func(what, want string) {
		t.Helper()
		for proxy, url := range urls {
			here.await(what+" by "+proxy, url, nil, want)
		}
	}
	all("the instance here", "200 api-1")
	before := here.passed("dc2") // the proxies may have heard of the instance there first
	here.client.Must("PUT", "/v1/agent/check/fail/api-1-ttl", nil)
	all("failover to the other datacenter", "200 api-2")
	require.GreaterOrEqual(t, here.passed("dc2"), before+2*inRow)
	require.GreaterOrEqual(t, there.passed("api"), 2*inRow)

	here.write(`{"Kind":"proxy-defaults","Name":"global","MeshGateway":{"Mode":"remote"}}`)
	testcluster.Eventually(t, "connections go to the other gateway directly", func() string {
		before := here.passed("dc2")
		all("the other gateway", "200 api-2")
		return map[bool]string{false: "they still pass that of dc1"}[here.passed("dc2") == before]
	})
	require.Len(t, testcluster.Get[map[string][]any](here.client, "/v1/internal/federation-states/mesh-gateways"), 2)
	other := testcluster.Get[struct {
		State struct{ MeshGateways []any }
	}](here.client, "/v1/internal/federation-state/dc2")
	require.Len(t, other.State.MeshGateways, 1)

	there.server.Kill()
	testcluster.Eventually(t, "dc1 knows that the server of dc2 is gone", func() string {
		for _, m := range testcluster.Get[[]wanMember](here.server, "/v1/agent/members?wan=1") {
			if m.Name == there.server.Name+".dc2" && m.Status != 4 {
				return fmt.Sprint(m.Status)
			}
		}
		return ""
	})
	all("without a server there", "200 api-2")
	here.client.Must("PUT", "/v1/agent/check/pass/api-1-ttl", nil)
	all("back", "200 api-1")
}
