package forward

import (
	"maps"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// waitingReads knows where the reads of this agent wait, and up to which time they have missed nothing. A sweep over all
// calls finds that out, so a single call needs no bookkeeping.
type waitingReads struct {
	sources        map[transport.Addr]*source
	confirmed      map[audience]time.Duration // the earliest times.confirmed of its reads
	askers         []asker
	sweepAt, swept time.Duration
}

// audience is the blocking stale reads for a datacenter, either of this agent or of the others. Each is confirmed only
// as often as it needs, so one must not count for the other.
type audience struct {
	datacenter string
	relayed    bool
}

// readers describes the calls that the last sweep found at a source.
type readers struct {
	since       time.Duration // when the first was sent; never: there is none
	datacenters []string      // of the blocking stale reads
	relayed     bool          // another agent has sent one of those
}

// asker is a call of Confirm or Confirmed.
type asker struct {
	datacenter string
	at         time.Duration
	probes     bool // otherwise the regular probes are enough for it
	done       func(time.Duration)
}

const (
	// quietWait is how long a call waits before its server is probed for its sake.
	quietWait = time.Second
	// evaluationTime is how long a server may take to find that a new blocking query has missed a change.
	evaluationTime = 100 * time.Millisecond
	// earlyProbe is by how much a reader may bring a regular probe forward, so that it need not report more than MaxAge.
	earlyProbe = time.Second
	// sweepPause is the least time between two sweeps, for each sent call.
	sweepPause = 2 * time.Microsecond
)

func newWaitingReads() waitingReads {
	return waitingReads{sources: map[transport.Addr]*source{}, confirmed: map[audience]time.Duration{}, sweepAt: never}
}

// waits reports whether a call depends on probes to leave its server. Other reads are soon overdue, writes must not
// move, and a request of Ask has no other server.
func (f *Forwarder) waits(c *Call) bool {
	return (c.BlockUntil != 0 || f.crosses(c.Req)) && c.times.holdUntil != 0 && c.Req.At == "" && !c.Req.Once()
}

func blocksStale(c *Call) bool {
	_, lists := c.Req.Procedure.(*wire.Datacenters) // the agent's cache follows them like a stale read
	return c.BlockUntil != 0 && (lists || c.Req.Read != nil && c.Req.Read.Consistency == wire.Stale)
}

// named gives this datacenter the empty name, which most requests use.
func (f *Forwarder) named(datacenter string) string {
	if datacenter == f.Datacenter {
		return ""
	}
	return datacenter
}

// noteWaiting takes a call that is sent or held.
func (f *Forwarder) noteWaiting(c *Call) {
	if f.waits(c) {
		f.lowerConfirmed(c)
		f.sweepBy(f.now + probeGap)
	}
}

func (f *Forwarder) lowerConfirmed(c *Call) {
	if !blocksStale(c) {
		return
	}
	all, of := f.waiting.confirmed, audience{f.named(c.Req.Datacenter), c.relayed}
	if at, has := all[of]; !has || c.times.confirmed < at {
		all[of] = c.times.confirmed
	}
}

func (f *Forwarder) sweepBy(at time.Duration) {
	w := &f.waiting
	w.sweepAt = min(w.sweepAt, max(at, w.swept+sweepPause*time.Duration(len(f.sent))))
}

func (f *Forwarder) sweep() {
	w := &f.waiting
	if f.now < w.sweepAt {
		return
	}
	w.sweepAt, w.swept = never, f.now
	clear(w.confirmed)
	for _, s := range w.sources {
		s.readers = readers{since: never}
	}
	if server := f.standIn.server; server != "" {
		f.sourceAt(server, "").readers.since = 0
	}
	for _, c := range f.sent {
		if f.waits(c) {
			f.countReader(f.sourceOf(c), c)
		}
	}
	for c := range f.held.all {
		f.noteWaiting(c)
	}
	for _, server := range slices.Sorted(maps.Keys(w.sources)) {
		f.attend(w.sources[server])
	}
	f.answerAskers()
}

func (f *Forwarder) countReader(s *source, c *Call) {
	r, datacenter := &s.readers, f.named(c.Req.Datacenter)
	if r.since = min(r.since, c.attempt.sent); !blocksStale(c) {
		return
	}
	if r.relayed = r.relayed || c.relayed; !slices.Contains(r.datacenters, datacenter) {
		r.datacenters = append(r.datacenters, datacenter)
	}
	if at := s.confirmed[datacenter]; at > c.attempt.sent && at > s.arrivalOf(c, f.now)+evaluationTime {
		c.times.confirmed = max(c.times.confirmed, at)
	}
	f.lowerConfirmed(c)
}

// arrivalOf is when a read reached a source that has since responded to a later probe. A source cannot vouch for a read
// at its arrival, least of all a relay. A read normally arrives at once. After trouble it may have waited for its
// connection, and then only that response bounds the time.
func (s *source) arrivalOf(c *Call, now time.Duration) time.Duration {
	a := &c.attempt
	switch repeated := a.sent > c.times.confirmed+evaluationTime; {
	case a.arrived != 0:
	case repeated || s.missed > a.sent:
		a.arrived = now
	default:
		a.arrived = a.sent
	}
	return a.arrived
}

// attend probes a source if that is due, and forgets one that no longer matters.
func (f *Forwarder) attend(s *source) {
	due, r := s.probeAt, &s.readers
	switch {
	case s.busy:
		return
	case s.old && f.levelOf(s.addr) != 0: // the comparisons go on, so that no further read has to wait for one
	case r.since == never:
		delete(f.waiting.sources, s.addr)
		return
	case slices.ContainsFunc(f.waiting.askers, func(a asker) bool { return a.hastens(s) }):
		due = f.now
	case r.relayed: // the probes of the first agents are answered from this one's, without a wait
		due = s.probed + probeGap
	default:
		due = max(due, r.since+quietWait)
	}
	if due > f.now {
		f.sweepBy(due)
		return
	}
	f.probeSource(s)
}

func (a *asker) hastens(s *source) bool {
	return a.at > s.probed && a.concerns(s) && (a.probes || s.probeAt <= a.at+earlyProbe)
}

func (a *asker) concerns(s *source) bool {
	return !s.old && slices.Contains(s.readers.datacenters, a.datacenter)
}

func (f *Forwarder) answerAskers() {
	w := &f.waiting
	askers := w.askers
	w.askers = nil
	for _, a := range askers {
		waits := false
		for _, s := range w.sources {
			waits = waits || s.busy && a.concerns(s)
		}
		if waits {
			w.askers = append(w.askers, a)
			continue
		}
		a.done(f.confirmedUntil(audience{datacenter: a.datacenter}))
	}
}

// confirmedUntil is the time up to which an audience has missed no commit. Some of its reads may wait at this server:
// those of other agents even while there is a stand-in.
func (f *Forwarder) confirmedUntil(of audience) time.Duration {
	at, has := f.waiting.confirmed[of]
	if !has {
		at = f.now
	}
	if of.datacenter == "" && f.isServer() && (of.relayed || f.standIn.server == "") {
		at = min(at, f.host.Server.Fresh())
	}
	return at
}

// Confirm probes the servers at which stale reads for a datacenter wait, and then calls done with a time. Each such
// read that began before that time has missed no commit up to it.
func (f *Forwarder) Confirm(datacenter string, done func(time.Duration)) {
	f.addAsker(asker{f.named(datacenter), f.now, true, done})
}

// Confirmed is Confirm without a probe of its own. In a healthy cluster, the time is at most MaxAge ago.
func (f *Forwarder) Confirmed(datacenter string, done func(time.Duration)) {
	f.addAsker(asker{f.named(datacenter), f.now, false, done})
}

func (f *Forwarder) addAsker(a asker) {
	f.waiting.askers = append(f.waiting.askers, a)
	f.sweepBy(f.now)
}

// WaitingAges responds to wire.WhoAreYou.Waiting at a server. The reads of another server of this datacenter are never
// relayed to a stand-in. If they counted those that are, two servers could hold each other's ages back for good.
func (f *Forwarder) WaitingAges(datacenters []string, forServer bool) []time.Duration {
	var ages []time.Duration
	for _, datacenter := range datacenters {
		if datacenter = f.named(datacenter); datacenter == "" && forServer {
			ages = append(ages, f.ownAge())
			continue
		}
		ages = append(ages, AgeAt(f.now, f.confirmedUntil(audience{datacenter, true})))
	}
	return ages
}
