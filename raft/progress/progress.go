// Package progress is a leader's knowledge of one follower's log: how far it matches, which messages are on their way,
// and how fast to send. All transitions between the values of [State] happen in this package.
package progress

import "concord/internal/invariant"

// State tells how a leader sends entries to a follower.
type State uint8

const (
	// Probe sends one message at a time, to find where the logs agree.
	Probe State = iota + 1
	// Replicate pipelines: it sends before earlier messages are answered.
	Replicate
	// Snapshot sends no entries: the follower needs entries that the log no longer has.
	Snapshot
)

// String returns the state's name.
func (s State) String() string {
	switch s {
	case Probe:
		return "probe"
	case Replicate:
		return "replicate"
	case Snapshot:
		return "snapshot"
	default:
		return "unknown"
	}
}

// Progress is a follower as its leader sees it. Its fields are changed by its methods only.
type Progress struct {
	// Match is the highest index where the follower's disk is known to match the leader's log.
	Match uint64
	// Next is the index of the next entry to send.
	Next uint64
	// Received is the follower's last index as the follower last reported it, on disk or not.
	Received uint64

	state     State
	inflight  window
	probeSent bool
	probe     flight // the entries that went with it
}

// New returns the Progress of a follower about which nothing is known, and guesses that the follower's log ends just
// before index next. At most maxInflight messages may be in flight to the follower at once.
func New(next uint64, maxInflight int) Progress {
	return Progress{Next: next, state: Probe, inflight: window{limit: maxInflight}}
}

// State returns the current state.
func (p *Progress) State() State { return p.state }

// Inflight returns how many messages with entries are not acknowledged yet.
func (p *Progress) Inflight() int { return p.inflight.len() }

// InflightBytes returns the size of the entries that are not acknowledged yet. It counts only the sizes that were
// passed to Sent.
func (p *Progress) InflightBytes() int { return p.inflight.bytes + p.probe.bytes }

// Paused tells whether no entries may be sent now.
func (p *Progress) Paused() bool {
	switch p.state {
	case Probe:
		return p.probeSent
	case Replicate:
		return p.inflight.full()
	default:
		return true
	}
}

// SentEntries notes that entries up to last were sent, or a probe without entries when
// last is Next-1.
func (p *Progress) SentEntries(last uint64) { p.Sent(last, 0) }

// Sent is like SentEntries, and also records the size of the entries in bytes.
func (p *Progress) Sent(last uint64, bytes int) {
	switch p.state {
	case Probe:
		p.probeSent, p.probe = true, flight{last, bytes}
	case Replicate:
		if last >= p.Next {
			p.inflight.add(flight{last, bytes})
			p.Next = last + 1
		}
	case Snapshot:
		invariant.Check(false, "progress: entries sent to a follower that awaits a snapshot")
	}
}

// Accepted records a response which says that the logs match up to index match. It reports whether Match has grown. In
// the state Probe, a match of at least Next-1 shows where the logs agree, and the state becomes Replicate. A lower
// match is the response to a heartbeat, not to the probe.
func (p *Progress) Accepted(match uint64) bool {
	news := match > p.Match
	p.Match = max(p.Match, match)
	p.Next = max(p.Next, p.Match+1)
	p.inflight.ackTo(match)
	if p.state == Probe && match+1 >= p.Next { // an old answer does not end a snapshot; only BecomeProbe does
		p.replicate()
	}
	return news
}

// Rejected notes that the follower does not have the entry at prev; next is where to try instead. It returns false for
// a stale response, and then changes nothing.
func (p *Progress) Rejected(prev, next uint64) bool {
	if p.state == Replicate && prev > p.Match || p.state == Probe && prev == p.Next-1 {
		p.become(Probe)
		p.Next = max(min(prev, next), p.Match+1)
		return true
	}
	return false
}

// BecomeProbe enters the state Probe, and resumes sending at the index after Match.
func (p *Progress) BecomeProbe() {
	p.become(Probe)
	p.Next = p.Match + 1
}

// Suspend stops sending until the follower accepts or rejects the entry at Next-1. Call it when messages may have been
// lost.
func (p *Progress) Suspend() {
	p.become(Probe)
	p.probeSent = true
}

// BecomeSnapshot stops sending entries until BecomeProbe.
func (p *Progress) BecomeSnapshot() { p.become(Snapshot) }

// replicate begins to pipeline. The entries of the probe may still be on their way.
func (p *Progress) replicate() {
	probe := p.probe
	p.become(Replicate)
	p.Sent(probe.last, probe.bytes)
}

func (p *Progress) become(s State) {
	p.state, p.probeSent, p.probe = s, false, flight{}
	p.inflight.reset()
}

// CheckInvariants panics if a follower's progress is impossible; the leader's log ends at lastIndex.
func (p *Progress) CheckInvariants(lastIndex uint64) {
	if p.Match >= p.Next || p.Next > lastIndex+1 || p.state != Replicate && p.inflight.len() > 0 {
		invariant.Check(false, "progress: %v, match %d, next %d, %d messages in flight, log ends at %d", p.state, p.Match, p.Next, p.inflight.len(), lastIndex)
	}
}
