//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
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

// TestUpgrade replaces the agents of the last release by those of today, uses every route, and goes back, while clients
// write and read. All that was stored is there all the time.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	before, now := released(t), testcluster.Program(t)
	c := testcluster.StartClusterOf(t, before, guarded())
	routes := newCaller(t, c.Client, c.Servers[0])
	store(t, c.Client)
	was := settled(t, c.Client, c.All())
	moves(t, c.Client.Must("GET", "/v1/snapshot", nil), now, was)
	l := startTraffic(c.All(), 4)
	t.Cleanup(l.stop)

	roll(t, c, now)
	// None of these may write what would prevent the way back.
	c.Client.Must("PUT", "/v1/kv/undone/a", "a")
	c.Client.Must("DELETE", "/v1/kv/undone/?recurse", nil)
	undoDeletion(t, c.Client, c.Client, "undone/")
	refuses(t, c.Client, "PUT", "/v1/config?token=anonymous", `{"Kind": "history"}`, 403, "operator:write")
	moves(t, c.Client.Must("GET", "/v1/snapshot", nil), before, was)
	awaitStored(t, was, c.All()...)
	useEveryRoute(t, routes, l)
	routes.rejoin()
	was = settled(t, c.Client, c.All())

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
