package forward

import (
	"cmp"
	"maps"
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// A probe that times out causes more probes: of the same server, and of the others. If the cause is overload, those of a
// large fleet keep the servers busy for good. But an overloaded server responds in the end, and a failed one does not.
// So a client agent whose probes keep getting late responses sends fewer, and waits longer for each.

const (
	// leastLeeway is the leeway after two late rounds. One proves nothing, because any stall ends with late responses.
	leastLeeway = time.Second
	// maxLateRounds bounds the leeway at eight seconds.
	maxLateRounds = 5
	// paceKeptFor is how long a probe can still get a response that counts, and how long a late one does.
	paceKeptFor = 30 * time.Second
)

// pace counts rounds of probes. A round ends with the first response to a probe that was sent in it.
type pace struct {
	probes   map[uint64]time.Duration // when those of this round were sent, also if they have timed out
	late     int                      // the late rounds, less the prompt ones
	lateAt   time.Duration            // when the last late one ended
	lateFrom transport.Addr           // and who ended it
}

// timeProbe takes each new attempt. An inquiry queues on purpose, and behind an upload any probe may be late.
func (f *Forwarder) timeProbe(c *Call) {
	probe, is := c.Req.Procedure.(*wire.WhoAreYou)
	if !is || len(probe.Writes) > 0 || f.bytes > Bulk || f.isServer() {
		return
	}
	p := &f.pace
	if p.probes == nil {
		p.probes = map[uint64]time.Duration{}
	}
	maps.DeleteFunc(p.probes, func(_ uint64, sent time.Duration) bool { return f.now-sent > paceKeptFor })
	p.probes[c.attempt.id] = f.now
}

// adjustPace takes each response, also one that no call waits for.
func (f *Forwarder) adjustPace(from transport.Addr, id uint64) {
	p, k := &f.pace, f.contactOf(from)
	sent, timed := p.probes[id]
	if !timed {
		return
	}
	took := max(1, f.now-sent)
	k.fastest = min(cmp.Or(k.fastest, took), took)
	switch p.late = f.lateRounds(); {
	case took <= k.fastest+AttemptTimeout:
		p.late = max(0, p.late-1)
	case p.late == 1 && from == p.lateFrom && f.host.Local.Len() > 1: // calls should rather leave one slow server
		return
	default:
		p.late, p.lateAt, p.lateFrom = min(p.late+1, maxLateRounds), f.now, from
	}
	clear(p.probes)
}

// notePromptWrite takes a step back, because a write that has succeeded in time has passed all queues. An agent sends no
// probes while all is well, so stalls would otherwise add up, however well the servers work in between.
func (f *Forwarder) notePromptWrite(c *Call, resp *wire.Response) {
	if resp.Code == wire.OK && (c.Req.Once() || isRenewal(c.Req)) && f.now-c.attempt.sent <= AttemptTimeout/2 {
		f.pace.late = max(0, f.pace.late-1)
	}
}

func (f *Forwarder) lateRounds() int {
	if f.now > f.pace.lateAt+paceKeptFor {
		return 0
	}
	return f.pace.late
}

// leeway is the least pause between two probes for the same purpose, and the least time that a server gets for one. It
// is 0 unless the servers are overloaded.
func (f *Forwarder) leeway() time.Duration {
	if late := f.lateRounds(); late >= 2 {
		return leastLeeway << (late - 2)
	}
	return 0
}
