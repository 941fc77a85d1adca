package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/internal/prng"
	"concord/raft"
	"concord/sim/virtual"
)

// The faults vm-pause and slow-clocks make a lease wrong. Both clocks of the leader stop or slow down together, so the
// leader cannot notice. Both faults also cut the leader off from the other servers, except perhaps one follower, and
// the other servers elect a successor. Extra clients write at the successor. They read in both modes at the old leader,
// at that follower and at the client agents (actor_aimed.go).
//
// Invariant: all reads but stale ones stay linearizable, and a renewed session lasts. Only the following is excused:
//
//   - An abandoned write that was under way during the fault.
//   - The ages that stale reads report.
//   - The old leader's lease of that term, in the checks "lease" and "commit during a lease".

// pauseVM pauses the leader with its clocks, as a hypervisor does. Its links to the other servers return a little
// after it goes on.
func (n *nemesis) pauseVM(r *prng.Rand) string {
	h := n.replaceableLeader()
	if h == nil {
		return ""
	}
	timing := h.node.Config().Raft
	pause := r.Duration(2*timing.ElectionTimeout, 4*timing.ElectionTimeout)
	n.pauseFor(r, h, pause)
	return n.mislead(r, h, 0, pause, pause+r.Duration(0, 2*timing.LeaseTimeout))
}

// pauseWithClocks does that to any host, without a partition or extra clients.
func (n *nemesis) pauseWithClocks(r *prng.Rand) string {
	h := n.victim(r)
	if h.state != hostUp || h.lease.wrongUntil == never {
		return ""
	}
	pause := r.Duration(50*ms, 3*second)
	n.pauseFor(r, h, pause)
	n.lasts(r, pause, pause+2*second, h.slowBothClocks(0, "both clocks stand still"))
	return h.name
}

// pauseFor pauses a host whose clocks the caller stops. They go on with the host.
func (n *nemesis) pauseFor(r *prng.Rand, h *Host, pause time.Duration) {
	epoch := h.epoch
	h.pause()
	h.beginSpan("paused", "paused with its clocks")
	n.lasts(r, pause, pause, func() {
		if h.epoch == epoch && h.state == hostPaused {
			h.setClocks(h.drift, 1000)
			h.resume()
		}
	})
}

// slowClocks makes the leader's clocks so slow that its lease outlasts an election.
func (n *nemesis) slowClocks(r *prng.Rand) string {
	h := n.replaceableLeader()
	if h == nil {
		return ""
	}
	election := h.node.Config().Raft.ElectionTimeout
	return n.mislead(r, h, int64(30+r.IntN(170)), election, r.Duration(2*election, 4*election))
}

// replaceableLeader returns the leader if its clocks are right, and enough other servers run to elect a successor.
// Without one, a wrong lease can do no harm.
func (n *nemesis) replaceableLeader() *Host {
	if h := n.w.leader(); h != nil && h.state == hostUp && h.lease.wrongUntil != never && n.w.electsWithout(h) {
		return h
	}
	return nil
}

func (w *World) electsWithout(leader *Host, also ...*Host) bool {
	var up []raft.ID
	for _, h := range w.hosts[:w.Options.Servers] {
		if h.state == hostUp && h != leader && !slices.Contains(also, h) {
			up = append(up, h.raftID())
		}
	}
	st, _ := leader.node.RaftStatus()
	return w.Options.canLead(st.Config, up)
}

// mislead sets the rate of a leader's clocks, and cuts it off from the other servers, except for one that they can
// spare. Clients read on its side from readsBegin on.
func (n *nemesis) mislead(r *prng.Rand, h *Host, rate int64, readsBegin, lasts time.Duration) string {
	w, timing := n.w, h.node.Config().Raft
	servers, side := w.hosts[:w.Options.Servers], []*Host{h}
	if o := n.anyServer(r); o != h && w.electsWithout(h, o) {
		side = append(side, o)
	}
	others := slices.DeleteFunc(slices.Clone(servers), func(o *Host) bool { return slices.Contains(side, o) })
	text := fmt.Sprintf("both clocks of %s at %d per mille", h.name, rate)
	correct := h.slowBothClocks(rate, text)
	n.cutAll(r, lasts, lasts, fmt.Sprintf("%d of the servers with leader %s", len(side), h.name),
		n.between(func(a, b int) bool {
			return max(a, b) < len(servers) && slices.Contains(side, servers[a]) != slices.Contains(side, servers[b])
		}))
	aimed := w.aimClients(r.Fork("clients"), slices.Concat(side, w.hosts[len(servers):]), others)
	w.After(timing.ElectionTimeout, "aimed", -1, aimed.write)
	w.After(readsBegin, "aimed", -1, aimed.read)
	n.lasts(r, lasts, lasts, func() {
		aimed.over = true
		correct()
	})
	return text
}

// slowBothClocks sets the rate of a host's clocks. correct ends that, and sets the wall clock, as NTP would do.
func (h *Host) slowBothClocks(rate int64, text string) (correct func()) {
	epoch, lease := h.epoch, h.node.Config().Raft.LeaseTimeout
	h.setClocks(rate, rate)
	h.beginSpan("clock", text)
	h.lease.wrongTerm, h.lease.wrongUntil = h.role.term, never
	h.discountWrongLease()
	return func() {
		h.lease.wrongUntil = h.w.Now() + lease
		if h.epoch == epoch {
			h.setClocks(h.drift, 1000)
			h.endSpan("clock")
			if !h.view.Sole { // a variant's lease may be longer than LeaseTimeout
				h.lease.wrongUntil = max(h.lease.wrongUntil, h.clock.When(h.view.Until))
			}
		}
		h.wall = virtual.NewClock()
	}
}

// setClocks changes the rates of the monotonic clock and of the wall clock.
func (h *Host) setClocks(monotonic, wall int64) {
	h.wall.Change(h.w.Now(), wall, 0)
	h.changeClock(monotonic, 0)
}

// leaseFault is what these faults have done to a server.
type leaseFault struct {
	// Its lease of wrongTerm may be too long until wrongUntil, which is never while the fault lasts.
	wrongTerm  uint64
	wrongUntil time.Duration
}

// leaseMayBeWrong tells whether the host still leads in a term in which its clocks were tampered with.
func (h *Host) leaseMayBeWrong() bool {
	return h.w.Now() < h.lease.wrongUntil && h.role == roleView{raft.Leader, h.lease.wrongTerm}
}

// discountWrongLease keeps such a lease out of the counts of situations, because the checks would excuse its harm.
func (h *Host) discountWrongLease() {
	if h.leaseMayBeWrong() {
		h.w.checks.situations.Stop(h.observedAs())
	}
}

// clocksWrongSince tells whether both clocks of a server have been wrong at any time since the given one.
func (w *World) clocksWrongSince(at time.Duration) bool {
	return slices.ContainsFunc(w.hosts, func(h *Host) bool { return h.lease.wrongUntil > at })
}
