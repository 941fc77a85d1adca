package node

import (
	"time"

	"concord/catalog"
	"concord/wire"
)

// primaryCopy makes the leader of another datacenter replicate records of the primary one. It begins with a full
// comparison, and then waits for changes since an index. That index is only good while neither side's state is
// replaced, so it compares again in each new epoch. Once a minute, digests show whether anything else has made the two
// differ (DESIGN.md).
type primaryCopy struct {
	timer   // when to ask again; never: an answer is on its way, or there is nothing to copy
	s       *server
	records replicated
	running bool
	denied  bool // the primary datacenter rejected the replication token when it last answered

	since uint64        // index of the primary datacenter that was copied last; 0: a comparison is due
	epoch catalog.Epoch // that since belongs to
	seen  uint64        // index of the last answer about changes, which never falls within an epoch
	why   resyncReason  // of the comparison that is due

	waiting  *wire.Read // the blocking read that is under way
	replaced bool       // a restore has replaced the state here since this step began
	// When to compare digests, and when the records, if the primary datacenter has no digests.
	checkAt, compareAt time.Duration

	pause    copyPause
	status   wire.Replication
	repaired uint64 // records that comparisons have changed since this server started

	logger, failure string // what the log says if it fails
}

// replicated are the records that a primaryCopy is about.
type replicated interface {
	// changes asks for what has changed since an index. With a time by the wall clock, it asks for a digest, too.
	changes(since uint64, digestAt time.Duration) catalog.Query
	// write takes over the answer to that query.
	write(l leadership, changes *catalog.Answer, then func(leadership))
	// compare makes all records equal to the primary's, and ends with repair.
	compare(l leadership)
	// paged tells whether a comparison is too expensive to make at each change.
	paged() bool
	// accessChanged tells that the primary datacenter has begun to reject the replication token, or to accept it.
	accessChanged()
}

// resyncReason says why a replica is compared again; empty: the leader is new, or a request has failed.
type resyncReason string

const (
	restoredHere  resyncReason = "this datacenter was restored from a snapshot"
	replacedThere resyncReason = "the primary datacenter was restored, rebuilt or recovered"
	diverged      resyncReason = "the periodic comparison found records that differ from the primary datacenter's"
)

const (
	// checkInterval is the time between two comparisons of digests.
	checkInterval = time.Minute
	// A primary datacenter of an earlier release has neither digests nor epochs. So all records are compared after each
	// compareInterval, and requests wait only for blindWait, after which a falling index shows.
	compareInterval = 5 * time.Minute
	blindWait       = 10 * time.Second
	// afterAll is an index since which nothing has changed.
	afterAll = 1 << 63
)

// copyPause is the pause after a failure to copy from the primary datacenter. The first ones are short: a new server
// knows no way there yet, and until then it refuses the tokens of all clients.
type copyPause time.Duration

func (p *copyPause) next() time.Duration {
	*p = copyPause(min(max(2*time.Duration(*p), 250*time.Millisecond), 5*time.Second))
	return time.Duration(*p)
}

func newPrimaryCopy(s *server, records replicated, logger, failure string) primaryCopy {
	return primaryCopy{timer: timer{never}, s: s, records: records, logger: logger, failure: failure}
}

// begin is for a new leader, which does not know what was copied.
func (p *primaryCopy) begin(copies bool) {
	repaired := p.repaired
	*p = newPrimaryCopy(p.s, p.records, p.logger, p.failure)
	if p.running, p.repaired = copies, repaired; copies {
		p.at = p.s.n.now
	}
}

func (p *primaryCopy) follow() { p.at, p.running = never, false }

// restored abandons the wait for a change. Any other step ends first, so that none of its writes follows the
// comparison.
func (p *primaryCopy) restored() {
	if !p.running {
		return
	}
	p.replaced, p.status.Index, p.status.Succeeded = true, 0, 0
	if p.waiting != nil || p.at != never {
		p.waiting, p.at = nil, p.s.n.now
	}
}

// resync makes a comparison the next step. Until it ends, the status reports no success.
func (p *primaryCopy) resync(why resyncReason) {
	p.since, p.why, p.at = 0, why, p.s.n.now
	p.status.Index, p.status.Succeeded = 0, 0
	p.s.guests.recheck()
}

func (p *primaryCopy) tick(l leadership) {
	if p.replaced {
		p.replaced = false
		p.resync(restoredHere)
	}
	switch p.at = never; {
	case p.since == 0:
		p.records.compare(l)
	case l.n.now >= p.checkAt:
		p.check(l)
	default:
		p.await(l)
	}
}

// await waits for changes at any server of the primary datacenter. That may lag behind, so only its leader is believed
// that the index has fallen.
func (p *primaryCopy) await(l leadership) {
	read := &wire.Read{Query: p.records.changes(p.since, 0), Consistency: wire.Stale, MinIndex: p.since,
		Cluster: p.epoch.Cluster, Wait: p.checkAt - l.n.now}
	if !p.epoch.Known() {
		read.Wait = min(read.Wait, blindWait)
	}
	answered := p.answered(l, func(l leadership, resp *wire.Response) {
		if p.broken(resp) {
			p.checkAt, p.at = l.n.now, l.n.now
			return
		}
		p.advance(l, resp.Answer, func(leadership) { p.copied(resp.Answer.Index) })
	})
	p.waiting = read
	l.n.ask(l.n.toPrimary(read), func(resp *wire.Response) {
		if p.waiting == read {
			p.waiting = nil
			p.noteAccess(l, resp)
			answered(resp)
		}
	})
}

// broken tells whether an answer is not from the history that was copied so far.
func (p *primaryCopy) broken(resp *wire.Response) bool {
	a := resp.Answer
	return a.Epoch.Known() && a.Epoch != p.epoch || a.Index < p.seen || resp.Applied < p.since
}

// advance takes over the changes in an answer. Without an epoch they may be those of a restore, which no index shows.
func (p *primaryCopy) advance(l leadership, a *catalog.Answer, then func(leadership)) {
	switch p.seen = a.Index; {
	case a.Index <= p.since:
		then(l)
	case !a.Epoch.Known() && !p.records.paged():
		p.records.compare(l)
	default:
		p.records.write(l, a, then)
	}
}

// check gets the changes together with a digest of the same state. So the digest here must be equal once they are
// written, however busy the primary datacenter is.
func (p *primaryCopy) check(l leadership) {
	wall := l.n.wall
	p.ask(l, p.records.changes(p.since, wall), func(l leadership, resp *wire.Response) {
		theirs := resp.Answer
		if p.checkAt = l.n.now + checkInterval; p.broken(resp) {
			if p.resync(replacedThere); theirs.Epoch.Known() && !p.epoch.Known() {
				p.why = "" // it was upgraded
			}
			return
		}
		p.advance(l, theirs, func(l leadership) {
			if theirs.Digest == "" {
				if p.copied(theirs.Index); l.n.now >= p.compareAt {
					p.since, p.why = 0, diverged
				}
				return
			}
			p.askOwn(l, p.records.changes(afterAll, wall), func(_ leadership, own *wire.Response) {
				if own.Answer.Digest != theirs.Digest {
					p.resync(diverged)
					return
				}
				p.copied(theirs.Index)
			})
		})
	})
}

// ask asks the primary datacenter, which answers only while it has a leader.
func (p *primaryCopy) ask(l leadership, q catalog.Query, then func(leadership, *wire.Response)) {
	l.n.ask(l.n.toPrimary(&wire.Read{Query: q}), func(resp *wire.Response) {
		p.noteAccess(l, resp)
		p.answered(l, then)(resp)
	})
}

// noteAccess notes whether the primary datacenter accepts the replication token.
func (p *primaryCopy) noteAccess(l leadership, resp *wire.Response) {
	if denied := resp.Code == wire.Denied; l.lasts() && denied != p.denied && (denied || resp.Code == wire.OK) {
		p.denied = denied
		p.records.accessChanged()
	}
}

// askOwn asks this datacenter, with all that earlier leaders wrote.
func (p *primaryCopy) askOwn(l leadership, q catalog.Query, then func(leadership, *wire.Response)) {
	l.n.ask(&wire.Request{Trusted: true, Read: &wire.Read{Query: q}}, p.answered(l, then))
}

// askBoth reads all records of both datacenters.
func (p *primaryCopy) askBoth(l leadership, then func(l leadership, theirs, own *catalog.Answer)) {
	all := p.records.changes(0, 0)
	p.ask(l, all, func(l leadership, theirs *wire.Response) {
		p.askOwn(l, all, func(l leadership, own *wire.Response) { then(l, theirs.Answer, own.Answer) })
	})
}

// toPrimary is a read in the datacenter that this one copies.
func (n *Node) toPrimary(read *wire.Read) *wire.Request {
	return &wire.Request{Read: read, Datacenter: n.cfg.ACL.Primary, Token: n.local.Tokens().Replication}
}

func (p *primaryCopy) answered(l leadership, then func(leadership, *wire.Response)) func(*wire.Response) {
	return l.still(func(l leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			p.failed(resp.Err)
			return
		}
		then(l, resp)
	})
}

// take proposes commands one after the other, so that other writes come between them.
func take[C catalog.Command](p *primaryCopy, l leadership, commands []C, then func(leadership)) {
	if len(commands) == 0 {
		then(l)
		return
	}
	l.propose(commands[0], p.answered(l, func(l leadership, done *wire.Response) {
		if done.Result.Err != "" {
			p.failed(done.Result.Err)
			return
		}
		take(p, l, commands[1:], then)
	}))
}

// repair ends a comparison with the state of an answer, from which so many records differ.
func repair[C catalog.Command](p *primaryCopy, l leadership, commands []C, differing int, theirs *catalog.Answer) {
	if differing == 0 {
		commands = nil
	}
	if p.why == "" && theirs.Epoch.Replaces(p.epoch) { // requests failed while it was replaced
		p.why = replacedThere
		p.s.guests.recheck()
	}
	take(p, l, commands, func(l leadership) {
		p.report(differing)
		p.since, p.epoch, p.seen, p.why = 0, theirs.Epoch, 0, ""
		if !p.records.paged() { // a page has the index of the whole state
			p.seen = theirs.Index
		}
		p.checkAt, p.compareAt = l.n.now+checkInterval, l.n.now+compareInterval
		p.copied(theirs.Index)
	})
}

// report logs and counts what a comparison has changed, unless that was the first copy.
func (p *primaryCopy) report(records int) {
	switch n := p.s.n; {
	case p.why == "", p.why == diverged && records == 0:
		return
	case p.why == diverged:
		n.log(Warn, p.logger, "repaired a replica that differed from the primary datacenter", "records", records)
		p.status.Failed, p.status.Error = int64(n.wall), string(diverged)
	default:
		n.log(Info, p.logger, "resynchronised with the primary datacenter", "reason", string(p.why), "records", records)
	}
	p.repaired += uint64(records)
}

func (p *primaryCopy) copied(index uint64) {
	p.since, p.at, p.pause = max(p.since, index), p.s.n.now, 0
	if !p.replaced {
		p.status.Index, p.status.Succeeded = p.since, int64(p.s.n.wall)
	}
}

func (p *primaryCopy) failed(why string) {
	p.s.n.log(Warn, p.logger, p.failure, "error", why)
	p.since, p.at = 0, p.s.n.now+p.pause.next()
	p.status.Failed, p.status.Error = int64(p.s.n.wall), why
}
