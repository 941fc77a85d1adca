package forward

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// A blocking query without a response looks the same whether nothing has changed, or its server is behind, paused or
// out of reach. So an agent asks each server at which reads wait for its age. One probe serves all those reads.

// source is a server at which reads of this agent wait, or whose state was old.
type source struct {
	suspicion
	addr       transport.Addr
	datacenter string                   // empty: this one
	probed     time.Duration            // when the last probe began
	missed     time.Duration            // when a probe last got no response
	probeAt    time.Duration            // when its state could reach MaxAge
	busy       bool                     // a probe or a comparison is under way
	confirmed  map[string]time.Duration // by datacenter: until when the stale reads that wait there missed nothing
	readers    readers
	connection connection
}

// probeGap is the least time between two probes for which no reader has asked.
const probeGap = 500 * time.Millisecond

func (f *Forwarder) sourceAt(server transport.Addr, datacenter string) *source {
	w := &f.waiting
	if w.sources[server] == nil {
		w.sources[server] = &source{addr: server, datacenter: datacenter, readers: readers{since: never}}
	}
	return w.sources[server]
}

// sourceOf is the target of a call's latest attempt.
func (f *Forwarder) sourceOf(c *Call) *source {
	if f.goesAbroad(c) {
		return f.sourceAt(c.attempt.target, c.Req.Datacenter)
	}
	return f.sourceAt(c.attempt.target, "")
}

// goesAbroad reports whether the target of a call's latest attempt is in another datacenter.
func (f *Forwarder) goesAbroad(c *Call) bool {
	return f.crosses(c.Req) && !f.isDetour(c.attempt.target, c.Req)
}

// probeSource asks a source for its age. The probe takes the connection of the reads, so its response proves that no
// earlier one is stuck. It may wait there behind a large response, so a server is silent only if it also misses a probe
// on the connection for urgent requests.
func (f *Forwarder) probeSource(s *source) {
	s.busy, s.probed = true, f.now
	waiting := slices.Sorted(slices.Values(s.readers.datacenters))
	if len(waiting) == 0 {
		waiting = []string{s.datacenter}
	}
	f.askAge(s.addr, s.datacenter, waiting, func(resp *wire.Response) {
		if !responded(resp) {
			s.missed = f.now
			f.askAge(s.addr, s.datacenter, nil, func(resp *wire.Response) { f.onSourceProbed(s, resp) })
			return
		}
		if resp.Reply != nil && len(resp.Reply.Ages) == len(waiting) {
			f.followConnection(s, resp.Reply.Conn)
			s.confirmed = map[string]time.Duration{}
			for i, datacenter := range waiting {
				s.confirmed[datacenter] = s.probed - resp.Reply.Ages[i]
			}
		}
		f.onSourceProbed(s, resp)
	})
}

func (f *Forwarder) onSourceProbed(s *source, resp *wire.Response) {
	switch age, known := ageIn(resp); {
	case !responded(resp):
		f.noteSilent(s.addr)
		f.compareSource(s, UnknownAge)
	case !known: // it is too busy to tell
		f.restSource(s, comparisonInterval)
	case age >= MaxAge:
		s.begin(f.now + comparisonHold)
		f.compareSource(s, age)
	default:
		s.old = false
		f.restSource(s, max(probeGap, MaxAge-age))
	}
}

func (f *Forwarder) restSource(s *source, pause time.Duration) {
	s.busy, s.probeAt = false, f.now+max(pause, f.leeway())
	f.endHold(&s.suspicion)
	f.sweepBy(f.now)
}

// oldResponse is the response to a stale read, while the read waits for a comparison of its source.
type oldResponse struct {
	resp    *wire.Response // nil: the read has moved on
	source  *source
	arrived time.Duration
}

// holdIfOld takes the response to a stale read, and reports whether it keeps that back until it is known whether another
// server is fresher. It does so only once for each read.
func (f *Forwarder) holdIfOld(c *Call, resp *wire.Response) bool {
	ofTarget := !f.forOtherDatacenter(c.Req) || f.goesAbroad(c)
	if resp.LastContact < MaxAge || !MayMove(c.Req) || !ofTarget {
		return false
	}
	s, network := f.sourceOf(c), f.host.Clock.RoundTrip(c.attempt.target)
	if c.BlockUntil == 0 {
		network = f.now - c.attempt.sent
	}
	first := !s.old
	if s.begin(f.now + comparisonHold + min(3*network, ageTimeout)); first && !s.busy {
		f.compareSource(s, resp.LastContact)
	}
	if c.retries.old != nil || !f.holdForComparison(c, &s.suspicion, resp.LastContact) {
		return false
	}
	c.retries.old = &oldResponse{resp, s, f.now}
	return true
}

// keepsOld deals with a read that holdIfOld has held, and reports false if it is to be routed again. Without a fresher
// server it gets the old response, because another attempt might get none.
func (f *Forwarder) keepsOld(c *Call) bool {
	old := c.retries.old
	if old == nil || old.resp == nil {
		return false
	}
	if !old.source.old {
		old.resp = nil
		return false
	}
	if !f.holdForComparison(c, &old.source.suspicion, old.resp.LastContact) {
		old.resp.LastContact += f.now - old.arrived
		f.respond(c, old.resp)
	}
	return true
}

// compareSource moves the readers of a source whose state has some age, if other servers are fresher.
func (f *Forwarder) compareSource(s *source, age time.Duration) {
	others := f.host.Local.All()
	if s.datacenter != "" {
		others = f.host.Remote.All(s.datacenter)
	}
	others = slices.DeleteFunc(others, func(a transport.Addr) bool { return a == s.addr })
	s.busy = true
	f.compare(age, s.datacenter, others, func(fresher []transport.Addr) {
		if f.restSource(s, comparisonInterval); len(fresher) == 0 {
			return
		}
		for _, other := range others {
			if !slices.Contains(fresher, other) {
				f.host.Remote.Failed(f.now, other)
			}
		}
		f.demote(s.addr)
		f.host.Local.Prefer(fresher[0])
		f.leaveSource(s)
	})
}

// leaveSource takes back the reads that now have another server. A default read at the leader has none.
func (f *Forwarder) leaveSource(s *source) {
	s.old = false
	f.recallWaiting(s, func(c *Call) bool { return f.crosses(c.Req) || f.pick(c) != s.addr })
}

func (f *Forwarder) recallWaiting(s *source, which func(*Call) bool) {
	for _, id := range f.attemptsOf(func(c *Call) bool { return c.attempt.target == s.addr && f.waits(c) }) {
		if c := f.sent[id]; c != nil && which(c) {
			f.renewHold(c)
			f.step(c, recalled, input{})
		}
	}
}
