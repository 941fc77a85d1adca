package sim

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/sim/invariants"
)

const (
	// healthInterval is the longest pause between two questions to autopilot.
	healthInterval = second
	// commitAfterStop leaves time for an election with a split vote.
	commitAfterStop = 20 * second
)

// toleranceChecker is an operator who asks for the failure tolerance while a server ails, and sometimes relies on it.
type toleranceChecker struct{ loop }

func toleranceCheckers(w *World) []actor {
	x := &toleranceChecker{}
	x.loop = w.newLoop("tolerance", "tolerance", healthInterval/2, healthInterval, x.ask)
	return []actor{x}
}

// ask goes to a server, because a request of a client agent could make that leave the ailing one for its readers too.
func (x *toleranceChecker) ask() {
	x.later()
	w, a := x.w, x.w.ailment()
	if a == nil || a.host.w != w || a.stopped != nil || w.Now()-promisedDelay < a.since {
		return
	}
	h, asked, voters := w.nemesis.anyServer(x.rng), w.Now(), w.configuration().VoterIDs()
	if h.state != hostUp {
		return
	}
	h.request(asOperator(&wire.Request{Procedure: &wire.AutopilotHealth{}}), func(resp *wire.Response) {
		unchanged := w.ailment() == a && a.stopped == nil && slices.Equal(voters, w.configuration().VoterIDs())
		if resp.Code != wire.OK || !unchanged {
			return
		}
		tolerance := resp.Reply.Health.FailureTolerance
		w.cover("failure tolerance checked")
		w.checks.verify("failure tolerance", w.trueTolerance(asked).Reported(tolerance))
		if tolerance > 0 && w.Now() >= a.stopAt && w.Now()+commitAfterStop < a.until {
			x.stopServer(a)
		}
	})
}

// configuration is the newest one. The first comes from the bootstrap, so no leader has proposed it.
func (w *World) configuration() raft.Configuration {
	if len(w.checks.proposed.Servers) == 0 {
		return w.checks.change.Newest()
	}
	return w.checks.proposed
}

// voters are the hosts that have a vote in the newest configuration.
func (w *World) voters() []*Host {
	return slices.DeleteFunc(slices.Clone(w.hosts), func(h *Host) bool { return !w.configuration().HasVoter(h.raftID()) })
}

// trueTolerance follows from the faults, and not from what a server believes. A slow server counts as working, so only
// stopServer can refute that. A stuck state machine is a fault from its first entry on.
func (w *World) trueTolerance(at time.Duration) (t invariants.Tolerance) {
	working := map[string]*Host{}
	for _, h := range w.voters() {
		t.Voters = append(t.Voters, h.name)
		if d := h.disk; h.state == hostUp && d.stalled <= at &&
			(d.stuckUntil <= at || w.checks.commits.Complete(d.machine.Index(), at-promisedDelay) == nil) {
			working[h.name] = h
		}
	}
	t.Replicates = func(leader, voter string) bool {
		from, to := working[leader], working[voter]
		return from != nil && to != nil && w.net.Connected(from.linkTo(to))
	}
	return t
}

// stopServer stops a sound server, preferably the leader, until a write has succeeded without it.
func (x *toleranceChecker) stopServer(a *ailment) {
	w, h := x.w, x.w.leader()
	if h == nil || h == a.host || x.rng.Chance(1, 3) {
		h = a.anyPeer()
	}
	a.stopped, a.stopAt = h, never
	h.crash("stopped, as the failure tolerance allows")
	committed := false
	var write func()
	write = func() {
		if committed {
			return
		}
		a.after(500*ms, write)
		w.askAny(x.rng, asOperator(command(&catalog.KVWrite{Op: catalog.KVSet, Key: "stopped"})), func(r *wire.Response) {
			if r.Code == wire.OK && !committed {
				committed = true
				w.cover("a write succeeds beside an ailing and a stopped server")
				h.restart()
			}
		})
	}
	write()
	a.after(commitAfterStop, func() {
		if !committed {
			w.fail("failure tolerance", "autopilot allowed a stop, but no write has succeeded for %v without %s",
				commitAfterStop, h.name)
		}
	})
}
