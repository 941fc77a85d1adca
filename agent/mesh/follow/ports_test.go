package follow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// serves adds an instance of api whose sidecar has named ports.
func (a *fake) serves(node string, ports ...catalog.Port) {
	proxy := catalog.ProxyConfig{DestinationServiceName: "api", LocalServicePorts: ports}
	a.apply(&catalog.Register{Node: node, Address: "10.0.0." + node[1:], Service: &catalog.NodeService{
		Kind: catalog.KindProxy, Service: "api-proxy", Port: 20000, Mesh: catalog.Mesh{Proxy: proxy.Proxy()}}})
}

func addressesOf(u *state.Upstream) (all []string) {
	for _, list := range u.Endpoints {
		for _, e := range list {
			all = append(all, e.Address)
		}
	}
	return all
}

func TestNamedPorts(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	web, admin := catalog.Port{Name: "web", Port: 80, Default: true}, catalog.Port{Name: "admin", Port: 81}
	a.serves("n2", web, admin)
	a.serves("n3", web)
	a.register("n4", "next", "passing", nil)
	a.apply(&catalog.Register{Node: "n5", Address: "10.0.0.5",
		Service: &catalog.NodeService{Kind: catalog.KindMeshGateway, Service: "gate", Port: 1}})
	a.write(&entry.ServiceResolver{Head: entry.Head{Kind: "service-resolver", Name: "api"},
		Redirect: &entry.Redirect{Service: "next"}})
	to := func(port, datacenter string) catalog.Upstream {
		return catalog.Upstream{DestinationName: "api", DestinationPort: port, Datacenter: datacenter, LocalBindPort: 1,
			MeshGateway: catalog.MeshGateway{Mode: "remote"}}
	}
	a.local("p", catalog.ProxyConfig{DestinationServiceName: "shop", Mode: "transparent",
		Upstreams: []catalog.Upstream{to("Admin", ""), to("web", ""), to("none", ""), to("admin", "dc2")}})
	v := follow(t, f, Key{ID: "p"})
	p := await(t, v, func(s *State) bool { return s.Proxy != nil }).Proxy

	require.Len(t, p.PortUpstreams, 6)
	for i, want := range []struct {
		port             string
		reaches, virtual []string
	}{
		{"admin", []string{"10.0.0.2"}, nil}, // straight to those that have it
		{"", []string{"10.0.0.4"}, nil},      // the default port goes where the chain says
		{"none", nil, nil},
		{"admin", nil, nil}, // the gateway could choose the instance without that port
		{"admin", []string{"10.0.0.2"}, []string{"240.0.0.3"}},
		{"", []string{"10.0.0.4"}, []string{"240.0.0.2"}},
	} {
		u := p.PortUpstreams[i]
		require.Equal(t, want.port, u.Port, i)
		require.Equal(t, want.reaches, addressesOf(u), i)
		require.Equal(t, want.virtual, u.Chain.AutoVirtualIPs, i)
	}
	require.Equal(t, "api", p.Upstreams[0].Label(), "upstreams with ports leave the service's own address as it is")
	require.Equal(t, []string{"240.0.0.1"}, p.Upstreams[0].Chain.AutoVirtualIPs)
	require.Equal(t, []int{81}, p.Upstreams[0].OtherPorts)

	a.serves("n3", web, admin)
	p = await(t, v, func(s *State) bool { return len(addressesOf(s.Proxy.PortUpstreams[3])) > 0 }).Proxy
	require.Equal(t, []string{"10.0.0.5"}, addressesOf(p.PortUpstreams[3]))
}

// callsBehindGateway registers a transparent proxy whose upstream has named ports, and is behind a terminating gateway.
func (a *fake) callsBehindGateway(id string) {
	a.apply(&catalog.Register{Node: "n2", Address: "10.0.0.2", Service: &catalog.NodeService{Service: "api", Port: 80,
		Ports: catalog.Ports{{Name: "web", Port: 80, Default: true}, {Name: "admin", Port: 81}}}})
	a.apply(&catalog.Register{Node: "n3", Address: "10.0.0.3",
		Service: &catalog.NodeService{Kind: catalog.KindTerminatingGateway, Service: "gate", Port: 1}})
	a.write(&entry.TerminatingGateway{Head: entry.Head{Kind: catalog.KindTerminatingGateway, Name: "gate"},
		Services: []entry.LinkedService{{Name: "api"}}})
	transparent := calls
	transparent.Mode = "transparent"
	a.local(id, transparent)
}

// A terminating gateway leads only to the default port, so a transparent proxy refuses the numbers of the others.
func TestNamedPortsBehindGateway(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.callsBehindGateway("p")
	p := await(t, follow(t, f, Key{ID: "p"}), func(s *State) bool { return s.Proxy != nil }).Proxy
	require.Equal(t, []int{81}, p.Upstreams[0].OtherPorts)
}

// Without the instances, the proxy would pass a call for another port to the default one.
func TestFirstStateWaitsForPortsBehindGateway(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T, a *flaky) {
		a.callsBehindGateway("p")
		a.fail(limited, readsOf(func(q *catalog.HealthServiceQuery) bool { return !q.Mesh }))
		v := follow(t, a.f, Key{ID: "p"})
		require.Nil(t, after(time.Hour, v))
		a.fail(nil, nil)
		require.Equal(t, []int{81}, after(time.Minute, v).Upstreams[0].OtherPorts)
	})
}
