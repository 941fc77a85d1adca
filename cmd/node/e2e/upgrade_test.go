//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
	"concord/internal/tier"
)

// roll restarts all agents with another program, the leader last. The first one is killed.
func roll(t *testing.T, c *testcluster.Cluster, program string) {
	t.Helper()
	leader, _ := c.Leader(c.Servers...)
	order := slices.DeleteFunc(c.All(), func(p *testcluster.Agent) bool { return p == leader })
	for i, p := range append(order, leader) {
		switch {
		case i == 0:
			p.Kill()
		case p == c.Client:
			p.Stop(syscall.SIGQUIT) // it does not leave, so its services keep their virtual IPs
		default:
			p.Stop(syscall.SIGINT)
		}
		p.Binary = program
		p.Start()
		p.WaitForLeader()
		testcluster.Eventually(t, "all servers are healthy after the restart of "+p.Name, func() string {
			status, _, out, err := p.Try("GET", "/v1/operator/autopilot/health", nil)
			var health struct {
				Healthy          bool
				FailureTolerance int
			}
			if err != nil || status != 200 || json.Unmarshal(out, &health) != nil || health.FailureTolerance != 1 {
				return fmt.Sprint(status, string(out), err)
			}
			return ""
		})
	}
}

// TestUpgrade replaces the agents of each release by those of today, uses every route, and goes back, while clients
// write and read. All that was stored is there all the time.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"released", "released-earlier"} {
		names, err := os.ReadFile("../../../.ci/" + file)
		require.NoError(t, err)
		for release := range strings.FieldsSeq(string(names)) {
			t.Run(release, func(t *testing.T) {
				t.Parallel()
				upgradeAndBack(t, released(t, release), testcluster.Program(t))
			})
		}
	}
}

func upgradeAndBack(t *testing.T, before, now string) {
	c := testcluster.StartClusterOf(t, before, guarded())
	// A cluster of concord.1 may write the format of concord.2, so it has no way back after every route.
	var routes *caller
	if !strings.Contains(string(c.Client.Must("GET", "/v1/agent/self", nil)), `+concord.1"`) {
		routes = newCaller(t, c.Client, c.Servers[0])
	}
	store(t, c.Client)
	was := settled(t, c.Client, c.All())
	moves(t, c.Client.Must("GET", "/v1/snapshot", nil), now, was)
	status, _, _, err := c.Client.Try("GET", "/v1/history", nil)
	require.NoError(t, err)
	hasHistory := status == 200 // It is on in the clusters that concord.3 or later founded.
	l := startTraffic(c.All(), 4)
	t.Cleanup(l.stop)

	roll(t, c, now)
	// None of these may write what would prevent the way back.
	if hasHistory {
		c.Client.Must("PUT", "/v1/kv/undone/a", "a")
		c.Client.Must("DELETE", "/v1/kv/undone/?recurse", nil)
		undoDeletion(t, c.Client, c.Client, "undone/")
	} else {
		refusesHistory(t, c.Client)
	}
	refuses(t, c.Client, "PUT", "/v1/config?token=anonymous", `{"Kind": "history"}`, 403, "operator:write")
	moves(t, c.Client.Must("GET", "/v1/snapshot", nil), before, was)
	awaitStored(t, was, c.All()...)
	if routes != nil {
		useEveryRoute(t, routes, l)
		routes.rejoin()
		was = settled(t, c.Client, c.All())
	}

	roll(t, c, before)
	awaitStored(t, was, c.All()...)
	l.stop()
	l.done.Wait()
	require.NoError(t, l.failed)
	require.NotEmpty(t, l.written)
	for _, p := range c.Servers {
		l.check(t, p)
	}
	t.Logf("each server has all %d acknowledged writes", len(l.written))
}

// useEveryRoute makes all calls but the one that ends the rollback. Those for other clusters are refused.
func useEveryRoute(t *testing.T, routes *caller, l *traffic) {
	t.Helper()
	defer routes.agent.HoldLoad()() // some calls undo the newest change
	calls, succeeded := withoutFinish(everyCall(t)), 0
	for _, call := range calls {
		restores := strings.HasPrefix(call.Request, "PUT /v1/snapshot")
		if restores { // it would undo the writes since its archive was saved
			l.pause.Lock()
		}
		got := routes.call(call)
		if restores {
			l.pause.Unlock()
		}
		require.NoError(t, got.err, got.request)
		if got.status == 200 {
			succeeded++
		}
	}
	t.Logf("%d of %d calls have succeeded", succeeded, len(calls))
	require.Greater(t, succeeded, len(calls)*2/3)
}

// TestUpgradeByReplacement replaces each server by an empty one of today. The data of these has never been that of the
// old release, but that can still take over.
func TestUpgradeByReplacement(t *testing.T) {
	t.Parallel()
	for _, release := range tier.Size([]string{concord2}, []string{concord2, concord3}) {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			c := testcluster.StartClusterOf(t, programOf(t, release), guarded())
			store(t, c.Client)
			for i := range c.Servers {
				awaitVoters(t, c)
				config := guarded()
				config["server"], config["autopilot"] = true, map[string]any{"server_stabilization_time": "2s"}
				p := testcluster.NewAgent(t, fmt.Sprint("new-", i+1), config)
				testcluster.AddConfig(p, nil, []string{c.Client.LANAddr()})
				p.Start()
				c.Servers = append(c.Servers, p)
				awaitVoters(t, c)
				c.Servers[0].Must("PUT", "/v1/agent/leave", nil)
				awaitExit(t, c.Servers[0])
				c.Servers = c.Servers[1:]
			}
			awaitVoters(t, c)
			awaitRollbackTo(t, c.Servers[0], release)
			restartAs(testcluster.Program(t), syscall.SIGKILL, c.Servers...) // the level is not only in memory
			awaitRollbackTo(t, c.Servers[0], release)
			_, _, _, err := c.Servers[0].Try("PUT", "/v1/config", `{"Kind": "history"}`) // refused, if it is too new
			require.NoError(t, err)
			was := settled(t, c.Servers[0], c.All())
			roll(t, c, programOf(t, release))
			awaitStored(t, was, c.All()...)
		})
	}
}

// refusesHistory checks that an upgraded cluster whose history is off refuses all that needs it.
func refusesHistory(t *testing.T, p *testcluster.Agent) {
	t.Helper()
	refuses(t, p, "GET", "/v1/history", nil, 410, "History is off")
	refuses(t, p, "PUT", "/v1/history/revert", `{"Prefix": "app", "At": 1}`, 410, "History is off")
	refuses(t, p, "DELETE", "/v1/history?prefix=app", nil, 410, "History is off")
}

// undoDeletion undoes the newest change below a prefix, which must be a recursive deletion through an agent.
func undoDeletion(t *testing.T, at, through *testcluster.Agent, prefix string) {
	t.Helper()
	var records []struct {
		Index     uint64
		Op, Agent string
	}
	require.NoError(t, json.Unmarshal(at.Must("GET", "/v1/history?kind=key&prefix="+prefix, nil), &records))
	require.NotEmpty(t, records)
	newest := records[len(records)-1]
	require.Equal(t, []string{"delete-tree", through.Name}, []string{newest.Op, newest.Agent})
	at.Must("PUT", "/v1/history/revert", fmt.Sprintf(`{"Prefix": %q, "Undo": %d}`, prefix, newest.Index))
}

func refuses(t *testing.T, p *testcluster.Agent, method, path string, body any, want int, why string) {
	t.Helper()
	status, _, out, err := p.Try(method, path, body)
	require.NoError(t, err)
	require.Equal(t, want, status, "%s %s: %s", method, path, out)
	require.Contains(t, string(out), why)
}

// TestHistoryAfterAnUpgrade enables the history once the upgrade is finished. A client agent of concord.2, the
// last release without it, keeps working, and the keys of that release can be brought back.
func TestHistoryAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	c := testcluster.StartClusterOf(t, released(t, withoutHistory), guarded())
	c.Client.Must("PUT", "/v1/kv/shop/a", "old")
	const enable = `{"Kind": "history"}`
	for i, p := range c.Servers {
		p.Stop(syscall.SIGINT)
		p.Binary = testcluster.Program(t)
		p.Start()
		p.WaitForLeader()
		if i == 0 {
			refuses(t, p, "GET", "/v1/history", nil, 410, "upgrade all servers first")
			refuses(t, p, "PUT", "/v1/config", enable, 400, "upgrade all servers first")
		}
	}
	server := c.Servers[0]
	awaitRollbackTo(t, server, concord2)
	refuses(t, server, "PUT", "/v1/config", enable, 400, "concord operator upgrade finish")
	finishUpgrade(t, server)
	server.Must("PUT", "/v1/config", enable)
	c.Client.Must("DELETE", "/v1/kv/shop/?recurse", nil)
	var records []struct{}
	require.NoError(t, json.Unmarshal(server.Must("GET", "/v1/history?kind=key", nil), &records))
	require.Len(t, records, 1)
	undoDeletion(t, server, c.Client, "shop/")
	require.Equal(t, "old", string(c.Client.Must("GET", "/v1/kv/shop/a?raw", nil)))
}

// TestUpgradeFromConcord4 follows the status through an upgrade, a rollback, and an upgrade that is finished.
func TestUpgradeFromConcord4(t *testing.T) {
	t.Parallel()
	c := testcluster.StartClusterOf(t, programOf(t, concord4), nil)
	first := c.Servers[0]
	upgrade := func(want string, agents ...*testcluster.Agent) {
		for _, p := range agents {
			restartAs(programOf(t, today), syscall.SIGINT, p)
		}
		awaitText(t, first, "/v1/operator/upgrade",
			`"Phase":"`+want+`","Format":"concord.4","Target":"concord.7","RollbackTo":"concord.4","FromLeader":true`)
	}
	awaitVoters(t, c)
	upgrade("upgrading", first)
	require.Regexp(t, `possible, to concord.4\nNext step: +upgrade \S+, \S+ to concord.7, and then run`,
		mustRun(t, first, "operator", "upgrade", "status"))
	upgrade("ready", c.Servers[1:]...)
	restartAs(programOf(t, concord4), syscall.SIGINT, c.Servers...)
	first.Must("PUT", "/v1/kv/back", "again")
	upgrade("ready", c.Servers...)
	finishUpgrade(t, first)
	require.Equal(t, "again", string(c.Client.Must("GET", "/v1/kv/back?raw", nil)))
}

// TestUpgradeFromConcord6 follows the status through an upgrade, a rollback, and an upgrade that is finished. At each step a
// client without a token tries to delete a check, which concord.6 allows. All servers must agree on the outcome.
func TestUpgradeFromConcord6(t *testing.T) {
	t.Parallel()
	c := testcluster.StartClusterOf(t, programOf(t, concord6), guarded())
	awaitVoters(t, c)
	old, upgraded := c.Leader(c.Servers...)
	checks := 0
	deleteWithoutToken := func(succeeds bool) {
		t.Helper()
		checks++
		id := fmt.Sprint("check-", checks)
		c.Client.Must("PUT", "/v1/catalog/register", `{"Node":"db","Address":"192.0.2.1","Check":{"CheckID":"`+id+`"}}`)
		status, _, out, err := c.Client.As("anonymous").Try("PUT", "/v1/txn",
			`[{"Check":{"Verb":"delete","Check":{"Node":"db","CheckID":"`+id+`","ServiceID":"absent"}}}]`)
		require.NoError(t, err)
		require.Equal(t, map[bool]int{true: 200, false: 409}[succeeds], status, "%s", out)
		require.Equal(t, !succeeds, strings.Contains(string(out), "Permission denied"), "%s", out)

		c.Client.Must("PUT", "/v1/catalog/register", `{"Node":"db","SkipNodeUpdate":true,"Check":{"CheckID":"after-`+id+`"}}`)
		want := string(c.Client.Must("GET", "/v1/health/node/db?consistent", nil))
		require.Equal(t, !succeeds, strings.Contains(want, `"`+id+`"`))
		for _, p := range c.Servers {
			awaitText(t, p, "/v1/health/node/db?stale", want)
		}
	}
	upgrade := func(phase string, agents ...*testcluster.Agent) {
		t.Helper()
		for _, p := range agents {
			restartAs(programOf(t, today), syscall.SIGINT, p)
			awaitVoters(t, c)
		}
		awaitText(t, upgraded, "/v1/operator/upgrade",
			`"Phase":"`+phase+`","Format":"concord.5","Target":"concord.7","RollbackTo":"concord.5"`)
	}

	upgrade("upgrading", upgraded)
	require.Regexp(t, `possible, to concord.5 or concord.6\nNext step: +upgrade \S+, \S+ to concord.7, and then run`,
		mustRun(t, upgraded, "operator", "upgrade", "status"))
	lead(t, c, old)
	deleteWithoutToken(true)
	lead(t, c, upgraded)
	deleteWithoutToken(false)

	upgrade("ready", slices.DeleteFunc(slices.Clone(c.Servers), func(p *testcluster.Agent) bool { return p == upgraded })...)
	deleteWithoutToken(false)
	restartAs(programOf(t, concord6), syscall.SIGKILL, c.Servers...) // they replay their logs
	deleteWithoutToken(true)
	restartAs(programOf(t, today), syscall.SIGKILL, c.Servers...)
	upgrade("ready")
	deleteWithoutToken(false)
	require.Contains(t, mustRun(t, upgraded, "operator", "upgrade", "finish"), "rolled back to concord.5 or concord.6")
	deleteWithoutToken(false)
}

// lead makes a server the leader.
func lead(t *testing.T, c *testcluster.Cluster, next *testcluster.Agent) {
	t.Helper()
	id := idOf(t, next)
	testcluster.Eventually(t, next.Name+" leads", func() string {
		if leader, _ := c.Leader(c.Servers...); leader == next {
			return ""
		}
		_, _, out, err := next.Try("POST", "/v1/operator/raft/transfer-leader?id="+id, nil)
		return fmt.Sprintf("the transfer has ended with %s %v", out, err)
	})
}
