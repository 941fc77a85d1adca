//go:build system

package scale

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/bench/cluster"
	"concord/internal/test/need"
)

func TestMain(m *testing.M) {
	defer testcluster.Clean()
	m.Run()
}

// Concord has all figures, and a Consul that exits is reported without failing the command.
func TestATinyEstate(t *testing.T) {
	t.Parallel()
	for watch, played := range map[string]string{"-blocking=false": "Concord's", "-consul-agents": "Consul's",
		"-blocking": "Consul's"} {
		t.Run(watch, func(t *testing.T) {
			t.Parallel()
			data, consul := t.TempDir(), filepath.Join(t.TempDir(), "consul")
			require.NoError(t, os.WriteFile(consul, []byte("#!/bin/sh\necho Consul v1.22.0\n"), 0o755))
			var out, progress bytes.Buffer
			err := Main(t.Context(), []string{"-concord", testcluster.Program(t), "-consul", consul, "-dir", data, watch,
				"-agents=7", "-instances=3", "-service-size=7", "-churn=50", "-duration=500ms"}, &out, &progress)
			require.NoError(t, err, "%s", &progress)
			require.Contains(t, out.String(), "| changes that a watcher missed | 0 | - |")
			require.Contains(t, out.String(), "| played agents | "+played+" | - |")
			require.Regexp(t, `restart to all watchers current, s \| [0-9.]+ \| - \|`, out.String())
			require.NotContains(t, out.String(), "| - | - |")
			require.Contains(t, out.String(), "Consul, 7 agents: did not finish")
			require.Contains(t, progress.String(), "Concord, 7 agents: registering the agents: done")
			left, err := os.ReadDir(data)
			require.NoError(t, err)
			require.Empty(t, left)
		})
	}
}

func TestCostsHasARowForEachKindOfRequest(t *testing.T) {
	t.Parallel()
	need.Go(t)
	var out, progress bytes.Buffer
	err := Costs(t.Context(), []string{"-concord", testcluster.Program(t), "-agents=50", "-duration=2s"}, &out, &progress)
	require.NoError(t, err, "%s", &progress)
	for _, kind := range requestKinds {
		require.Regexp(t, `\| `+kind.what+` \| [1-9]`, out.String())
	}
	require.Contains(t, out.String(), "change in a played fleet")
}

func TestCrowdedAgentsReturnAfterARestart(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	program, err := cluster.Open(ctx, cluster.Concord, testcluster.Program(t))
	require.NoError(t, err)
	c, err := cluster.Start(ctx, program, cluster.Options{Servers: 1, Dir: t.TempDir()})
	require.NoError(t, err)
	defer c.Close()
	servers, err := readPool(ctx, c)
	require.NoError(t, err)
	r := &run{play: newPlay(Usual(10)), cluster: c, opts: Options{Patience: cluster.Patience, Progress: func(string) {}}}
	t.Cleanup(r.running.Wait)
	r.fleet, err = newConcordFleet(ctx, r.play, servers, true)
	require.NoError(t, err)
	require.NoError(t, r.load(ctx))
	require.NoError(t, r.restart(ctx))
}

func TestAChangeOfTheLeaderIsAnErrorWithItsReason(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	program, err := cluster.Open(ctx, cluster.Concord, testcluster.Program(t))
	require.NoError(t, err)
	c, err := cluster.Start(ctx, program, cluster.Options{Servers: 3, Dir: t.TempDir()})
	require.NoError(t, err)
	defer c.Close()
	leader, err := c.Leader(ctx)
	require.NoError(t, err)
	leader.Kill()

	r, reason := &run{cluster: c}, "starting election: last-leader="+leader.Name+" reason="
	require.ErrorContains(t, r.stillLeads(ctx, leader), leader.Name+" lost its leadership")
	require.NoError(t, c.Await(ctx, "the reason", func(ctx context.Context) error { // logs are written in the background
		if err := r.stillLeads(ctx, leader); !strings.Contains(fmt.Sprint(err), reason) {
			return fmt.Errorf("it is not in: %w", err)
		}
		return nil
	}))
}
