package scale

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/bench/cluster"
	"concord/internal/testcluster"
)

func TestMain(m *testing.M) {
	defer testcluster.Clean()
	m.Run()
}

// Concord has all figures, and a Consul that exits is reported without failing the command.
func TestATinyEstate(t *testing.T) {
	t.Parallel()
	for _, watch := range []string{"-blocking=false", "-blocking"} {
		t.Run(watch, func(t *testing.T) {
			t.Parallel()
			data, consul := t.TempDir(), filepath.Join(t.TempDir(), "consul")
			require.NoError(t, os.WriteFile(consul, []byte("#!/bin/sh\necho Consul v1.22.0\n"), 0o755))
			var out, progress bytes.Buffer
			err := Main(t.Context(), []string{"-concord", testcluster.Program(t), "-consul", consul, "-dir", data, watch,
				"-agents=7", "-instances=3", "-service-size=7", "-churn=50", "-duration=500ms"}, &out, &progress)
			require.NoError(t, err, "%s", &progress)
			require.Contains(t, out.String(), "| changes that a watcher missed | 0 | - |")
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

func TestBadFlagsStartNothing(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"-agents=many":     "-agents takes numbers",
		"-agents=100,0":    "there must be 1 to",
		"-service-size=7":  "choose a divisor",
		"-service-size=0":  "choose a divisor",
		"-service-size=1":  "add watchers",
		"-concord=none":    "give -consul",
		"-churn=NaN":       "the churn must be",
		"-duration=0s":     "-duration must be positive",
		"-patience=0s":     "-patience must be positive",
		"1000":             "takes only flags",
		"-consul=/nowhere": "give the path",
	} {
		require.ErrorContains(t, Main(t.Context(), []string{args}, io.Discard, io.Discard), want, args)
	}
}

func TestWatchersShareConnectionsIfFilesAreFew(t *testing.T) {
	t.Parallel()
	e := Estate{Agents: 10000, Watchers: 10000}
	for files, want := range map[int]int{65536: 10000, 20000: 5000, 10300: 43} {
		hosts, err := e.watchingAgents(files)
		require.NoError(t, err)
		require.Equal(t, want, hosts)
	}
	_, err := e.watchingAgents(1024)
	require.ErrorContains(t, err, "ulimit -n")
}

// In an estate of any shape, a change is missing until the last watcher has seen it or a later one.
func TestAChangeIsMissingUntilItsLastWatcher(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		number := func(name string) int { return rapid.IntRange(1, 9).Draw(t, name) }
		services := number("services")
		e := Estate{Agents: number("agents"), PerService: number("size"), Watchers: services + number("more") - 1}
		e.Instances = services * e.PerService
		p, instance := newPlay(e, []string{"unused"}), rapid.IntRange(0, e.Instances-1).Draw(t, "instance")
		owner := p.agents[p.agentOf(instance)]
		require.True(t, owner.first <= instance && instance < owner.first+len(owner.synced))
		p.flip(instance, time.Now())
		p.flip(instance, time.Now())
		var watchers []*watcher
		for i := range e.Watchers {
			if w := p.newWatcher(i); w.service == e.serviceOf(instance) {
				watchers = append(watchers, w)
			}
		}
		for _, w := range watchers {
			require.Equal(t, 2, p.ledger.missing(2))
			w.read([]byte(strings.Repeat(output(instance, 2), 2)+output(instance, 1)), func() {})
		}
		require.Zero(t, p.ledger.missing(2))
	})
}

func TestTheReportNamesOverload(t *testing.T) {
	t.Parallel()
	for stored, overloaded := range map[float64]bool{60: true, 99: false} {
		var out bytes.Buffer
		report(&out, []column{{program: cluster.Program{Product: cluster.Concord},
			Result: Result{Offered: 100, Stored: stored}}})
		require.Equal(t, overloaded, strings.Contains(out.String(), "did not keep up"))
	}
}
