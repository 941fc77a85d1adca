package local

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/tick"
)

// Two records are the same if no field differs that clients see.
func TestSameRecords(t *testing.T) {
	t.Parallel()
	service := func() *catalog.NodeService {
		return &catalog.NodeService{ID: "a", Service: "a", Weights: &catalog.Weights{Passing: 1, Warning: 1}}
	}
	same := service()
	same.Weights, same.ModifyIndex, same.Tags = nil, 7, []string{}
	require.True(t, sameService(service(), same))
	for i, change := range []func(*catalog.NodeService){
		func(s *catalog.NodeService) { s.Kind = "x" }, func(s *catalog.NodeService) { s.ID = "x" },
		func(s *catalog.NodeService) { s.Service = "x" }, func(s *catalog.NodeService) { s.Address = "x" },
		func(s *catalog.NodeService) { s.Port = 1 }, func(s *catalog.NodeService) { s.EnableTagOverride = true },
		func(s *catalog.NodeService) { s.SocketPath = "x" }, func(s *catalog.NodeService) { s.Tags = []string{"x"} },
		func(s *catalog.NodeService) { s.Meta = map[string]string{"x": ""} },
		func(s *catalog.NodeService) { s.TaggedAddresses = map[string]catalog.ServiceAddress{"x": {}} },
		func(s *catalog.NodeService) { s.Weights = &catalog.Weights{Passing: 2, Warning: 1} },
		func(s *catalog.NodeService) { s.Locality = &catalog.Locality{Region: "x"} },
	} {
		other := service()
		change(other)
		require.False(t, sameService(service(), other), "change %d", i)
	}

	check := &catalog.HealthCheck{CheckID: "a", ServiceTags: []string{"x"}}
	require.True(t, sameCheck(check, &catalog.HealthCheck{CheckID: "a", RaftIndex: catalog.RaftIndex{ModifyIndex: 7}}))
	require.True(t, sameButOutput(check, &catalog.HealthCheck{CheckID: "a", Output: "x"}))
	for i, other := range []catalog.HealthCheck{
		{CheckID: "x"}, {CheckID: "a", Name: "x"}, {CheckID: "a", Status: "x"}, {CheckID: "a", Notes: "x"}, {CheckID: "a",
			Output: "x"},
		{CheckID: "a", ServiceID: "x"}, {CheckID: "a", ServiceName: "x"}, {CheckID: "a", Type: "x"}, {CheckID: "a",
			Interval: "x"},
		{CheckID: "a", Timeout: "x"}, {CheckID: "a", Definition: catalog.CheckDefinition{Probe: &catalog.Probe{}}},
	} {
		require.False(t, sameCheck(check, &other), "change %d", i)
	}

	cfg := testConfig()
	node := func() *catalog.Node {
		return &catalog.Node{ID: cfg.NodeID, Node: cfg.Node, Address: cfg.Address, Datacenter: cfg.Datacenter,
			TaggedAddresses: cfg.TaggedAddresses, Meta: cfg.Meta}
	}
	require.True(t, cfg.sameNode(node()))
	for i, change := range []func(*catalog.Node){
		func(n *catalog.Node) { n.Node = "N1" },
		func(n *catalog.Node) { n.ID = "x" }, func(n *catalog.Node) { n.Address = "x" },
		func(n *catalog.Node) { n.TaggedAddresses = nil }, func(n *catalog.Node) { n.Meta = nil },
		func(n *catalog.Node) { n.Datacenter = "former" },
	} {
		other := node()
		change(other)
		require.False(t, cfg.sameNode(other), "change %d", i)
	}
}

// What is just within the bounds is valid.
func TestValidDefinitions(t *testing.T) {
	t.Parallel()
	for _, def := range []ServiceDefinition{
		{Name: "vault", Port: -1, Address: "/run/vault.sock"},
		{Name: "a", Port: 65535}, {Name: "a", Address: "10.0.0.1"}, {Name: "a", Address: "db.example.com"},
		{Name: "a", Weights: &catalog.Weights{Passing: 1}}, {Name: "a", Weights: &catalog.Weights{Passing: 65535,
			Warning: 65535}},
		{Name: "a", Locality: &catalog.Locality{Region: "r"}},
		webService(CheckDefinition{TTL: 1, Status: "warning"}), webService(CheckDefinition{AliasNode: "x", Interval: 1}),
		webService(CheckDefinition{TCP: "x:1", Interval: 1, FailuresBeforeWarning: 2, FailuresBeforeCritical: 2}),
	} {
		require.NoError(t, def.Validate(), "%+v", def)
	}
}

// Only a server has a service of its own with the ID "consul".
func TestServersReserveTheirService(t *testing.T) {
	t.Parallel()
	for _, server := range []bool{false, true} {
		cfg := testConfig()
		cfg.Server = server
		w := start(t, cfg)
		require.Equal(t, server, w.local.AddService(0, ServiceDefinition{Name: catalog.ConsulServiceID}) != nil)
		require.NoError(t, w.local.AddService(0, webService()))
	}
}

// A group is pending as long as anything will still write it.
func TestPending(t *testing.T) {
	t.Parallel()
	g := group{groupService, "web"}
	for name, change := range map[string]func(*syncer, *uint64, *schedule){
		"nothing": func(*syncer, *uint64, *schedule) {},
		"queued":  func(s *syncer, _ *uint64, _ *schedule) { s.queued[g] = true }, "busy": func(s *syncer, _ *uint64,
			_ *schedule) {
			s.busy[g] = true
		},
		"flight": func(_ *syncer, f *uint64, _ *schedule) { *f = 1 }, "full sync": func(s *syncer, _ *uint64,
			_ *schedule) {
			s.wantFull = true
		},
		"reading": func(s *syncer, _ *uint64, _ *schedule) { s.reading = true },
		"planned": func(_ *syncer, _ *uint64, t *schedule) { t.set(timerKey{kind: timerFullSync}, time.Hour) },
	} {
		w := start(t, testConfig())
		s, flight := newSyncer(), uint64(0)
		s.wantFull = false
		w.local.timers.clear(timerKey{kind: timerFullSync})
		require.Equal(t, tick.Never, w.local.timers.at(timerKey{kind: timerFullSync}))
		change(&s, &flight, w.local.timers)
		require.Equal(t, name != "nothing", s.pending(g, flight, w.local.timers), name)
	}
}

// A service goes when one of its checks was critical for too long without a break, at the next look.
func TestCriticalServicesAreReaped(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	every := w.local.cfg.ReapInterval
	after := max(time.Hour, w.local.cfg.DeregisterMin)
	require.NoError(t, w.local.AddService(0, webService(CheckDefinition{TCP: "x:1", Interval: time.Second,
		DeregisterCriticalServiceAfter: after})))
	w.advance(after - every)
	require.NoError(t, w.local.UpdateCheck(w.now, "service:web", "passing", ""))
	require.NoError(t, w.local.UpdateCheck(w.now, "service:web", "critical", ""))
	w.advance(after)
	require.Len(t, w.local.Services(), 1)
	w.advance(2 * every)
	require.Empty(t, w.local.Services())
}
