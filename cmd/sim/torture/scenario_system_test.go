//go:build system && unix

package torture

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/cmd/sim/torture/netlab"
	"concord/internal/test/need"
)

func networkRun(t *testing.T, args ...string) options {
	need.Root(t)
	if err := netlab.Available(); err != nil {
		need.Missing(t, "tun", "%v", err)
	}
	o, err := parse(append(args, "-network"))
	require.NoError(t, err)
	o.parent = t.TempDir()
	return o
}

// The short part of -network. It judges what happens, not how fast: the machine may be busy.
func TestOnNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts agents")
	}
	t.Parallel()
	o := networkRun(t)
	selected := []scenario{{"failover", "", 3, 1, func(l *lab) {
		l.startAll()
		leader := l.leader()
		_, elections := l.endure(0, func() {
			leaderVanishes(l, roles{leader: leader})
			l.await("another server leads", func() bool { return l.leader() != leader })
			l.await("the client agent writes", l.clients[0].writes)
		})
		l.record(count("leader changes", never), elections)
	}}}
	named, err := selectScenarios("second-address,twice-in-secondary")
	require.NoError(t, err)
	b := plan([]program{{Name: ours, Path: testcluster.Program(t)}}, append(selected, named...), 1, o.parent)
	o.playAll(t.Context(), b)
	for _, trial := range b.trials {
		require.NoError(t, trial.result.failure(), trial.scenario.name)
		require.NotEmpty(t, trial.figures, trial.scenario.name)
		for _, f := range trial.figures {
			require.Less(t, f.value, never, "%s: %s", trial.scenario.name, f.what)
			if f.format == count("", 0).format {
				require.LessOrEqual(t, f.value, f.most, "%s: %s", trial.scenario.name, f.what)
			}
		}
	}
	require.NotEmpty(t, b.trials[0].result.ops)
	require.Positive(t, b.trials[0].figures[0].value, "the election was seen")
}

func TestACrashEndsItsScenarioAndKeepsTheLogs(t *testing.T) {
	t.Parallel()
	o := networkRun(t, "-scenario=one-link", "-binary=/bin/false")
	var table strings.Builder
	code, err := o.runNetwork(&table)
	require.NoError(t, err)
	require.Equal(t, exitCrash, code)
	require.Contains(t, table.String(), "| all | runs that fail a check | 1 | 0 |")
	logs, _ := filepath.Glob(o.parent + "/*/one-link-*/s1/log")
	require.Len(t, logs, 1)
}

func TestAnInterruptLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	o := networkRun(t)
	ctx, interrupt := context.WithCancel(t.Context())
	var pid int
	b := plan([]program{{Name: ours, Path: "/bin/true"}}, []scenario{{"waits", "", 1, 0, func(l *lab) {
		s := l.servers[0]
		s.args = []string{"sleep", "600"}
		s.spawn()
		pid = s.Cmd.Process.Pid
		interrupt()
		l.await("the end of time", func() bool { return false })
	}}}, 1, o.parent)
	o.playAll(ctx, b)
	require.Equal(t, exitOK, o.conclude(b))
	require.Positive(t, pid)
	require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH)
	left, err := os.ReadDir(o.parent)
	require.NoError(t, err)
	require.Empty(t, left)
}
