package gossipstudy

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"concord/gossip"
	"concord/sim/pool"
	"concord/sim/study"
	"concord/sim/virtual"
	"concord/swim"
)

// member is what the events have done to a host.
type member struct {
	absent  bool           // it has not joined yet, or an event has stopped it
	home    netip.AddrPort // its address when it was stopped
	updates int
	failure *news // of its first crash or kill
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
		h.Start()
	}
	return true
}

func (r *run) update(h *pool.Host, m *member) (effect bool) {
	if m.updates++; m.updates == 1 {
		r.updates = append(r.updates, r.watch(h, func(m *swim.Member) bool { return m.Tags["version"] != "" }))
	}
	if !h.Up() {
		return false
	}
	h.Tags = map[string]string{"version": strconv.Itoa(1 + m.updates)}
	h.Do(func(p *gossip.Pool, now time.Duration) {
		_ = p.SetTags(now, h.Tags) // they are small, and the member has not left
	})
	return true
}

func (r *run) stop(v study.Verb, h *pool.Host, m *member) {
	if m.failure == nil {
		m.failure = r.watch(h, func(m *swim.Member) bool { return m.State == swim.StateDead })
		r.failures = append(r.failures, m.failure)
	}
	m.absent, m.home = true, h.Addr()
	if v == study.Kill {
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
