//go:build system && linux

package e2e

import (
	"fmt"
	"testing"

	"github.com/miekg/dns"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// Each kind of gateway turns healthy when it is started by the command of the mesh guide.
func TestGatewaysAreInDNS(t *testing.T) {
	m := startMesh(t, need.Program(t, "envoy"))
	t.Parallel()
	m.awaitGateways()

	m.envoy(m.client, "moved", "-gateway", "ingress", "-register", "-service", "moved", "-address", freeAddress(t),
		"-envoy-ready-bind-address", "127.0.0.1", "-envoy-ready-bind-port", fmt.Sprint(testcluster.FreePort(t)))
	m.envoy(m.client, "bound", "-gateway", "mesh", "-register", "-service", "bound", "-bind-address", "lan="+freeAddress(t))
	m.awaitInDNS("moved")
	m.awaitInDNS("bound")
	m.write(fmt.Sprintf(`{"Kind":"proxy-defaults","Name":"global","Config":{"envoy_ready_bind_addr":%q}}`, freeAddress(t)))
	m.envoy(m.client, "central", "-gateway", "ingress", "-register", "-service", "central", "-address", freeAddress(t))
	m.awaitInDNS("central")
}

func TestBuiltInGatewaysAreInDNS(t *testing.T) {
	t.Parallel()
	startMesh(t, "").awaitGateways()
}

func (m *envoyMesh) awaitGateways() {
	kinds := []string{"api", "ingress", "mesh", "terminating"}
	for _, kind := range kinds {
		m.gateway(kind)
	}
	for _, kind := range kinds {
		m.awaitInDNS(kind + "-gateway")
	}
}

func (m *envoyMesh) awaitInDNS(service string) {
	testcluster.Eventually(m.t, service+" is in DNS", func() string {
		if r := m.client.Lookup(service+".service.consul.", dns.TypeA); len(r.Answer) != 1 {
			return r.String()
		}
		return ""
	})
}
