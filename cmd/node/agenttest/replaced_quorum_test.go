package agenttest

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// fleet is a datacenter whose agents find the servers by one name, as in an autoscaling group.
type fleet struct {
	w                *World
	old, replacement []*Agent
	client           *Agent
}

const fleetName = "servers.example"

func newFleet(w *World, spec Spec) *fleet {
	spec.Clients = 1
	c := w.NewCluster(spec)
	f := &fleet{w: w, old: c.Servers, client: c.Clients[0]}
	for _, a := range c.Agents() {
		a.Config[0] = retryJoin(fleetName)
	}
	f.publish(f.old...)
	c.Start()
	f.client.Put("/v1/kv/env", "old")
	time.Sleep(5 * time.Second) // until gossip has spread the cluster's ID
	return f
}

func (f *fleet) publish(agents ...*Agent) {
	var all []netip.Addr
	for _, a := range agents {
		all = append(all, a.IP)
	}
	f.w.Net.SetName(fleetName, all...)
}

// lose destroys a quorum, and waits until no survivor leads: a leader would still send its log to a replacement.
func (f *fleet) lose(servers ...*Agent) {
	each(servers, (*Agent).Crash)
	for _, a := range f.old {
		f.w.await("no leader at "+a.Name, func() bool {
			leader, _ := tryGet[string](a, "/v1/status/leader")
			return leader == ""
		})
	}
}

// replace starts empty servers with new names. The fleet's name leads to them, and to some other agents.
func (f *fleet) replace(servers, expect int, others ...*Agent) {
	for i := range servers {
		f.replacement = append(f.replacement, f.w.NewAgent(fmt.Sprint("new", i+1), retryJoin(fleetName),
			fmt.Sprintf("server = true, bootstrap_expect = %d", expect)))
	}
	f.publish(slices.Concat(others, f.replacement)...)
	each(f.replacement, func(a *Agent) { a.Start() })
}

func each(agents []*Agent, do func(*Agent)) {
	for _, a := range agents {
		do(a)
	}
}

// waits requires that the replacements form no cluster, and that doctor says why.
func (f *fleet) waits() {
	f.w.Helper()
	time.Sleep(time.Minute)
	for _, a := range f.replacement {
		require.NotContains(f.w, a.Log(), "this agent is a member of a cluster", a.Name)
	}
	out, _ := f.replacement[0].CLI("doctor")
	require.Contains(f.w, out, "waits-for-lost")
}

// isOne waits until the servers are the voters of one cluster, whose data they and the client agent read.
func (f *fleet) isOne(servers []*Agent) {
	f.w.Helper()
	for _, a := range append([]*Agent{f.client}, servers...) {
		f.w.await("the data at "+a.Name, readsEnv(a, "old"))
		f.w.await("all voters at "+a.Name, func() bool { return len(voters(a.raftServers())) == len(servers) })
	}
}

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

// Empty pods take the names of all old servers, one after the other, so none of those can come back.
func TestSlowRebuildWithTheOldNames(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 3})
		each(f.old, (*Agent).Crash)
		f.publish(append([]*Agent{f.client}, f.old...)...)
		for _, a := range f.old {
			require.NoError(w, os.RemoveAll(a.DataDir))
			time.Sleep(time.Minute)
			a.Start()
		}
		w.await("a write", func() bool { return f.client.Try("PUT", "/v1/kv/env", "new").OK() })
	})
}
