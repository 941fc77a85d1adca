package gossipstudy

import (
	"concord/gossip"
	"concord/sim/pool"
	"concord/sim/virtual"
	"concord/swim"
)

// observer notes when members learn news, and whom they declare failed.
type observer struct {
	w    *pool.World
	slow int

	watched []*news // that may still spread

	declared                  []bool // failed, by any member
	mistakes, healthyMistakes float64
	probed, unanswered        float64 // of members that have ended, less those before the measurement
}

func newObserver(s *Setup) observer { return observer{slow: s.Slow, declared: make([]bool, s.Members)} }

// reset forgets what happened before the measurement.
func (o *observer) reset() {
	clear(o.declared)
	o.mistakes, o.healthyMistakes = 0, 0
	all, failed := o.probes()
	o.probed, o.unanswered = o.probed-all, o.unanswered-failed
}

func (o *observer) healthy(h *pool.Host) bool { return h.Up() && h.Index() >= o.slow }

func (o *observer) stays(h *pool.Host) bool { return h.Up() && !o.declared[h.Index()] }

func (o *observer) stay() (members float64) {
	for _, h := range o.w.Hosts {
		if o.stays(h) {
			members++
		}
	}
	return members
}

// probes counts those of all members that were answered or failed, and the latter.
func (o *observer) probes() (all, failed float64) {
	all, failed = o.probed, o.unanswered
	for _, h := range o.w.Hosts {
		if h.Up() && h.Pool != nil {
			s := h.Pool.Stats()
			all, failed = all+float64(s.ProbesAnswered+s.ProbesFailed), failed+float64(s.ProbesFailed)
		}
	}
	return all, failed
}

// Died implements pool.Observer.
func (o *observer) Died(h *pool.Host) {
	for _, n := range o.watched {
		if !n.outdated {
			n.lose(h)
		}
	}
	if h.Pool == nil {
		return
	}
	s := h.Pool.Stats()
	o.probed, o.unanswered = o.probed+float64(s.ProbesAnswered+s.ProbesFailed), o.unanswered+float64(s.ProbesFailed)
}

// Did implements pool.Observer.
func (o *observer) Did(h *pool.Host, out *gossip.Output) {
	if out == nil {
		return
	}
	if out.Stop != nil {
		o.w.After(0, "stop", virtual.NoHost, h.Crash)
	}
	if len(out.Events)+len(out.Notices) > 0 {
		for _, n := range o.watched {
			n.askSWIM(h, o.w.Now())
		}
	}
	for i := range out.Events {
		if e := &out.Events[i]; e.Type == swim.EventFailed {
			o.failed(h, o.w.Host(e.Member.Name))
		}
	}
}

// failed notes that a member declared another one failed.
func (o *observer) failed(by, other *pool.Host) {
	o.declared[other.Index()] = true
	if o.healthy(other) {
		if o.mistakes++; o.healthy(by) {
			o.healthyMistakes++
		}
	}
}
