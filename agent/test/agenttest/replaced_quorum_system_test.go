//go:build system

package agenttest

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Three of five servers are lost and replaced, and the operator stops the other two to recover them.
func TestReplacementsWaitForARecovery(t *testing.T) {
	t.Parallel()
	restartAll := func(f *fleet) {
		f.client.Stop()
		each(f.replacement, (*Agent).Stop)
		each(f.replacement, func(a *Agent) { a.Start() })
		f.client.Start()
	}
	for name, x := range map[string]struct {
		expect        int
		late, leave   bool // the replacements start only after the survivors have stopped; those leave the pool
		before, after func(*fleet)
	}{
		"they keep running":            {expect: 3},
		"they expect two":              {expect: 2},
		"they restart before":          {expect: 3, before: restartAll},
		"they restart after":           {expect: 3, after: restartAll},
		"they expect one, and restart": {expect: 1, after: restartAll},
		"they start late":              {expect: 3, late: true},
		"they start late, and the client agent has forgotten the servers": {expect: 3, late: true,
			after: func(f *fleet) { f.client.Restart() }},
		"the lost ones were removed, and the survivors leave": {expect: 3, leave: true,
			before: func(f *fleet) { each(f.old[2:], func(a *Agent) { f.client.run("force-leave", a.Name) }) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				f := newFleet(w, Spec{Servers: 5, ServerConfig: "bootstrap_expect = 3"})
				survivors := f.old[:2]
				command := []string{"operator", "raft", "recover"}
				each(survivors, func(a *Agent) { command = append(command, "-peer="+a.Process().ID()+"="+a.rpcAddr()) })
				f.lose(f.old[2:]...)
				if !x.late {
					f.replace(3, x.expect, survivors...)
				}
				time.Sleep(30 * time.Second)
				if x.before != nil {
					x.before(f)
					time.Sleep(30 * time.Second)
				}
				if x.leave {
					each(survivors, (*Agent).leave)
				}
				each(survivors, (*Agent).Stop)
				if x.after != nil {
					x.after(f)
				}
				if x.late {
					f.replace(3, x.expect, f.client)
				}
				f.waits()

				each(survivors, func(a *Agent) { a.run(append(command, "-data-dir="+a.DataDir)...) })
				each(survivors, func(a *Agent) { a.Start() })
				f.isOne(slices.Concat(survivors, f.replacement))
			})
		})
	}
}

// The replacements have the names of the lost servers, which gossip still takes for alive. So their joins have to wait,
// while they already find each other.
func TestReplacementsWithTheLostNamesWait(t *testing.T) {
	t.Parallel()
	for _, stopAfter := range []time.Duration{2 * time.Second, 30 * time.Second} {
		t.Run(fmt.Sprint("the survivors stop after ", stopAfter), func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				f := newFleet(w, Spec{Servers: 5, ServerConfig: "bootstrap_expect = 3"})
				survivors, command := f.old[:2], []string{"operator", "raft", "recover"}
				each(survivors, func(a *Agent) { command = append(command, "-peer="+a.Process().ID()+"="+a.rpcAddr()) })
				for _, lost := range f.old[2:] {
					w.Net.Cut(lost.Host, nil)
					lost.Stop()
					f.replacement = append(f.replacement,
						w.NewAgent(lost.Name, retryJoin(fleetName), "server = true, bootstrap_expect = 3"))
				}
				time.Sleep(2 * time.Second)
				f.publish(slices.Concat(survivors, f.replacement)...)
				each(f.replacement, func(a *Agent) { a.Start() })
				time.Sleep(stopAfter)
				each(survivors, (*Agent).Stop)
				time.Sleep(time.Minute)
				for _, a := range f.replacement {
					require.NotContains(w, a.Log(), "election won", a.Name)
				}

				each(survivors, func(a *Agent) { a.run(append(command, "-data-dir="+a.DataDir)...) })
				each(survivors, func(a *Agent) { a.Start() })
				f.isOne(slices.Concat(survivors, f.replacement))
			})
		})
	}
}

// All servers are lost, and the new ones have met the client agent. The operator does what they say.
func TestRebuildInTheOldPool(t *testing.T) {
	t.Parallel()
	forceLeave := func(f *fleet) {
		require.Contains(f.w, f.replacement[0].Log(), "failed=\"s1, s2, s3\"")
		for _, at := range f.replacement {
			each(f.old, func(a *Agent) { at.run("force-leave", a.Name) })
		}
	}
	for name, remedy := range map[string]func(*fleet){
		"replaces_cluster": func(f *fleet) { giveUp(f.client, f.replacement...) },
		"force-leave":      forceLeave,
		"force-leave -prune at the client agent": func(f *fleet) {
			each(f.old, func(a *Agent) { f.client.run("force-leave", "-prune", a.Name) })
		},
		"start afresh": func(f *fleet) {
			each(f.replacement, (*Agent).Stop)
			each(f.replacement, func(a *Agent) { require.NoError(f.w, os.RemoveAll(a.DataDir)) })
			f.publish(f.replacement...)
			each(f.replacement, func(a *Agent) { a.Start() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				f := newFleet(w, Spec{Servers: 3})
				snapshot := f.client.Get("/v1/snapshot")
				each(f.old, (*Agent).Crash)
				f.replace(3, 3, f.client)
				f.waits()
				remedy(f)
				f.replacement[0].awaitLeader()
				f.replacement[0].Put("/v1/snapshot", snapshot)
				f.isOne(f.replacement)
			})
		})
	}
}

// After a restart only the new servers' disks know the old ones, and force-leave still gives those up.
func TestForceLeaveOfServersThatGossipForgot(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 3})
		f.lose(f.old[1:]...)
		f.replace(2, 2, f.old[0])
		time.Sleep(30 * time.Second)
		each(append(f.replacement, f.old[0], f.client), (*Agent).Stop)
		each(f.replacement, func(a *Agent) { a.Start() })
		for _, old := range f.old {
			f.waits()
			each(f.replacement, func(a *Agent) { a.run("force-leave", old.Name) })
		}
		f.replacement[0].awaitLeader()
	})
}
