package gossipstudy

import (
	"net/netip"
	"slices"

	"concord/sim/pool"
	"concord/sim/study"
	"concord/sim/virtual"
	"concord/swim"
)

// kind is what differs between the members of SWIM and those of another protocol.
type kind interface {
	// found starts the first members, which know each other.
	found([]*pool.Host)
	// start starts a member later, which joins the host's Seeds.
	start(*pool.Host)
	// update makes a member spread its next version. The news is nil if the update is not measured.
	update(h *pool.Host, version int, n *news)
	// state is what a running member believes about a member, or 0 if it has not heard of that member.
	state(h, about *pool.Host) swim.State
	// viewSize counts the members that a running member takes for alive or suspect, with itself.
	viewSize(*pool.Host) int
	typeOf(message []byte) string
	// sumUp adds what only this kind has to the result.
	sumUp()
}

// member is what the events have done to a host.
type member struct {
	absent  bool           // it has not joined yet, or an event has stopped it
	killed  bool           // only its process has ended, so its disk has lost nothing
	home    netip.AddrPort // its address when it was stopped
	updates int

	firstUpdate *news
	failure     *news // of its first crash or kill
}

// do is study.Stage.Do.
func (r *run) do(v study.Verb, host int) (effect bool) {
	h, m := r.w.Hosts[host], &r.members[host]
	if starts := v == study.Join || v == study.Restart; starts != m.absent {
		return false
	}
	switch v {
	case study.Update:
		return r.update(h, m)
	case study.Crash, study.Kill:
		r.stop(v, h, m)
	case study.Restart:
		m.failure.outdated = true
		h.MoveBack(m.home)
		fallthrough
	case study.Join:
		m.absent, h.Seeds = false, r.seeds(h)
		r.kind.start(h)
	}
	return true
}

// update measures no update of the warm-up, and none that comes as the run ends.
func (r *run) update(h *pool.Host, m *member) (effect bool) {
	m.updates++
	var n *news
	if r.measuring && r.w.Now() < r.end {
		n = r.watch(h, 1+m.updates)
		if r.updates = append(r.updates, n); m.firstUpdate == nil {
			m.firstUpdate, r.firstUpdates = n, append(r.firstUpdates, n)
		}
	}
	if h.Up() {
		r.kind.update(h, 1+m.updates, n)
	}
	return h.Up()
}

func (r *run) stop(v study.Verb, h *pool.Host, m *member) {
	if m.failure == nil {
		m.failure = r.watch(h, ofFailure)
		r.failures = append(r.failures, m.failure)
	}
	m.absent, m.killed, m.home = true, v == study.Kill, h.Addr()
	if m.killed {
		h.Crash()
	} else {
		h.PowerOff()
	}
}

// seeds returns the member that a host joins: the first that it can reach, and if possible one that never failed.
func (r *run) seeds(h *pool.Host) []*pool.Host {
	reached := func(o *pool.Host) bool {
		return o.Up() && r.w.Network().Connected(virtual.Link{From: h.Index(), To: o.Index()})
	}
	choices := []func(*pool.Host) bool{func(o *pool.Host) bool { return r.stays(o) && reached(o) }}
	if !r.is(joins) { // in SWIM's experiment, a member that has failed is no part of the group
		choices = append(choices, reached, (*pool.Host).Up)
	}
	for _, suits := range choices {
		if i := slices.IndexFunc(r.w.Hosts, suits); i >= 0 {
			return r.w.Hosts[i : i+1]
		}
	}
	return nil
}

// present returns those of the hosts that should be running.
func (r *run) present(hosts []*pool.Host) []*pool.Host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *pool.Host) bool { return r.members[h.Index()].absent })
}
