package duty

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// Secondary is what the duties of a secondary datacenter need beyond the Server.
type Secondary interface {
	// ReplicationToken is the fingerprint of the agent's replication token. An operator can change it at any time.
	ReplicationToken() string
	// KnownToAll is the greatest number of a command that this datacenter may write now.
	KnownToAll() uint8
	// ReadApplied reads this server's own state, without confirming that it leads.
	ReadApplied(q catalog.Query, done func(*wire.Response))
	// ForgetRefusals makes the server look up the tokens again that it has just refused.
	ForgetRefusals()
	// OtherReplicatesTokens tells whether another server of this datacenter is known to have Config.ReplicatesTokens.
	OtherReplicatesTokens() bool
}

// replica replicates records of the primary datacenter. It begins with a full comparison, and then waits for changes
// since an index. That index is valid only while neither side's state is replaced, so it compares again in each new
// epoch. Once a minute, digests show whether anything else has made the two differ (DESIGN.md).
type replica struct {
	base            // without a deadline while a request is under way, or if there is nothing to replicate
	secondary       Secondary
	cache           *TokenCache
	primary         *PrimaryWatch
	records         replicated
	logger, failure string // the component and the message of the log line about a failure
	// Repaired counts the records that comparisons have changed since this server started.
	Repaired uint64
	progress
}

// progress is the part of a replica that each leader starts anew.
type progress struct {
	running bool
	denied  bool // the primary datacenter rejected the replication token in its last response

	since uint64        // the primary's index that was replicated last; 0: a comparison is due
	epoch catalog.Epoch // that since belongs to
	seen  uint64        // the index of the last response about changes, which never falls within an epoch
	why   resyncReason  // of the comparison that is due
	// kept is what stays although the primary lacks it, as of its last response.
	kept catalog.KeptThrough

	waiting *wire.Read    // the blocking query that is under way
	spoilt  resyncReason  // what has changed the replicas here since this step began
	checkAt time.Duration // when to compare digests

	backoff backoff
	status  wire.Replication
}

// replicated is a kind of record that a replica holds.
type replicated interface {
	// changes is the query for the changes since an index. With a time in Unix nanoseconds, it requests a digest, too.
	changes(since uint64, digestAt int64) catalog.Query
	// write proposes the result of that query.
	write(l Leadership, changes *catalog.Answer, then func(Leadership))
	// compare makes all records equal to the primary's, and finishes with repair.
	compare(l Leadership)
	// paged reports whether a comparison is too expensive to make at each change.
	paged() bool
	// accessChanged is called when the primary datacenter begins to reject the replication token, or to accept it.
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
	// afterAll is an index since which nothing has changed.
	afterAll = 1 << 63
)

// backoff is the pause after a failed request to the primary datacenter. The first ones are short: a new server has
// no route there yet, and until then it refuses the tokens of all clients.
type backoff time.Duration

func (b *backoff) next() time.Duration {
	*b = backoff(min(max(2*time.Duration(*b), 250*time.Millisecond), 5*time.Second))
	return time.Duration(*b)
}

// begin starts over, because a new leader does not know what was replicated.
func (r *replica) begin(enabled bool) {
	if r.at, r.progress = never, (progress{running: enabled}); enabled {
		r.at = r.s.Now()
	}
}

func (r *replica) Follow() { r.at, r.running = never, false }

// changedHere abandons the wait for a change. Any other step finishes first, so that none of its writes follows the
// comparison.
func (r *replica) changedHere(why resyncReason) {
	if !r.running {
		return
	}
	r.spoilt, r.status.Index, r.status.Succeeded = why, 0, 0
	if r.waiting != nil || r.at != never {
		r.waiting, r.at = nil, r.s.Now()
	}
}

// resync makes a comparison the next step. Until it is done, the status reports no success.
func (r *replica) resync(why resyncReason) {
	r.since, r.why, r.at = 0, why, r.s.Now()
	r.status.Index, r.status.Succeeded = 0, 0
	r.cache.recheck()
}

func (r *replica) Tick(l Leadership) {
	if r.spoilt != "" {
		r.resync(r.spoilt)
		r.spoilt = ""
	}
	switch r.at = never; {
	case r.since == 0, l.Now() >= r.checkAt && r.kept != 0: // kept records would make the digests differ
		r.records.compare(l)
	case l.Now() >= r.checkAt:
		r.check(l)
	default:
		r.await(l)
	}
}

// await waits for changes at any server of the primary datacenter. That server may lag behind, so an index that
// has fallen is checked with the primary's leader.
func (r *replica) await(l Leadership) {
	read := &wire.Read{Query: r.records.changes(r.since, 0), Consistency: wire.Stale, MinIndex: r.since,
		Cluster: r.epoch.Cluster, Wait: r.checkAt - l.Now()}
	onResponse := r.onResponse(l, func(l Leadership, resp *wire.Response) {
		if r.diverges(resp) {
			r.checkAt, r.at = l.Now(), l.Now()
			return
		}
		r.advance(l, resp.Answer, func(Leadership) { r.caughtUp(resp.Answer.Index) })
	})
	r.waiting = read
	l.Request(r.toPrimary(read), func(resp *wire.Response) {
		if r.waiting == read {
			r.waiting = nil
			r.noteAccess(l, resp)
			onResponse(resp)
		}
	})
}

// diverges reports whether a response is not from the log that was replicated so far.
func (r *replica) diverges(resp *wire.Response) bool {
	a := resp.Answer
	return a.Epoch.Known() && a.Epoch != r.epoch || a.Index < r.seen || resp.Applied < r.since
}

// advance writes the changes in a response. Without an epoch they may be those of a restore, which no index shows.
// Only a comparison finds the records that are kept.
func (r *replica) advance(l Leadership, a *catalog.Answer, then func(Leadership)) {
	switch r.seen = a.Index; {
	case a.Index <= r.since:
		then(l)
	case !a.Epoch.Known() && !r.records.paged(), r.kept != 0:
		r.records.compare(l)
	default:
		r.records.write(l, a, then)
	}
}

// check gets the changes together with a digest of the same state. So the digest here must be equal once they are
// written, however busy the primary datacenter is.
func (r *replica) check(l Leadership) {
	wall := l.Wall().UnixNano()
	r.readPrimary(l, r.records.changes(r.since, wall), func(l Leadership, resp *wire.Response) {
		theirs := resp.Answer
		if r.checkAt = l.Now() + checkInterval; r.diverges(resp) {
			if r.resync(replacedThere); theirs.Epoch.Known() && !r.epoch.Known() {
				r.why = "" // it was upgraded
			}
			return
		}
		r.advance(l, theirs, func(l Leadership) {
			r.readOwn(l, r.records.changes(afterAll, wall), func(_ Leadership, own *wire.Response) {
				if own.Answer.Digest != theirs.Digest {
					r.resync(diverged)
					return
				}
				r.caughtUp(theirs.Index)
			})
		})
	})
}

// readPrimary reads in the primary datacenter, which responds only while it has a leader.
func (r *replica) readPrimary(l Leadership, q catalog.Query, then func(Leadership, *wire.Response)) {
	l.Request(r.toPrimary(&wire.Read{Query: q}), func(resp *wire.Response) {
		if r.noteAccess(l, resp); l.Lasts() {
			resp, r.kept = r.primary.admit(resp)
		}
		r.onResponse(l, then)(resp)
	})
}

// noteAccess notes whether the primary datacenter accepts the replication token.
func (r *replica) noteAccess(l Leadership, resp *wire.Response) {
	if denied := resp.Code == wire.Denied; l.Lasts() && denied != r.denied && (denied || resp.Code == wire.OK) {
		r.denied = denied
		r.records.accessChanged()
	}
}

// readOwn reads in this datacenter, and sees all that earlier leaders wrote.
func (r *replica) readOwn(l Leadership, q catalog.Query, then func(Leadership, *wire.Response)) {
	l.Request(&wire.Request{Trusted: true, Read: &wire.Read{Query: q}}, r.onResponse(l, then))
}

// readBoth reads all records of both datacenters.
func (r *replica) readBoth(l Leadership, then func(l Leadership, theirs, own *catalog.Answer)) {
	all := r.records.changes(0, 0)
	r.readPrimary(l, all, func(l Leadership, theirs *wire.Response) {
		r.readOwn(l, all, func(l Leadership, own *wire.Response) { then(l, theirs.Answer, own.Answer) })
	})
}

func (r *replica) toPrimary(read *wire.Read) *wire.Request {
	return &wire.Request{Read: read, Datacenter: r.cfg.Primary, Token: r.secondary.ReplicationToken()}
}

// describe returns the status for operators, or nil if this kind of record is not replicated.
func (r *replica) describe(enabled, tokens bool) *wire.Replication {
	if !enabled {
		return nil
	}
	status := r.status
	status.Source, status.Tokens, status.Lost = r.cfg.Primary, tokens, string(r.primary.Lost())
	status.Denied = r.denied
	_, status.Running = r.s.Leadership()
	return &status
}

func (r *replica) onResponse(l Leadership, then func(Leadership, *wire.Response)) func(*wire.Response) {
	return l.still(func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			r.failed(resp.Err)
			return
		}
		then(l, resp)
	})
}

// proposeAll proposes commands one after the other, so that other writes come between them.
func proposeAll[C catalog.Command](r *replica, l Leadership, commands []C, then func(Leadership)) {
	if len(commands) == 0 {
		then(l)
		return
	}
	l.Propose(commands[0], r.onResponse(l, func(l Leadership, done *wire.Response) {
		if done.Result.Err != "" {
			r.failed(done.Result.Err)
			return
		}
		proposeAll(r, l, commands[1:], then)
	}))
}

// repair finishes a comparison. theirs is the primary's state, and differing counts the records that differ from it.
func repair[C catalog.Command](r *replica, l Leadership, commands []C, differing int, theirs *catalog.Answer) {
	if differing == 0 {
		commands = nil
	}
	if r.why == "" && theirs.Epoch.Replaces(r.epoch) { // requests failed while it was replaced
		r.why = replacedThere
		r.cache.recheck()
	}
	proposeAll(r, l, commands, func(l Leadership) {
		r.report(differing)
		r.since, r.epoch, r.seen, r.why = 0, theirs.Epoch, 0, ""
		if !r.records.paged() { // a page has the index of the whole state
			r.seen = theirs.Index
		}
		r.checkAt = l.Now() + checkInterval
		r.caughtUp(theirs.Index)
	})
}

// report logs and counts what a comparison has changed, unless it was the first one.
func (r *replica) report(records int) {
	switch {
	case r.why == "", r.why == diverged && records == 0:
		return
	case r.why == diverged:
		r.s.Log(Warn, r.logger, "repaired a replica that differed from the primary datacenter", "records", records)
		r.status.Failed, r.status.Error = r.s.Wall().UnixNano(), string(diverged)
	default:
		r.s.Log(Info, r.logger, "resynchronised with the primary datacenter", "reason", string(r.why), "records", records)
	}
	r.Repaired += uint64(records)
}

func (r *replica) caughtUp(index uint64) {
	r.since, r.at, r.backoff = max(r.since, index), r.s.Now(), 0
	if r.spoilt == "" {
		r.status.Index, r.status.Succeeded = r.since, r.s.Wall().UnixNano()
	}
}

func (r *replica) failed(why string) {
	r.s.Log(Warn, r.logger, r.failure, "error", why)
	r.since, r.at = 0, r.s.Now()+r.backoff.next()
	r.status.Failed, r.status.Error = r.s.Wall().UnixNano(), why
}
