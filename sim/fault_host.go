package sim

import (
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/internal/prng"
)

// The faults of machines and of the cluster's membership.

// crashFor crashes a host and starts it again after a while.
func (n *nemesis) crashFor(r *prng.Rand, h *Host, lo, hi time.Duration) string {
	if h.state == hostDown {
		return ""
	}
	h.crash("crashed")
	n.lasts(r, lo, hi, h.restart)
	return h.name
}

func (n *nemesis) crash(r *prng.Rand) string { return n.crashFor(r, n.victim(r), 50*ms, 4*second) }

func (n *nemesis) crashLeader(r *prng.Rand) string {
	leader := n.w.leader()
	if leader == nil {
		return ""
	}
	return n.crashFor(r, leader, 50*ms, 4*second)
}

// crashWriting crashes a server when it hears that a write has ended, or just before.
func (n *nemesis) crashWriting(r *prng.Rand) string {
	h := n.anyServer(r)
	if h.state != hostUp {
		return ""
	}
	h.disk.trap = r.IntN(2) + 1
	n.lasts(r, 50*ms, 2*second, func() { h.disk.trap = 0; h.restart() })
	return fmt.Sprintf("%s at its next write (%d)", h.name, h.disk.trap)
}

// powerLoss crashes all servers at once.
func (n *nemesis) powerLoss(r *prng.Rand) string {
	for _, h := range n.w.hosts[:n.w.Options.Servers] {
		n.crashFor(r, h, 50*ms, 2*second)
	}
	return "all servers"
}

// loneStart crashes all servers at once and starts only one at first. It has no quorum, and clients read from it.
func (n *nemesis) loneStart(r *prng.Rand) string { return n.startOneFirst(r, 2*second, 4*second) }

func (n *nemesis) startOneFirst(r *prng.Rand, lo, hi time.Duration) string {
	first := n.anyServer(r)
	for _, h := range n.w.hosts[:n.w.Options.Servers] {
		if h != first {
			n.crashFor(r, h, lo, hi)
		}
	}
	return "all but " + n.crashFor(r, first, 50*ms, second) + " stay down"
}

func (n *nemesis) pause(r *prng.Rand) string {
	h := n.victim(r)
	if h.state != hostUp {
		return ""
	}
	h.pause()
	h.beginSpan("paused", "paused")
	epoch := h.epoch
	n.lasts(r, 50*ms, 3*second, func() {
		if h.epoch == epoch && h.state == hostPaused {
			h.resume()
		}
	})
	return h.name
}

func (h *Host) resume() {
	if h.abandoned {
		return
	}
	h.w.note("%s goes on", h.name)
	h.endSpan("paused")
	h.state = hostUp
	held := h.held
	h.held = nil
	h.input(func() {
		if h.node.NextDeadline() <= h.Now() {
			h.node.OnTick()
		}
	})
	for _, f := range held {
		h.input(f)
	}
}

// slowCPU makes a host slow with every input.
func (n *nemesis) slowCPU(r *prng.Rand) string {
	h := n.any(r)
	if h.slow > 0 {
		return ""
	}
	h.slow = r.Duration(200*time.Microsecond, 3*ms)
	h.beginSpan("slow", "slow processor")
	n.lasts(r, 500*ms, 3*second, func() { h.slow = 0; h.endSpan("slow") })
	return fmt.Sprintf("%s by %v", h.name, h.slow)
}

func (n *nemesis) transfer(*prng.Rand) string {
	leader := n.w.leader()
	if leader == nil || leader.state != hostUp {
		return ""
	}
	leader.request(&wire.Request{Procedure: &wire.TransferLeader{}}, func(*wire.Response) {})
	return "away from " + leader.name
}

// leave makes a host leave in good order. Later it comes back with its data.
func (n *nemesis) leave(r *prng.Rand) string {
	h := n.any(r)
	if h.state != hostUp || h.server && !n.w.mayLoseData(h) {
		return ""
	}
	epoch := h.epoch
	h.leave()
	n.lasts(r, 2*second, 8*second, func() {
		if h.epoch == epoch {
			h.crash("left")
		}
		h.restart()
	})
	return h.name
}

// leave makes the host leave, and ends it when it has left.
func (h *Host) leave() {
	h.leaving = true
	h.w.checks.identity.Left(h.name)
	epoch := h.epoch
	h.input(func() {
		h.node.Leave(func() {
			h.w.After(0, "left", h.index, func() {
				if h.epoch == epoch {
					h.crash("left")
				}
			})
		})
	})
}

// wipe deletes a server's data, but not its identity.
func (n *nemesis) wipe(r *prng.Rand) string {
	h := n.anyServer(r)
	if !n.w.mayLoseData(h) {
		return ""
	}
	h.crash("wiped")
	n.w.checks.loses(h)
	h.disk = newDisk(h)
	n.lasts(r, 100*ms, 4*second, h.restart)
	return h.name
}

// replace starts a new server for one that is gone for good.
func (n *nemesis) replace(r *prng.Rand) string {
	h := n.anyServer(r)
	if !n.w.mayLoseData(h) {
		return ""
	}
	old := h.name
	h.crash("replaced")
	n.w.checks.loses(h)
	h.renew()
	n.lasts(r, 100*ms, 4*second, h.restart)
	return old + " by " + h.name
}
