package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// The checks of a service run through its proxy while that exposes them, each at a port of its own.
func TestExposedChecks(t *testing.T) {
	t.Parallel()
	cfg := withPorts(21000, 21001)
	cfg.ExposeMinPort, cfg.ExposeMaxPort = 7, 8
	w := start(t, cfg)
	check := func(id string, d CheckDefinition) CheckDefinition {
		d.ID, d.Name, d.Interval = id, id, time.Minute
		return d
	}
	register := func(expose bool) {
		proxy := catalog.ProxyConfig{Expose: catalog.Expose{Checks: expose}}
		s := withSidecar("web", ServiceDefinition{Proxy: proxy.Proxy()})
		s.Checks = []CheckDefinition{check("a", CheckDefinition{HTTP: "http://127.0.0.1:80/health?all"}),
			check("b", CheckDefinition{GRPC: "127.0.0.1:81/web"}), check("c", CheckDefinition{TCP: "127.0.0.1:80"}),
			check("d", CheckDefinition{HTTP: "http://127.0.0.1:80/other"})}
		require.NoError(t, w.local.AddService(0, s))
		w.serve()
		w.requireInSync()
	}
	runs := func(id string) string { return w.local.running[key(id)].HTTP + w.local.running[key(id)].GRPC }
	register(true)
	require.Equal(t, "http://127.0.0.1:7/health?all", runs("a"))
	require.Equal(t, "127.0.0.1:8/web", runs("b"))
	require.Equal(t, "http://127.0.0.1:80/other", runs("d"), "there is no port left")
	a, _ := w.local.Check("a")
	require.Equal(t, "http://127.0.0.1:80/health?all", a.Definition.HTTP)
	path, ok := a.ExposedPath()
	require.True(t, ok)
	require.Equal(t, catalog.ExposePath{ListenerPort: 7, Path: "/health", LocalPathPort: 80, Protocol: "http",
		ParsedFromCheck: true}, path)
	b, _ := w.local.Check("b")
	path, _ = b.ExposedPath()
	require.Equal(t, catalog.ExposePath{ListenerPort: 8, Path: "/grpc.health.v1.Health/Check", LocalPathPort: 81,
		Protocol: "http2", ParsedFromCheck: true}, path)

	require.NoError(t, w.local.RemoveCheck(0, "a"))
	w.serve()
	require.Equal(t, "http://127.0.0.1:7/other", runs("d"), "a port is free again")
	require.Equal(t, "127.0.0.1:8/web", runs("b"))
	register(false)
	require.Equal(t, "127.0.0.1:81/web", runs("b"))
	w.local.Expose(0, []string{"web-sidecar-proxy", "none"})
	w.serve()
	require.Equal(t, "127.0.0.1:8/web", runs("b"), "a configuration entry says it")
	register(false)
	require.Equal(t, "127.0.0.1:8/web", runs("b"))
	w.local.Expose(0, nil)
	w.serve()
	require.Equal(t, "127.0.0.1:81/web", runs("b"))
	b, _ = w.local.Check("b")
	_, ok = b.ExposedPath()
	require.False(t, ok)
}

func TestCheckWithoutAPortToExposeRunsOn(t *testing.T) {
	t.Parallel()
	cfg := withPorts(21000, 21001)
	cfg.ExposeMinPort, cfg.ExposeMaxPort = 0, 8
	w, s := start(t, cfg), withSidecar("web", ServiceDefinition{})
	s.Checks = []CheckDefinition{{Name: "a", HTTP: "http://127.0.0.1:80/", Interval: time.Minute}}
	w.do(w.local.AddService(0, s))
	w.local.Expose(0, []string{"web-sidecar-proxy"})
	require.Empty(t, w.local.Output().Stop)
	require.Empty(t, w.local.exposed)
}
