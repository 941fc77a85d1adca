package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft"
)

// ailment is a fault that leaves a server half alive for longer than promisedDelay. A run has at most one at a time.
type ailment struct {
	host         *Host
	rng          *prng.Rand
	since, until time.Duration // never: the server is still on its way to being a nonvoter
	stopAt       time.Duration // from when on an operator would stop a server; never: none will
	stopped      *Host         // by that operator
}

// ailments is the suite's state, for all datacenters.
type ailments struct{ present *ailment }

// ailment returns nil if no server is half alive.
func (w *World) ailment() *ailment { return stateOf[ailments](w.worlds[0]).present }

func (a *ailment) end() {
	a.host.expelled, a.host.withholdsUntil = false, 0
	stateOf[ailments](a.host.w.worlds[0]).present = nil
}

var ailmentKinds = []faultKind{
	ailmentKind("hung-disk", (*ailment).hangDisk),
	ailmentKind("cut-from-servers", func(a *ailment) string { return a.cut(a.isPeer, true, true) }),
	ailmentKind("stuck-state", (*ailment).stickState),
	ailmentKind("long-pause", (*ailment).pause),
	ailmentKind("crawling-disk", (*ailment).slowDisk),
	ailmentKind("cut-from-agents", (*ailment).cutFromAgents),
	ailmentKind("catching-up", (*ailment).catchUp),
	ailmentKind("cut-incoming", func(a *ailment) string { return a.cut(a.peersOrAll(), true, false) }),
	ailmentKind("cut-from-one", (*ailment).cutFromOne),
	ailmentKind("forgotten", (*ailment).forget),
	ailmentKind("cut-outgoing", func(a *ailment) string { return a.cut(a.peersOrAll(), false, true) }),
	ailmentKind("removed", (*ailment).remove), // it ends a run, because the leader may take a minute to undo it
}

// ailmentKind is a fault that strikes the leader, a follower or a nonvoter, if all datacenters are sound.
func ailmentKind(name string, strike func(*ailment) string) faultKind {
	return faultKind{name, ailingRound, 2 * ailingRound, func(n *nemesis, r *prng.Rand) string {
		w, place := n.w, pick(r, "leader", "leader", "follower", "follower", "nonvoter")
		if w.ailment() != nil || w.Options.Servers < 3 ||
			slices.ContainsFunc(w.worlds, func(d *World) bool { return d.stuck() != "" }) {
			return ""
		}
		a := &ailment{host: w.leader(), rng: r, since: never, until: never, stopAt: never}
		if place != "leader" {
			a.host = a.anyPeer()
		}
		if place == "follower" && w.asked != nil && w.asked != w.leader() { // one without readers would show little
			a.host = w.asked
		}
		stateOf[ailments](w.worlds[0]).present = a
		n.heal = append(n.heal, a.end)
		begin := func() {
			w.cover(fmt.Sprintf("ailment: %s at a %s", name, place))
			a.begin(strike)
		}
		if place == "nonvoter" {
			a.host.leave()
			a.awaitNonvoter(begin)
		} else {
			begin()
		}
		return place + " " + a.host.name
	}}
}

// awaitNonvoter starts the server again once it has left, and goes on well before autopilot would promote it.
func (a *ailment) awaitNonvoter(then func()) {
	a.after(500*ms, func() {
		h := a.host
		h.restart()
		if s, member := h.w.configuration().Server(h.raftID()); member && s.Suffrage == raft.Nonvoter {
			a.after(2*second, then)
		} else {
			a.awaitNonvoter(then)
		}
	})
}

func (a *ailment) after(d time.Duration, f func()) {
	a.host.w.After(d, "ailment", a.host.index, func() {
		if a.host.w.ailment() == a {
			f()
		}
	})
}

func (a *ailment) begin(strike func(*ailment) string) {
	w := a.host.w
	a.since, a.until = w.Now(), w.Now()+25*second
	if a.rng.Chance(1, 3) {
		a.stopAt = a.since + promisedDelay + a.rng.Duration(0, 2*second)
		a.until = a.stopAt + 2*healthInterval + commitAfterStop
	}
	text := strike(a)
	w.note("%s %s until %v", a.host.name, text, a.until)
	a.atEnd(w.span(a.host.name, "stall", text))
	a.atEnd(a.end)
}

func (a *ailment) atEnd(repair func()) {
	left := a.until - a.host.w.Now()
	a.host.w.nemesis.lasts(a.rng, left, left, repair)
}

func (a *ailment) hangDisk() string {
	a.host.disk.stalled = a.until
	return "has a disk that hangs"
}

func (a *ailment) slowDisk() string {
	d, by := a.host.disk, a.rng.Duration(200*ms, 6*second)
	d.slow += by
	a.atEnd(func() { d.slow -= by })
	return fmt.Sprint("has a disk that takes ", by)
}

func (a *ailment) stickState() string {
	a.host.disk.stuckUntil = a.until
	return "has a stuck state machine"
}

func (a *ailment) pause() string {
	h := a.host
	h.pause()
	a.atEnd(func() {
		if h.state == hostPaused {
			h.resume()
		}
	})
	return "is paused"
}

// catchUp restarts the server, perhaps without its data. It is then slow to apply entries and chunks.
func (a *ailment) catchUp() string {
	h := a.host
	wipes := a.rng.Chance(1, 2) && h.w.mayLoseData(h)
	if h.crash("crashed"); wipes {
		h.w.checks.loses(h)
		h.disk = newDisk(h)
	}
	d := h.disk
	d.slowApply = a.rng.Duration(500*ms, 2*second)
	a.after(a.rng.Duration(second, 6*second), h.restart)
	a.atEnd(func() { d.slowApply = 0 })
	return fmt.Sprintf("catches up in steps of %v (wiped: %v)", d.slowApply, wipes)
}

func (a *ailment) forget() string {
	a.host.w.net.forget(a.host)
	return "is behind a NAT that forgets its connections"
}

func (a *ailment) remove() string {
	a.host.expelled = true
	if leader := a.host.w.leader(); leader != nil {
		leader.request(asOperator(&wire.Request{Procedure: &wire.RemovePeer{ID: a.host.id}}), func(*wire.Response) {})
	}
	return "is removed, and goes on running"
}

func (a *ailment) afflicts(h *Host) bool { return a != nil && a.host == h }

func (a *ailment) isPeer(h *Host) bool { return h.server && h.w == a.host.w }

// cutFromAgents mostly acts like a stuck proxy, which neither TCP's timeouts nor gossip reveal.
func (a *ailment) cutFromAgents() string {
	if a.host.w.run.Network.TCP && a.rng.Chance(3, 4) {
		a.host.withholdsUntil = a.until
		return "has its responses to agents held up"
	}
	return a.cut(func(h *Host) bool { return !a.isPeer(h) }, true, true)
}

func (a *ailment) peersOrAll() func(*Host) bool {
	return pick(a.rng, a.isPeer, func(*Host) bool { return true })
}

func (a *ailment) anyPeer() *Host {
	return pick(a.rng, slices.DeleteFunc(a.host.w.all(), func(h *Host) bool { return h == a.host || !a.isPeer(h) })...)
}

func (a *ailment) cutFromOne() string {
	peer := a.anyPeer()
	return a.cut(func(h *Host) bool { return h == peer }, true, true)
}

// cut blocks the server's incoming or outgoing links with some hosts.
func (a *ailment) cut(from func(*Host) bool, in, out bool) string {
	var names []string
	for _, h := range a.host.w.all() {
		if h == a.host || !from(h) {
			continue
		}
		if names = append(names, h.name); in {
			a.atEnd(h.w.net.Cut(h.linkTo(a.host)))
		}
		if out {
			a.atEnd(h.w.net.Cut(a.host.linkTo(h)))
		}
	}
	return fmt.Sprintf("is cut off from %v (in: %v, out: %v)", names, in, out)
}
