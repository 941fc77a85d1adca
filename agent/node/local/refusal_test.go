package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestWrongResultsAreRefused(t *testing.T) {
	t.Parallel()
	w := synced(t)
	w.do(w.local.AddCheck(0, CheckDefinition{Name: "alias", AliasService: "web"}))
	require.ErrorContains(t, w.local.UpdateCheck(0, "alias", "odd", ""), "Invalid check status")
	require.ErrorContains(t, w.local.UpdateCheck(0, "alias", catalog.HealthPassing, ""), "derives its status")
	require.NoError(t, w.local.UpdateCheck(0, "c", catalog.HealthPassing, ""))
}

func TestWrongServicesInFilesAreRefused(t *testing.T) {
	t.Parallel()
	cfg := testConfig()
	cfg.SidecarMinPort, cfg.SidecarMaxPort = 2, 1
	for want, def := range map[string]ServiceDefinition{
		"Invalid service ports":    {Ports: catalog.Ports{{Port: -5}}},
		"is reserved":              {Checks: []CheckDefinition{{ID: NodeMaintenance}}},
		"between 0 and 65535":      {Weights: &catalog.Weights{Passing: 1, Warning: 65536}},
		"auto-assignment disabled": {Port: 80, Sidecar: &ServiceDefinition{}},
	} {
		def.Name = "web"
		require.ErrorContains(t, cfg.AcceptService(def), want)
		require.ErrorContains(t, start(t, cfg).local.LoadConfigServices(0, []ServiceDefinition{def}, nil), want)
	}
}

func TestUnfitBlamesTheServiceOrItsSidecar(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		def                        ServiceDefinition
		onServer, service, sidecar bool
	}{
		"consul at a server":  {ServiceDefinition{Name: "consul"}, true, true, false},
		"Consul at a server":  {ServiceDefinition{Name: "Consul"}, true, true, false},
		"consul at a client":  {ServiceDefinition{Name: "consul"}, false, false, false},
		"a proxy for nothing": {ServiceDefinition{Name: "p", Kind: catalog.KindProxy, Sidecar: &ServiceDefinition{}}, false, true, false},
		"a wrong port":        {ServiceDefinition{Name: "web", Sidecar: &ServiceDefinition{Port: 1 << 16}}, false, false, true},
		"a native sidecar":    {ServiceDefinition{Name: "web", Sidecar: &ServiceDefinition{Native: true}}, true, false, true},
	} {
		service, sidecar := x.def.Unfit(x.onServer)
		require.Equal(t, []bool{x.service, x.sidecar}, []bool{service != nil, sidecar != nil}, name)
	}
}

func TestValuesThatWouldBeMisreadAreRefused(t *testing.T) {
	t.Parallel()
	type m = map[string]any
	for _, body := range []m{
		{"Port": 1e18}, {"Check": m{"TTL": 1e30}}, {"PeerMeta": m{"a": "b"}}, {"Connect": m{"SidecarService": []any{m{}, m{}}}},
	} {
		_, err := DecodeService(body)
		require.Error(t, err, "%v", body)
	}
	for _, file := range []m{{"check": m{"ttl": 1.5}}, {"peermeta": m{}}} {
		_, err := DecodeServiceInFile("service", file)
		require.Error(t, err, "%v", file)
	}
}

func TestOnlyAServiceWhoseCheckStillFailsIsReaped(t *testing.T) {
	t.Parallel()
	w := synced(t)
	for id, service := range map[string]string{"recovers": "web", "removed": "web", "of the node": "", "fails": "db"} {
		c := ttlCheck(id, service)
		c.DeregisterCriticalServiceAfter = time.Minute
		w.do(w.local.AddCheck(0, c))
		w.do(w.local.SetTTL(0, id, catalog.HealthCritical, ""))
	}
	w.local.Pause()
	w.do(w.local.SetTTL(0, "recovers", catalog.HealthPassing, ""))
	w.do(w.local.RemoveCheck(0, "removed"))
	for range 9 {
		w.do(w.local.SetTTL(w.now, "fails", catalog.HealthCritical, "a new result does not put it off"))
		w.advance(10 * time.Second)
	}
	require.Equal(t, []string{"c/web", "of the node/", "recovers/web"}, w.checkIDs())
}

func TestReplacedCheckNoLongerSetsTheStatus(t *testing.T) {
	t.Parallel()
	for _, old := range []CheckDefinition{{TTL: time.Second}, {AliasService: "web"}, {AliasNode: "other"}} {
		w := synced(t)
		old.Name = "x"
		w.do(w.local.AddCheck(0, old))
		w.do(w.local.AddCheck(0, CheckDefinition{Name: "x", TCP: "x:1", Interval: time.Hour}))
		w.do(w.local.UpdateCheck(0, "x", catalog.HealthWarning, "slow"))
		w.advance(time.Second)
		require.Equal(t, "warning: slow", w.status("x"), old.Kind())
		w.do(w.local.RemoveCheck(w.now, "x"))
		require.Empty(t, w.runners)
	}
}
