package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGatewaysLead(t *testing.T) {
	t.Parallel()
	m, index := newMachine(), uint64(10)
	do := func(c Command) (topics []Topic) {
		index++
		result, topics := m.apply(t, index, c)
		require.Empty(t, result.Err)
		return topics
	}
	leads := func(gateway string, want ...string) {
		var found []string
		for _, g := range m.run(t, &GatewayServicesQuery{Gateway: gateway}).Value.([]*GatewayService) {
			found = append(found, fmt.Sprintf("%s %s%s %v", g.Service.Name, g.ServiceKind, g.CAFile, g.FromWildcard))
		}
		require.Equal(t, want, found)
	}
	serves := func(q *HealthServiceQuery, want ...string) {
		var found []string
		for _, i := range m.run(t, q).Value.([]*CheckServiceNode) {
			found = append(found, i.Service.Service)
		}
		require.Equal(t, want, found, "%#v", q)
	}
	tagged := func(gateway string, want ...string) {
		all := map[string]ServiceAddress{}
		for i := 0; i < len(want); i += 2 {
			all[want[i+1]] = ServiceAddress{Address: want[i]}
		}
		for _, s := range m.run(t, &ServiceNodesQuery{Service: gateway}).Value.([]*ServiceNode) {
			require.Equal(t, all, s.ServiceTaggedAddresses)
		}
	}
	gateway := func(name, kind string) *Register {
		r := withService("g", name)
		r.Service.Kind, r.Service.Port = kind, 443
		return r
	}
	do(withService("n", "old"))
	do(withService("n", "legacy"))
	do(gateway("exit", KindTerminatingGateway))
	do(gateway("edge", KindIngressGateway))
	do(written("terminating-gateway", "exit",
		`"Services":[{"Name":"*","CAFile":"/all"},{"Name":"old","CAFile":"/own"},{"Name":"gone"}]`))
	do(written("service-defaults", "far", `"Protocol":"http","Destination":{"Addresses":["far.example"],"Port":443}`))
	leads("exit", "far destination/all true", "gone  false", "legacy service/all true", "old service/own false")
	for _, service := range []string{"old", "legacy", "gone", "far"} {
		serves(&HealthServiceQuery{Service: service, Mesh: true}, "exit")
	}
	serves(&HealthServiceQuery{Service: "unknown", Mesh: true})
	tagged("exit", "240.0.0.1", "consul-virtual:*", "240.0.0.2", "consul-virtual:old", "240.0.0.3", "consul-virtual:gone")

	do(written("ingress-gateway", "edge", `"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"*"}]}]`))
	leads("edge")
	do(&WriteConfigEntry{Entry: webDefaults})
	proxy := withService("n", "web-proxy")
	proxy.Service.Kind, proxy.Service.Proxy = KindProxy, (&ProxyConfig{DestinationServiceName: "web"}).Proxy()
	do(proxy)
	do(withService("n", "web"))
	leads("edge", "web service true")
	serves(&HealthServiceQuery{Service: "web", Ingress: true}, "edge")
	serves(&HealthServiceQuery{Service: "old", Ingress: true}) // speaks TCP

	watched := &HealthServiceQuery{Service: "web", Ingress: true}
	critical := &HealthCheck{CheckID: "c", ServiceID: "edge", Status: HealthCritical}
	require.Contains(t, do(&Register{Node: "g", SkipNodeUpdate: true, Check: critical}), anyGateway)
	require.Equal(t, index, m.run(t, watched).Index)
}

func TestWildcardsYieldTheRegisteredSpelling(t *testing.T) {
	t.Parallel()
	m := newMachine()
	proxy := withService("n", "shop-proxy")
	proxy.Service.Kind, proxy.Service.Proxy = KindProxy, (&ProxyConfig{DestinationServiceName: "Shop"}).Proxy()
	for i, c := range []Command{proxy, withService("n", "Shop"), withService("n", "Billing"),
		written("proxy-defaults", "global", `"Config":{"protocol":"http"}`),
		written("service-defaults", "BILLING", `"Protocol":"http"`),
		written("service-defaults", "Far", `"Destination":{"Addresses":["far.example"],"Port":443}`),
		written("terminating-gateway", "exit", `"Services":[{"Name":"*"}]`),
		written("ingress-gateway", "edge", `"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"*"}]}]`)} {
		result, _ := m.apply(t, uint64(10+i), c)
		require.Empty(t, result.Err)
	}
	for gateway, want := range map[string][]string{"edge": {"Shop"}, "exit": {"Billing", "Far", "Shop"}} {
		var got []string
		for _, g := range m.run(t, &GatewayServicesQuery{Gateway: gateway}).Value.([]*GatewayService) {
			got = append(got, g.Service.Name)
		}
		require.Equal(t, want, got)
	}
}
