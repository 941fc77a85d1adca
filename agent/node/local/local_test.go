package local

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
	"concord/internal/tick"
)

func webService(checks ...CheckDefinition) ServiceDefinition {
	return ServiceDefinition{Name: "web", Port: 80, Checks: checks}
}

func (w *world) status(id string) string {
	c, ok := w.local.Check(id)
	require.True(w.t, ok, "check %q", id)
	return c.Check.Status + ": " + c.Check.Output
}

func TestRegistersAtOnce(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.Equal(t, "10.0.0.1", w.oracle.node.Address)
	require.NoError(t, w.local.AddService(0, webService(CheckDefinition{TTL: time.Second}, CheckDefinition{ID: "x",
		TTL: time.Second, Name: "n", Status: "passing"})))
	out := w.local.Output()
	require.Len(t, out.Requests, 1, "the service and its checks are one write")
	reg := out.Requests[0].Command.(*catalog.Register)
	require.Equal(t, testConfig().NodeID, reg.ID)
	require.False(t, reg.SkipNodeUpdate, "the catalog would not look whose name it is")
	require.Equal(t, "web", reg.Service.ID)
	require.Len(t, reg.Checks, 2)
	require.Equal(t, "service:web:1", reg.Checks[0].CheckID)
	require.Equal(t, "Service 'web' check", reg.Checks[0].Name)
	require.Equal(t, "critical", reg.Checks[0].Status)
	require.Equal(t, "passing", reg.Checks[1].Status)
	require.Equal(t, "web", reg.Checks[1].ServiceName)

	require.NoError(t, w.local.AddService(0, webService()))
	require.Len(t, w.local.Checks(), 2, "checks stay")
	require.NoError(t, w.local.AddServiceReplacingChecks(0, webService(CheckDefinition{TTL: time.Second})))
	require.Len(t, w.local.Checks(), 1)
}

// Everyone can read the catalog, so the definition of a check stays with the agent.
func TestSecretsStayHere(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "h", HTTP: "http://u:hunter2@x/", Interval: time.Second,
		Header: map[string][]string{"Authorization": {"hunter2"}}, Body: "hunter2"}))
	w.serve()
	require.Contains(t, w.oracle.checks, "h")
	require.NotContains(t, fmt.Sprintf("%+v", *w.oracle.checks["h"]), "hunter2")
}

func TestTTL(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "t", TTL: 10 * time.Second, OutputMaxSize: 40}))
	require.Equal(t, 10*time.Second, w.local.NextDeadline())
	w.advance(5 * time.Second)
	require.NoError(t, w.local.SetTTL(w.now, "t", "passing", "fine"))
	w.serve()
	require.Equal(t, &CheckState{Status: "passing", Output: "fine", Remaining: 10 * time.Second},
		w.disk[persistKey{PersistCheckState, "t"}].State)
	w.advance(9 * time.Second)
	require.Equal(t, "passing: fine", w.status("t"))
	w.advance(time.Second)
	require.Equal(t, "critical: TTL expired (last output before timeout follows): fine", w.status("t"),
		"OutputMaxSize is about what the service says")
	require.Equal(t, "critical", w.oracle.checks["t"].Status)
	require.NotContains(t, w.disk, persistKey{PersistCheckState, "t"})
	require.NoError(t, w.local.SetTTL(w.now, "t", "warning", fmt.Sprintf("%050d", 1)))
	require.Equal(t, "warning: 0000000000000000000000000000000000000000 ... (captured 40 of 50 bytes)", w.status("t"))

	require.ErrorContains(t, w.local.SetTTL(w.now, "none", "passing", ""), `Unknown check ID "none"`)
	require.ErrorContains(t, w.local.SetTTL(w.now, "t", "fine", ""), "Invalid check status: 'fine'")
	require.NoError(t, w.local.AddCheck(w.now, CheckDefinition{Name: "h", HTTP: "http://x", Interval: time.Second}))
	require.ErrorContains(t, w.local.SetTTL(w.now, "h", "passing", ""), `CheckID "h" does not have associated TTL`)
}

func TestOutputIsDeferred(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "h", TCP: "x:1", Interval: time.Second}))
	w.serve()
	require.NoError(t, w.local.UpdateCheck(0, "h", "passing", "a"))
	w.serve()
	writes := w.oracle.writes
	for i := range 100 {
		require.NoError(t, w.local.UpdateCheck(w.now, "h", "passing", fmt.Sprint(i)))
		w.advance(time.Second)
	}
	require.Equal(t, writes, w.oracle.writes)
	require.Equal(t, "a", w.oracle.checks["h"].Output, "not even a full sync writes it")
	w.advance(8 * time.Minute)
	require.Equal(t, writes+1, w.oracle.writes)
	require.Equal(t, "99", w.oracle.checks["h"].Output)
	require.NoError(t, w.local.UpdateCheck(w.now, "h", "passing", "late"))
	require.NoError(t, w.local.UpdateCheck(w.now, "h", "critical", "down"))
	w.serve()
	require.Equal(t, "down", w.oracle.checks["h"].Output, "a new status is written at once")
	require.Equal(t, tick.Never, w.local.timers.at(timerKey{timerOutput, group{groupCheck, "h"}}))
}

// OutputMaxSize bounds the service's output, not the check's text before it.
func TestPreambleIsKept(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "h", HTTP: "http://x", Interval: time.Second,
		OutputMaxSize: 3}))
	require.NoError(t, w.local.UpdateCheck(0, "h", "passing", "HTTP GET http://x: 200 OK Output: abc"))
	require.Equal(t, "passing: HTTP GET http://x: 200 OK Output: abc", w.status("h"))
	require.NoError(t, w.local.UpdateCheck(0, "h", "passing", strings.Repeat("x", 5000)))
	require.Len(t, w.status("h"), len("passing: ")+maxPreamble+3)
}

func TestThresholds(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{
		Name: "h", HTTP: "http://x", Interval: time.Second,
		SuccessBeforePassing: 3, FailuresBeforeWarning: 2, FailuresBeforeCritical: 3,
	}))
	for i, step := range []struct{ result, want string }{
		{"passing", "passing"}, // the first counts at once
		{"critical", "passing"}, {"critical", "warning"}, {"critical", "critical"}, {"critical", "critical"},
		{"passing", "critical"}, {"passing", "critical"}, {"critical", "critical"},
		{"passing", "critical"}, {"passing", "critical"}, {"passing", "passing"},
	} {
		require.NoError(t, w.local.UpdateCheck(0, "h", step.result, ""))
		require.Equal(t, step.want+": ", w.status("h"), "step %d", i)
	}
}

func TestAlias(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	w.oracle.other = map[string]*catalog.HealthCheck{"x": {CheckID: "x", Name: "disk", Status: "critical", Output: "full"}}
	l := w.local
	require.NoError(t, l.AddCheck(0, CheckDefinition{Name: "a", AliasService: "web"}))
	require.NoError(t, l.AddCheck(0, CheckDefinition{Name: "far", AliasNode: "other", AliasService: "far"}))
	require.NoError(t, l.AddCheck(0, CheckDefinition{Name: "nowhere", AliasNode: "other", AliasService: "none"}))
	require.Equal(t, "critical: Service web could not be found on node n1", w.status("a"))
	require.NoError(t, l.AddService(0, webService()))
	require.Equal(t, "passing: No checks found.", w.status("a"))
	require.NoError(t, l.AddCheck(0, CheckDefinition{ID: "w", Name: "alive", ServiceID: "web", TCP: "x:1",
		Interval: time.Second, Status: "passing"}))
	require.Equal(t, "passing: All checks passing.", w.status("a"))
	require.NoError(t, l.AddCheck(0, CheckDefinition{Name: "b", ServiceID: "web", AliasService: "web", Status: "passing"}))
	require.NoError(t, l.AddCheck(0, CheckDefinition{Name: "b2", ServiceID: "web", AliasService: "web",
		Status: "passing"}))
	require.NoError(t, l.UpdateCheck(0, "w", "critical", "down"))
	require.Equal(t, `critical: Aliased check "alive" failing: down`, w.status("b"))
	require.NoError(t, l.UpdateCheck(0, "w", "passing", "up"))
	require.Equal(t, "passing: All checks passing.", w.status("b"), "it follows neither itself nor its like")
	require.NoError(t, l.Maintenance(0, "", true, "upgrade", nil))
	require.Contains(t, w.status("a"), `Aliased check "Node Maintenance Mode" failing`)

	w.serve()
	w.advance(20 * time.Second)
	require.Equal(t, `critical: Aliased check "disk" failing: full`, w.status("far"))
	require.Equal(t, "critical: Service none could not be found on node other", w.status("nowhere"))
	w.oracle.other["x"].Status = "passing"
	w.advance(20 * time.Second)
	require.Equal(t, "passing: All checks passing.", w.status("far"))
	require.NoError(t, l.RemoveCheck(w.now, "far"))
	w.serve()
	w.requireInSync()
}

func TestMaintenance(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	l := w.local
	require.ErrorContains(t, l.Maintenance(0, "web", true, "", nil), `Unknown service ID "web"`)
	require.NoError(t, l.AddService(0, webService()))
	for range 2 {
		require.NoError(t, l.Maintenance(0, "web", true, "", nil))
	}
	c, _ := l.Check("_service_maintenance:web")
	require.Equal(t, "Service Maintenance Mode", c.Check.Name)
	require.Contains(t, c.Check.Notes, "no reason was provided")
	require.Equal(t, KindMaintenance, c.Check.Type)
	require.NoError(t, l.AddServiceReplacingChecks(0, webService()))
	require.Len(t, l.Checks(), 1, "maintenance outlives a registration")
	w.drain()
	require.Contains(t, w.disk, persistKey{PersistCheck, "_service_maintenance:web"})
	require.NoError(t, l.Maintenance(0, "web", false, "", nil))
	require.Empty(t, l.Checks())
	require.ErrorContains(t, l.AddCheck(0, CheckDefinition{ID: NodeMaintenance, Name: "x", TTL: 1}), "reserved")
}

func TestReap(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	check := CheckDefinition{ID: "c", TTL: 10 * time.Second, DeregisterCriticalServiceAfter: time.Second}
	require.NoError(t, w.local.AddService(0, webService(check)))
	w.serve()
	require.Equal(t, tick.Never, w.local.timers.at(timerKey{kind: timerReap}),
		"nothing is looked for while nothing is critical")
	w.advance(60 * time.Second)
	_, ok := w.local.Service("web")
	require.True(t, ok, "a minute is the minimum")
	w.advance(45 * time.Second)
	require.Empty(t, w.local.Services())
	require.Empty(t, w.oracle.services)
	require.Empty(t, w.oracle.checks)
	require.NotContains(t, w.disk, persistKey{PersistService, "web"})
}

func TestRestore(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testConfig(), 1)
	l := w.local
	require.NoError(t, l.LoadConfigServices(0, []ServiceDefinition{{Name: "db"}}, []CheckDefinition{{Name: "late",
		ServiceID: "web", TTL: time.Minute}}))
	l.Restore(0, Persisted{
		Services: []ServiceDefinition{webService(CheckDefinition{ID: "c", TTL: time.Minute}), {ID: "db", Name: "old"}},
		Checks: []CheckDefinition{{ID: "lost", Name: "lost", ServiceID: "gone", TTL: 1}, {ID: NodeMaintenance, Name: "m",
			Status: "critical"}},
		States: map[string]CheckState{
			"c": {Status: "passing", Output: "ok", Remaining: 20 * time.Second}, "gone": {Status: "passing", Remaining: 1},
		},
	})
	w.drain()
	require.Equal(t, "passing: ok", w.status("c"))
	require.Equal(t, "critical: ", w.status("late"))
	db, _ := l.Service("db")
	require.Equal(t, "db", db.Service.Service, "the configuration is preferred")
	require.Empty(t, w.disk)
	var removed []string
	for _, op := range w.persist {
		removed = append(removed, op.ID)
	}
	require.Subset(t, removed, []string{"db", "gone"})
	require.Contains(t, removed, "lost", "its service is gone")
	require.Len(t, l.Services(), 2)
	w.now = 20 * time.Second
	l.Tick(w.now)
	require.Contains(t, w.status("c"), "critical: TTL expired")
	w.serve()
	w.requireInSync()
}

// TestOldRegistrationsStay: rules are for new registrations. An update must not remove running services.
func TestOldRegistrationsStay(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testConfig(), 1)
	old := []ServiceDefinition{
		{ID: "a", Name: "a", Meta: map[string]string{"prometheus.io/port": "80"}},
		{ID: "b", Name: "b", Meta: map[string]string{"long": strings.Repeat("x", 600)}},
		{ID: "c", Name: "c", Kind: "connect-proxy", Port: 70000, Weights: &catalog.Weights{}},
		{ID: "d", Name: "d", Checks: []CheckDefinition{{ID: "d", OutputMaxSize: -5000, TTL: 1, HTTP: "http://x"}}},
	}
	w.local.Restore(0, Persisted{Services: old, Checks: []CheckDefinition{{ID: "nameless"}}})
	require.Len(t, w.local.Services(), len(old))
	require.Len(t, w.local.Checks(), 2)
	w.drain()
	require.Empty(t, w.persist, "the files stay as they are")
	require.Empty(t, w.logs)
	w.serve()
	w.requireInSync()
	require.NoError(t, w.local.UpdateCheck(0, "d", "passing", "fine"))
	require.ErrorContains(t, w.local.AddService(0, old[0]), "Invalid Service Meta")
}

// TestLostStates: a check with an unknown state must not count as healthy only because it once began as passing.
func TestLostStates(t *testing.T) {
	t.Parallel()
	check := func(id string) CheckDefinition {
		return CheckDefinition{ID: id, Name: id, TTL: time.Minute, Status: "passing"}
	}
	for _, lost := range []bool{false, true} {
		w := newWorld(t, testConfig(), 1)
		require.NoError(t, w.local.LoadConfigServices(0, nil, []CheckDefinition{check("configured"), check("known")}))
		w.local.Restore(0, Persisted{
			Services: []ServiceDefinition{{ID: "web", Name: "web", Checks: []CheckDefinition{check("bundled")}}},
			Checks:   []CheckDefinition{check("alone")}, StatesLost: lost,
			States: map[string]CheckState{"known": {Status: "warning", Remaining: time.Second}},
		})
		require.Equal(t, "critical: ", w.status("bundled"))
		require.Equal(t, "critical: ", w.status("alone"))
		require.Equal(t, "warning: ", w.status("known"))
		require.Equal(t, map[bool]string{false: "passing: ", true: "critical: "}[lost], w.status("configured"))
	}
}

// TestTakeBack: a registration that could not be saved has no effect, and the one on the disk counts.
func TestTakeBack(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	l := w.local
	check := CheckDefinition{ID: "alone", Name: "alone", ServiceID: "web", TTL: time.Minute}
	require.NoError(t, l.AddService(0, webService(CheckDefinition{ID: "c", TTL: time.Minute})))
	require.Equal(t, []Record{{PersistService, "web"}}, l.Unsaved())
	w.serve()
	kept := w.disk[persistKey{PersistService, "web"}]
	require.NoError(t, l.AddService(0, ServiceDefinition{ID: "web", Name: "other", Port: 1}))
	require.NoError(t, l.AddCheck(0, check))
	w.serve()
	tried := w.disk[persistKey{PersistService, "web"}]
	triedCheck := w.disk[persistKey{PersistCheck, "alone"}]
	w.persist = nil
	l.TakeBack(0, kept, PersistOp{})
	require.Len(t, l.Services(), 1, "there was another registration since")
	l.TakeBack(0, triedCheck, PersistOp{})
	l.TakeBack(0, tried, kept)
	w.serve()
	require.Equal(t, []PersistOp{{Kind: PersistCheckState, ID: "alone"}}, w.persist, "the disk has the rest so")
	s, _ := l.Service("web")
	require.Equal(t, "web", s.Service.Service)
	require.Len(t, l.Checks(), 1)
	l.TakeBack(0, kept, PersistOp{})
	w.serve()
	require.Empty(t, l.Services())
	w.requireInSync()
}

// A check that never passes says why, at once: in the log and in the catalog.
func TestFirstFailure(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddService(0, webService(CheckDefinition{ID: "c", TCP: "x:1", Interval: time.Second})))
	w.serve()
	for _, output := range []string{"refused\n\n by x", "refused again"} {
		require.NoError(t, w.local.UpdateCheck(0, "c", "critical", output))
		w.serve()
	}
	require.Equal(t, "refused\n\n by x", w.oracle.checks["c"].Output)
	require.Contains(t, w.logs, Log{LevelWarn, "Check is now critical",
		[]any{"check", "c", "old_status", "none", "new_status", "critical", "service", "web", "output", "refused by x"}})
	require.Contains(t, w.logs, Log{LevelDebug, "Check is still critical",
		[]any{"check", "c", "service", "web", "output", "refused again"}})
}

// An alias has no runs, so the log has a line for each change of it, and none when other checks change.
func TestAliasIsLoggedOnce(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "a", AliasService: "none"}))
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "far", AliasNode: "other", AliasService: "none"}))
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{Name: "h", TCP: "x:1", Interval: time.Second}))
	logged := func(id string) (n int) {
		for _, line := range w.logs {
			if line.Message == "Check is now critical" && line.Args[1] == id {
				n++
			}
		}
		return n
	}
	for i := range 6 {
		require.NoError(t, w.local.UpdateCheck(w.now, "h", []string{"passing", "critical"}[i%2], fmt.Sprint(i)))
		w.advance(time.Minute)
	}
	require.Equal(t, []int{1, 1, 3}, []int{logged("a"), logged("far"), logged("h")})
	require.NoError(t, w.local.AddService(w.now, ServiceDefinition{Name: "none"}))
	require.NoError(t, w.local.RemoveService(w.now, "none"))
	w.serve()
	require.Equal(t, 1, logged("a"), "the check h fails it, and then the service is gone again: it stays critical")
}

// Consul's files may have checks of a node without a name. Its catalog has them with an empty one.
func TestCheckWithoutName(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.LoadConfigServices(0, []ServiceDefinition{{Name: "web"}}, []CheckDefinition{
		{ID: "web-alias", AliasService: "web"}, {ID: "ssh", TCP: "x:1", Interval: time.Second}}))
	w.serve()
	w.requireInSync()
	for _, id := range []string{"web-alias", "ssh"} {
		require.Contains(t, w.oracle.checks, id)
		require.Empty(t, w.oracle.checks[id].Name)
	}
	require.ErrorContains(t, w.local.LoadConfigServices(0, nil, []CheckDefinition{{TTL: 1}}), "CheckID missing")
	require.ErrorContains(t, w.local.AddCheck(0, CheckDefinition{ID: "c", TTL: 1}), "Missing check name")
}

func TestReload(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	l := w.local
	web := webService(CheckDefinition{ID: "c", TTL: time.Minute})
	require.NoError(t, l.AddService(0, ServiceDefinition{Name: "api"}))
	require.NoError(t, l.LoadConfigServices(0, []ServiceDefinition{web, {Name: "db"}}, nil))
	require.NoError(t, l.SetTTL(0, "c", "passing", "ok"))
	w.serve()
	writes := w.oracle.writes
	require.NoError(t, l.LoadConfigServices(0, []ServiceDefinition{web, {Name: "db"}}, nil))
	w.serve()
	require.Equal(t, writes, w.oracle.writes, "nothing changed")
	require.Equal(t, "passing: ok", w.status("c"))
	err := l.LoadConfigServices(0, []ServiceDefinition{{Name: "x"}, {ID: "y"}}, []CheckDefinition{{Name: "z"}})
	for _, text := range []string{"Missing service name", "TTL must be > 0"} {
		require.ErrorContains(t, err, text)
	}
	require.Len(t, l.Services(), 3, "after an error all is as it was")
	require.NoError(t, l.LoadConfigServices(0, []ServiceDefinition{webService()}, nil))
	w.serve()
	require.Len(t, l.Services(), 2)
	require.Empty(t, l.Checks())
	w.requireInSync()

	// The last definition with an ID counts.
	ttl := func(id string, d time.Duration) CheckDefinition { return CheckDefinition{ID: id, Name: id, TTL: d} }
	require.NoError(t, l.LoadConfigServices(0, []ServiceDefinition{{Name: "Web", Port: 1},
		webService(ttl("c", 1), ttl("C", 2))}, []CheckDefinition{ttl("d", 3), ttl("d", 4)}))
	w.serve()
	require.Equal(t, 80, l.service("web").record.Port)
	require.Len(t, l.Checks(), 2)
	require.EqualValues(t, []time.Duration{2, 4}, []time.Duration{l.check("c").def.TTL, l.check("d").def.TTL})
	w.requireInSync()
}

// Other clients change the agent's records in the catalog. The agent repairs them within seconds, not only with the
// next full sync.
func TestForeignChangesAreWatched(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testConfig(), 1)
	w.oracle.index = 7
	w.local.Tick(0)
	w.serve()
	require.NoError(t, w.local.AddService(0, webService()))
	w.serve()
	end := func(r Reply) {
		require.Len(t, w.watches, 1)
		op := w.watches[0]
		w.watches = nil
		require.Equal(t, w.oracle.index, op.After)
		w.local.Replied(w.now, op.ID, r)
		w.drain()
	}
	index := func(i uint64) Reply { return Reply{Answers: []catalog.Answer{{Index: i}}} }

	idle := w.local.NextDeadline()
	end(index(7))
	require.Equal(t, idle, w.local.NextDeadline(), "nothing changed, and the watch goes on")
	w.oracle.services["web"].Port = 9
	end(index(8))
	w.oracle.index = 8
	w.advance(watchSpacing + time.Second)
	require.Equal(t, 80, w.oracle.services["web"].Port)
	end(Reply{Err: errLost})
	require.Empty(t, w.watches)
	w.advance(2 * time.Minute)
	require.Len(t, w.watches, 1, "the next full sync begins another")
}

// The catalog has a living node with this agent's name and another ID. Meanwhile the agent changes nothing there, and
// says so once a minute. When the name is free, all records under it become the agent's own.
func TestNameOfAnother(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testConfig(), 1)
	other := strings.Replace(testConfig().NodeID, "1", "f", 1)
	theirs := func(name string) *catalog.Register {
		return &catalog.Register{ID: other, Node: "n1", Address: "10.0.0.9",
			Service: &catalog.NodeService{ID: name, Service: name, Tags: []string{"theirs"}},
			Checks: []*catalog.HealthCheck{{CheckID: "of-" + name, ServiceID: name, Status: "passing"}, {CheckID: "c",
				Status: "passing"}}}
	}
	w.oracle.apply(theirs("redis"))
	w.oracle.apply(theirs("web"))
	w.oracle.reserved = true
	untouched := func() {
		t.Helper()
		require.Equal(t, other, w.oracle.node.ID)
		require.Len(t, w.oracle.services, 2)
		require.Len(t, w.oracle.checks, 3)
		require.Equal(t, []string{"theirs"}, w.oracle.services["web"].Tags)
		require.Equal(t, "passing", w.oracle.checks["c"].Status)
		if s, ok := w.local.Service("web"); ok {
			require.Equal(t, []string{"mine"}, s.Service.Tags)
		}
	}
	w.local.Tick(0)
	w.serve()
	web := ServiceDefinition{Name: "web", Tags: []string{"mine"}, EnableTagOverride: true}
	require.NoError(t, w.local.AddService(0, web))
	require.NoError(t, w.local.AddCheck(0, CheckDefinition{ID: "c", Name: "c", TTL: time.Second}))
	require.NoError(t, w.local.AddService(0, ServiceDefinition{Name: "db"}))
	require.NoError(t, w.local.RemoveService(0, "db"))
	for range 10 {
		w.advance(30 * time.Second)
		untouched()
	}
	told := 0
	for _, l := range w.logs {
		if strings.Contains(l.Message, "failed to sync remote state") {
			told++
			require.Contains(t, l.Args, "10.0.0.1")
			require.Contains(t, fmt.Sprint(l.Args...), "reserved by node "+other+" with name n1 (10.0.0.9)")
		}
	}
	require.InDelta(t, 5, told, 1, "%v", w.logs)

	w.oracle.reserved = false
	w.advance(w.local.cfg.RetryIntervalMax)
	w.requireInSync()

	// It loses the name again, between two full syncs.
	w.oracle = newOracle()
	w.oracle.apply(theirs("redis"))
	w.oracle.apply(theirs("web"))
	w.oracle.reserved = true
	require.NoError(t, w.local.SetTTL(w.now, "c", "warning", ""))
	require.NoError(t, w.local.RemoveService(w.now, "web"))
	w.serve()
	untouched()
}

func TestNamesThatDNSCannotHave(t *testing.T) {
	t.Parallel()
	for want, def := range map[string]ServiceDefinition{
		`Service name will not be discoverable via DNS due to invalid characters`: {Name: "my web"},
		`Service name will not be discoverable via DNS due to it being too long`:  {Name: strings.Repeat("x", 64)},
		`Service tag will not be discoverable via DNS due to invalid characters`: {Name: "web", Tags: []string{"a", "b_c",
			"d e"}},
		``: {Name: "web", Tags: []string{"v1"}},
	} {
		l := New(testConfig(), prng.New(1), 0)
		require.NoError(t, l.AddService(0, def))
		logs := l.Output().Logs
		if want == "" {
			require.Empty(t, logs)
			continue
		}
		require.Len(t, logs, 1)
		require.Contains(t, logs[0].Message, want)
	}
}

// A client that registers a service can write neither its own lines into the log, nor long ones.
func TestLogLinesAreBounded(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	for _, id := range []string{"a\n2026-01-01 [ERROR] server: all is lost", strings.Repeat("x", 1<<20)} {
		require.NoError(t, w.local.AddService(0, ServiceDefinition{ID: id, Name: "web"}))
	}
	w.serve()
	require.NotEmpty(t, w.logs)
	for _, l := range w.logs {
		require.NotContains(t, fmt.Sprint(l.Args...), "\n")
		require.LessOrEqual(t, len(fmt.Sprint(l.Args...)), 2*maxLogged)
	}
}

func TestTagOverride(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	def := ServiceDefinition{Name: "web", Tags: []string{"mine"}, EnableTagOverride: true}
	require.NoError(t, w.local.AddService(0, def))
	w.serve()
	// Another client registers the service with other tags and nothing else.
	w.oracle.services["web"] = &catalog.NodeService{ID: "web", Service: "web", Tags: []string{"theirs"}}
	w.advance(2 * time.Minute)
	require.Equal(t, []string{"theirs"}, w.oracle.services["web"].Tags)
	s, _ := w.local.Service("web")
	require.Equal(t, []string{"theirs"}, s.Service.Tags)
	require.NoError(t, w.local.AddService(w.now, def))
	w.serve()
	require.Equal(t, []string{"theirs"}, w.oracle.services["web"].Tags,
		"the same registration again does not take them back")
}

// A server leaves the "consul" service to the leader, and no agent touches serfHealth.
func TestLeavesTheLeadersRecords(t *testing.T) {
	t.Parallel()
	for _, server := range []bool{true, false} {
		cfg := testConfig()
		cfg.Server = server
		w := newWorld(t, cfg, 1)
		w.oracle.apply(&catalog.Register{Node: "n1", Service: &catalog.NodeService{ID: "consul", Service: "consul"},
			Checks: []*catalog.HealthCheck{{CheckID: catalog.SerfCheckID, Status: "passing"}}})
		w.local.Tick(0)
		w.serve()
		require.Contains(t, w.oracle.checks, "serfhealth")
		if server {
			require.Contains(t, w.oracle.services, "consul")
			require.ErrorContains(t, w.local.AddService(0, ServiceDefinition{Name: "consul"}), "reserved")
		} else {
			require.NotContains(t, w.oracle.services, "consul")
		}
	}
}

func TestRefusedAndFailed(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	l := w.local
	require.NoError(t, l.AddService(0, webService(CheckDefinition{ID: "c", TTL: time.Minute})))
	w.serve()
	delete(w.oracle.services, "web") // so that the check alone will be refused
	require.NoError(t, l.SetTTL(0, "c", "passing", ""))
	w.serve()
	require.NotContains(t, w.oracle.services, "web")
	w.advance(testConfig().RetryInterval)
	require.Contains(t, w.oracle.services, "web", "the next try carries all of it")
	require.Equal(t, "passing", w.oracle.checks["c"].Status)

	require.NoError(t, l.RemoveService(w.now, "web"))
	w.drain()
	last := time.Duration(0)
	for n := range 12 {
		for len(w.ops) > 0 {
			w.reply(0, dropped)
		}
		wait := w.local.NextDeadline() - w.now
		require.LessOrEqual(t, wait, w.local.cfg.RetryIntervalMax)
		if n > 6 {
			require.GreaterOrEqual(t, wait, last/4)
		}
		last = wait
		w.now += wait
		l.Tick(w.now)
		w.drain()
	}
	require.Greater(t, last, 5*time.Second, "it backs off")
	for len(w.ops) > 0 {
		w.reply(0, dropped)
	}
	l.ServerUp(w.now)
	w.advance(serverUpPerNode)
	require.Empty(t, w.oracle.services, "a server that came up is used at once")
	l.Replied(w.now, 999, Reply{}) // unknown: ignored
}

func TestScale(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]time.Duration{1: 1, 128: 1, 129: 2, 256: 2, 257: 3, 512: 3, 513: 4, 8192: 7, 10000: 8} {
		l := New(testConfig(), prng.New(1), 0)
		l.SetClusterSize(n)
		require.Equal(t, want, l.sync.scale(), "%d nodes", n)
	}
}

// The more agents there are, the longer is the time over which they return after one event.
func TestALargeClusterSpreadsItsSyncs(t *testing.T) {
	t.Parallel()
	for n, scale := range map[int]time.Duration{200: 2, 10000: 8} {
		var afterServerUp, afterFailure time.Duration
		cfg := testConfig()
		for seed := range uint64(200) {
			l := New(cfg, prng.New(seed), 0)
			l.SetClusterSize(n)
			l.Tick(0)
			l.Replied(0, l.Output().Requests[0].ID, Reply{Err: errAnswer})
			retry := timerKey{kind: timerRetry}
			afterFailure = max(afterFailure, l.timers.at(retry))
			l.timers.set(retry, time.Hour)
			l.ServerUp(0)
			afterServerUp, cfg = max(afterServerUp, l.timers.at(retry)), l.cfg
		}
		require.InEpsilon(t, scale*serverUpStagger, afterServerUp, 0.1, "%d nodes", n)
		require.InEpsilon(t, (1+scale)*cfg.RetryInterval/2, afterFailure, 0.1, "%d nodes", n)
	}
}

func TestPause(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	w.local.Pause()
	w.local.Pause()
	require.NoError(t, w.local.AddService(0, webService()))
	w.local.Resume(0)
	require.Empty(t, w.local.Output().Requests)
	w.local.Resume(0)
	require.Len(t, w.local.Output().Requests, 1)
}

func TestValidation(t *testing.T) {
	t.Parallel()
	http := CheckDefinition{Name: "c", HTTP: "http://x", Interval: time.Second}
	with := func(f func(*CheckDefinition)) CheckDefinition { d := http; f(&d); return d }
	for want, def := range map[string]CheckDefinition{
		"Missing check name":                           {TTL: 1},
		"Bad check status":                             {Name: "c", TTL: 1, Status: "ok"},
		"Interval and TTL cannot both be specified":    with(func(d *CheckDefinition) { d.TTL = 1 }),
		"A check must have one type, not http and tcp": with(func(d *CheckDefinition) { d.TCP = "x:1" }),
		"Interval must be > 0 for Script, HTTP":        with(func(d *CheckDefinition) { d.Interval = 0 }),
		"TTL must be not be set for Alias checks":      {Name: "c", AliasNode: "x", TTL: 1},
		"TTL must be > 0 for TTL checks":               {Name: "c"},
		"MaxOutputMaxSize must be positive":            with(func(d *CheckDefinition) { d.OutputMaxSize = -1 }),
		"FailuresBeforeWarning can't be higher":        with(func(d *CheckDefinition) { d.FailuresBeforeWarning = 1 }),
		`CheckID "serfHealth" is reserved`:             {Name: "serfHealth", TTL: 1},
	} {
		l := New(testConfig(), prng.New(1), 0)
		err := l.AddCheck(0, def)
		require.ErrorContains(t, err, want)
		var invalid *InvalidError
		require.ErrorAs(t, err, &invalid)
		require.Empty(t, l.Checks())
	}
	for want, def := range map[string]ServiceDefinition{
		"Port or SocketPath must be set":    {Name: "x", Kind: "connect-proxy"},
		"zone cannot be set without region": {Name: "x", Locality: &catalog.Locality{Zone: "a"}},
		"Missing service name":              {ID: "x"},
		"Couldn't load metadata pair ('a:b', 'x'): Key contains invalid characters": {Name: "x",
			Meta: map[string]string{"a:b": "x"}},
		"Value is too long (limit: 512 characters)": {Name: "x",
			Meta: map[string]string{"a": strings.Repeat("x", 600)}},
		"Status for checks must": webService(CheckDefinition{TTL: 1,
			Status: "fine"}),
		"Invalid service port -2":        {Name: "x", Port: -2},
		"Invalid service port 65536":     {Name: "x", Port: 65536},
		"Invalid service address":        {Name: "x", Address: "0.0.0.0"},
		"Passing must be greater than 0": {Name: "x", Weights: &catalog.Weights{}},
		"Warning must be greater or": {Name: "x",
			Weights: &catalog.Weights{Passing: 1, Warning: -1}},
		"must be between 0 and 65535": {Name: "x",
			Weights: &catalog.Weights{Passing: 70000}},
		"Invalid check: TTL must be > 0":  webService(CheckDefinition{}),
		`CheckID "serfHealth" is reserve`: webService(CheckDefinition{ID: "serfHealth", TTL: 1}),
	} {
		l := New(testConfig(), prng.New(1), 0)
		require.ErrorContains(t, l.AddService(0, def), want)
		require.Empty(t, l.Services())
	}
	l := New(testConfig(), prng.New(1), 0)
	var missing *NotFoundError
	require.ErrorAs(t, l.AddCheck(0, CheckDefinition{Name: "c", TTL: 1, ServiceID: "none"}), &missing)
	require.ErrorAs(t, l.RemoveService(0, "x"), &missing)
	require.ErrorAs(t, l.RemoveCheck(0, "x"), &missing)
	require.ErrorAs(t, l.UpdateCheck(0, "x", "passing", ""), &missing)
}

func TestConfig(t *testing.T) {
	t.Parallel()
	require.NoError(t, testConfig().Validate())
	err := Config{RetryInterval: 2, RetryIntervalMax: 1}.Validate()
	for _, text := range []string{"Node is missing", "SyncInterval", "RetryIntervalMax", "MaxInFlight"} {
		require.ErrorContains(t, err, text)
	}
}

// An agent on which nothing happens only wakes up for full syncs.
func TestIdle(t *testing.T) {
	t.Parallel()
	w := start(t, testConfig())
	require.NoError(t, w.local.AddService(0, webService(CheckDefinition{TCP: "x:1", Interval: time.Second})))
	w.serve()
	wakes, writes := 0, w.oracle.writes
	for w.local.NextDeadline() < time.Hour {
		w.advance(w.local.NextDeadline() - w.now)
		wakes++
	}
	require.InDelta(t, 40, wakes, 10)
	require.Equal(t, writes, w.oracle.writes)
}
