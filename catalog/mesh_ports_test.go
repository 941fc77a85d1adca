package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/store/memstore"
)

func sidecarWith(c ProxyConfig) *NodeService {
	c.DestinationServiceName = "api"
	return withWeights(&NodeService{Kind: KindProxy, Service: "proxy", Port: 1, Mesh: Mesh{Proxy: c.Proxy()}})
}

func TestPortsOfProxiesAreValidated(t *testing.T) {
	t.Parallel()
	web := Ports{{"web", 80, true}}
	calls := func(port string, at int) Upstream {
		return Upstream{DestinationName: "db", DestinationPort: port, LocalBindPort: at}
	}
	abroad := calls("a", 1)
	abroad.DestinationPeer = "east"
	for want, c := range map[string]ProxyConfig{
		"leave Port out":            {LocalServicePorts: web, LocalServicePort: 81},
		"not both":                  {LocalServicePorts: web, LocalServiceSocketPath: "/s"},
		"cannot serve named ports":  {LocalServicePorts: web, Config: map[string]any{"envoy_public_listener_json": "{}"}},
		`port "a,b": in the mesh`:   {LocalServicePorts: Ports{{"a,b", 80, true}}},
		`"db": in the mesh`:         {Upstreams: []Upstream{calls("a.b", 1)}},
		"cannot contain duplicates": {Upstreams: []Upstream{calls("a", 1), calls("a", 2)}},
		"default port only":         {Upstreams: []Upstream{abroad}},
	} {
		require.ErrorContains(t, sidecarWith(c).Faults(false), want)
	}
	for _, c := range []ProxyConfig{{LocalServicePorts: web},
		{Upstreams: []Upstream{calls("", 1), calls("a", 2), calls("b", 3)}}} {
		s := sidecarWith(c)
		require.NoError(t, s.Faults(false))
		require.EqualValues(t, sincePorts, Needs(&Instance{NodeService: *s}), "earlier servers would ignore the names")
	}
	lookalike := sidecarWith(ProxyConfig{Config: map[string]any{"DestinationPort": "a"}})
	require.Zero(t, Needs(&Instance{NodeService: *lookalike}), "earlier servers may have it already")
}

func TestPortsKeepTheirAddresses(t *testing.T) {
	t.Parallel()
	state, index := memstore.Open(memstore.NewDisk()).NewBatch(), uint64(0)
	apply := func(c Command) map[string]string {
		index++
		result, _, err := Apply(state, index, c, nil)
		require.NoError(t, err)
		require.Empty(t, result.Err)
		return (&reader{view: state}).portAddresses("API")
	}
	serve := func(name string) map[string]string {
		return apply(&Register{Node: "n", Address: "192.0.2.1",
			Service: sidecarWith(ProxyConfig{LocalServicePorts: Ports{{"web", 80, true}, {name, 81, false}}})})
	}
	require.Equal(t, map[string]string{"web": "240.0.0.2", "admin": "240.0.0.3"}, serve("Admin"))
	require.Equal(t, map[string]string{"web": "240.0.0.2", "admin": "240.0.0.3", "new": "240.0.0.4"}, serve("new"),
		"a client may remember the old address")
	for i := range MaxPorts {
		all := serve(fmt.Sprint("p", i))
		require.LessOrEqual(t, len(all), MaxPorts)
		require.Equal(t, "240.0.0.2", all["web"])
	}
	require.Empty(t, apply(&Deregister{Node: "n"}))
	require.False(t, (&reader{view: state}).exists(key(tableVirtualNumbers)))
}
