package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
)

func withPorts(low, high int) Config {
	cfg := testConfig()
	cfg.SidecarMinPort, cfg.SidecarMaxPort = low, high
	return cfg
}

func withSidecar(name string, s ServiceDefinition) ServiceDefinition {
	return ServiceDefinition{Name: name, Port: 80, Tags: []string{"v1"}, Sidecar: &s}
}

func TestSidecar(t *testing.T) {
	t.Parallel()
	w := start(t, withPorts(21000, 21001))
	require.NoError(t, w.local.AddService(0, withSidecar("web", ServiceDefinition{})))
	w.serve()
	w.requireInSync()
	s, ok := w.local.Service("web-sidecar-proxy")
	require.True(t, ok)
	require.Equal(t, catalog.KindProxy, s.Service.Kind)
	require.Equal(t, 21000, s.Service.Port)
	require.Equal(t, []string{"v1"}, s.Service.Tags)
	require.Equal(t, catalog.ProxyConfig{DestinationServiceName: "web", DestinationServiceID: "web",
		LocalServiceAddress: "127.0.0.1", LocalServicePort: 80}, s.Service.Proxy.Config())
	listens, _ := w.local.Check("service:web-sidecar-proxy:1")
	require.Equal(t, "127.0.0.1:21000", listens.Definition.TCP)
	alias, _ := w.local.Check("service:web-sidecar-proxy:2")
	require.Equal(t, "web", alias.Definition.AliasService)

	// Both are on the disk, and end together.
	again := New(w.local.cfg, prng.New(1), 0)
	var p Persisted
	for k, op := range w.disk {
		if k.kind == PersistService {
			p.Services = append(p.Services, *op.Service)
		}
	}
	again.Restore(0, p)
	require.Len(t, again.Services(), 2)
	require.NoError(t, again.RemoveService(0, "web"))
	require.Empty(t, again.Services())
	require.Empty(t, again.Checks())
}

// A sidecar keeps its port, and others get the least that is free. Without one, nothing is registered.
func TestSidecarPorts(t *testing.T) {
	t.Parallel()
	l := New(withPorts(7, 8), prng.New(1), 0)
	add := func(name string, port int) error {
		return l.AddService(0, withSidecar(name, ServiceDefinition{Port: port}))
	}
	port := func(name string) int {
		s, _ := l.Service(name + "-sidecar-proxy")
		return s.Service.Port
	}
	require.NoError(t, add("a", 0))
	require.NoError(t, add("b", 0))
	require.NoError(t, add("a", 0))
	require.Equal(t, []int{7, 8}, []int{port("a"), port("b")})
	require.EqualError(t, add("c", 0), "no port provided for sidecar_service and none left in the configured range [7, 8]")
	_, there := l.Service("c")
	require.False(t, there)
	require.NoError(t, add("c", 900))
	require.NoError(t, l.RemoveService(0, "a"))
	require.NoError(t, add("c", 0))
	require.Equal(t, 7, port("c"))
	require.ErrorContains(t, New(withPorts(0, 0), prng.New(1), 0).AddService(0, withSidecar("a", ServiceDefinition{})),
		"auto-assignment disabled")
}

// The configuration's services get their sidecars, too, and a reload takes both away.
func TestSidecarsInFiles(t *testing.T) {
	t.Parallel()
	l := New(withPorts(7, 8), prng.New(1), 0)
	files := []ServiceDefinition{withSidecar("a", ServiceDefinition{}), withSidecar("b", ServiceDefinition{})}
	for range 2 {
		require.NoError(t, l.LoadConfigServices(0, files, nil))
		require.Len(t, l.Services(), 4)
	}
	require.NoError(t, l.LoadConfigServices(0, nil, nil))
	require.Empty(t, l.Services())
}

func TestSidecarFaults(t *testing.T) {
	t.Parallel()
	for want, s := range map[string]ServiceDefinition{
		"A SidecarService cannot specify an ID":    {ID: "x"},
		"A SidecarService cannot have a nested":    {Sidecar: &ServiceDefinition{}},
		"Failed Validation: 2 errors occurred":     {Native: true},
		"Port must be non-zero for a mesh-gateway": {Kind: catalog.KindMeshGateway},
		"Scripts are disabled on this agent from remote calls": {Checks: []CheckDefinition{{Args: []string{"true"},
			Interval: time.Second}}},
	} {
		l := New(withPorts(7, 8), prng.New(1), 0)
		require.ErrorContains(t, l.AddService(0, withSidecar("web", s)), want)
		require.Empty(t, l.Services())
	}
}

// The part of a proxy in the mesh stays the same when it is registered again, or read from the disk.
func TestTransparentProxy(t *testing.T) {
	t.Parallel()
	c := catalog.ProxyConfig{DestinationServiceName: "web", Mode: "transparent", Upstreams: []catalog.Upstream{
		{DestinationName: "db", LocalBindPort: 1}, {DestinationName: "near", DestinationType: "prepared_query"}}}
	c.MeshGateway.Mode = "local"
	once := inherited(c.Proxy())
	up := once.Config().Upstreams
	require.Len(t, up, 3)
	require.Equal(t, []string{"local", "", "local"}, []string{up[0].MeshGateway.Mode, up[1].MeshGateway.Mode,
		up[2].MeshGateway.Mode})
	require.Equal(t, "*", up[2].DestinationName)
	require.Equal(t, once, inherited(once))
}

// The catalog adds an address to services in the mesh, which must not look like a change.
func TestVirtualAddressIsNoChange(t *testing.T) {
	t.Parallel()
	own := catalog.NodeService{ID: "a", TaggedAddresses: map[string]catalog.ServiceAddress{"lan": {Port: 1}}}
	stored := own
	stored.TaggedAddresses = map[string]catalog.ServiceAddress{"lan": {Port: 1}, catalog.VirtualAddress: {Port: 2}}
	require.True(t, sameService(&own, &stored))
	stored.TaggedAddresses["lan"] = catalog.ServiceAddress{}
	require.False(t, sameService(&own, &stored))
}

func TestSidecarWithoutAnAddressIsAlsoCheckedAtThatOfItsService(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ own, service, first, second string }{
		{"", "127.0.0.7", "127.0.0.1:21000", "127.0.0.7:21000"},
		{"", "", "127.0.0.1:21000", ""},
		{"127.0.0.1", "127.0.0.7", "127.0.0.1:21000", ""},
		{"127.0.0.8", "127.0.0.7", "127.0.0.8:21000", ""},
	} {
		proxy := catalog.ProxyConfig{LocalServiceAddress: c.service}
		def := withSidecar("web", ServiceDefinition{Address: c.own, Proxy: proxy.Proxy()})
		registered := install(t)
		registered.do(registered.local.AddService(0, def))
		registered.restart()
		for _, x := range []*installation{install(t, def), registered} {
			runner := x.runners["service:web-sidecar-proxy:1"]
			require.Equal(t, []string{c.first, c.second}, []string{runner.TCP, runner.TCPFallback})
		}
	}
}
