package raftspec

import (
	"maps"
	"slices"

	"concord/spec"
)

// Recorded is a step as a trace tells it. The server may have dropped the message, and may have done several things
// before it shows its State. A trace has no writes, so the judge adds those that lead to what is on the disk. The
// Settings must not be Exact.
type Recorded struct {
	Step
	// Reads are those that begin.
	Reads []Read
	// Durable is the last index on the disk after the step, and Saved has the term and the vote there. If one is nil, the
	// server is taken to write that part just before an action needs it, as in figure 2 of the paper.
	Durable *uint64
	Saved   *Disk
	// Early says that the server takes more inputs before it reaches the State.
	Early bool
	// Handled says that the server has not dropped the message, and that the State is from after it.
	Handled bool
	// Strict says that the server refuses only what figure 2 refuses, and writes its own vote before it asks for others.
	Strict bool
	// Waited has the index in Sent of each TimeoutNow for which MayHandOver held when the server made it.
	Waited []int
	// Foreign is set for a server of another implementation. If that Applies, Configs are those in the log of the State.
	Foreign *Foreign
	Configs []Config
}

// MayHandOver tells whether the server's state after its last step allows the TimeoutNow.
func (j *Judge) MayHandOver(m *Message) bool {
	return handOver.Refusal(&j.server, &Args{Message: m, Now: m.SentAt}) == nil
}

// JudgeRecorded is Judge for a step of a trace. A start is a step of its own, and each step has a State.
func (j *Judge) JudgeRecorded(r *Recorded) *spec.Violation {
	if !j.Begin() {
		return nil
	}
	j.step = &r.Step
	for _, read := range r.Reads {
		j.take(beginRead, Args{Read: read})
	}
	if r.Foreign != nil {
		j.foreignInput(r)
	}
	j.recordedInput(r)
	if !r.Early {
		j.recountPreVotes(r.State)
		j.recordedChanges(r)
		j.order, j.preVotes = nil, nil
	} else if r.Foreign != nil {
		j.presumeElection(r)
	} else {
		j.noteOrder(r.Received)
		j.presumeVictory(r)
	}
	j.save(r, 0)
	j.confirmReads()
	if r.Foreign != nil {
		j.foreignReads(r.Foreign)
	}
	for i := range r.Sent {
		m := &r.Sent[i]
		if m.Type == ReadIndex && j.server.last() == 0 { // a trace does not tell a read from a request for admission
			j.learn(askLeader, Args{Message: m})
		}
		if j.saveUpTo(r, j.needs(m), j.promised(m)); r.Strict && m.Type == Vote {
			j.save(r, needsTerm)
		}
		if slices.Contains(r.Waited, i) {
			j.learn(handOver, Args{Message: m})
		} else if r.Foreign != nil && !r.Strict {
			j.sendForeign(m)
		} else {
			j.send(m)
		}
	}
	for _, read := range r.Answered {
		j.answer(read)
	}
	if r.Foreign != nil && j.Violation() == nil {
		r.State = j.foreignEnd(r)
	}
	if !r.Early {
		j.end(false)
	}
	return j.finish()
}

func (j *Judge) recordedInput(r *Recorded) {
	s, st, m := &j.server, r.State, r.Received
	if r.Started != nil {
		j.recall(r)
	} else if s.role == Leader && st.Term > s.term && (!r.Early || m != nil && m.Term > s.term) {
		j.lastActs(r)
	}
	j.notePreVotes(r)
	if m != nil && m.Type == Append {
		j.installBefore(r)
	}
	if r.Handled && m.Term > max(s.term, st.Term) {
		j.take(ignoreTerm, Args{Message: m})
	}
	if r.Strict && r.Response == Rejected && m.Type == Vote {
		j.take(denyVote, Args{Message: m})
	}
	mustAccept := j.mustAccept(r)
	if m != nil && r.Early {
		j.presume(m)
	} else {
		j.input()
	}
	if r.Strict && m != nil && m.Type == Append {
		if j.learn(hearLeader, Args{Message: m}); mustAccept && r.Response == Rejected {
			j.take(rejectEntries, Args{Message: m})
		}
	}
}

// mustAccept tells whether a server has no snapshot as a reason to reject entries. One may have replaced any committed
// entry, or may be about to replace the log.
func (j *Judge) mustAccept(r *Recorded) bool {
	s, m := &j.server, r.Received
	return m != nil && len(s.offers) == 0 && (m.Log.Base.Index > s.commit || m.Log.Base.Index == s.last())
}

// recall adds what a trace does not tell of a disk: the configurations before the newest, and the snapshot that the
// server was installing when it stopped.
func (j *Judge) recall(r *Recorded) {
	s, found := &j.server, &r.Started.Log
	if r.NewDisk {
		return
	}
	older := slices.DeleteFunc(slices.Clone(s.log.Configs), func(c Config) bool {
		return c.Index >= found.Configs[0].Index || !found.has(Point{c.Index, s.log.run(max(c.Index, s.log.Base.Index)).Term})
	})
	found.Configs = append(older, found.Configs...)
	for _, o := range s.offers {
		if p := o.snapshot.Base; found.has(p) {
			j.save(r, needsTerm)
			j.learn(beginInstall, Args{Point: p})
		}
	}
}

// lastActs explains what a leader has appended and committed before its term ended.
func (j *Judge) lastActs(r *Recorded) {
	s, st := &j.server, r.State
	if i := slices.IndexFunc(st.Log.Runs, func(p Point) bool { return p.Term == s.term }); i >= 0 {
		j.learn(propose, Args{Log: &st.Log, Index: st.Log.Runs[i].Index})
	}
	if st.Commit > s.commit {
		if m := r.Received; m != nil && m.Type == AppendReply {
			j.learn(countResponse, Args{Message: m})
		}
		j.save(r, needsLog)
		j.learn(commit, Args{Index: st.Commit})
	}
}

// installBefore explains entries that a server has taken behind a snapshot, of which it has shown nothing yet.
func (j *Judge) installBefore(r *Recorded) {
	s, entries := &j.server, &r.Received.Log
	for _, o := range slices.Backward(s.offers) {
		if p := o.snapshot.Base; !s.log.has(p) && entries.Base.Index >= p.Index && r.State.Log.has(entries.Last()) {
			j.save(r, needsTerm)
			j.take(beginInstall, Args{Point: p})
			j.take(install, Args{Point: p})
			return
		}
	}
}

// presume explains a message by the actions that are enabled, as far as a later state agrees with them.
func (j *Judge) presume(m *Message) {
	st, a := j.step.State, Args{Message: m}
	if m.Term > j.server.term && j.showsTerm(m) {
		j.learn(adoptTerm, a)
	}
	act, shown := j.learn, j.step.Response == Accepted
	if shown {
		act = j.take
	}
	switch m.Type {
	case PreVote:
		act(grantPreVote, a)
	case Vote:
		if shown || st.Term == m.Term && st.Vote == m.From {
			act(grantVote, a)
		}
	case PreVoteReply, VoteReply:
		if !m.Reject {
			j.learn(countVote, a)
		}
	case Append:
		if j.learn(hearLeader, a); shown || st.Log.has(m.Log.Last()) || st.Term > m.Term && st.Role == Follower {
			act(appendEntries, a)
		}
	default:
		j.receive(m)
	}
}

// noteOrder remembers a TimeoutNow amid a batch. It does not begin the campaign yet, because the server may have ignored
// that order, and gone on in its term.
func (j *Judge) noteOrder(m *Message) {
	if m != nil && m.Type == TimeoutNow && m.Term == j.server.term &&
		(j.order == nil || j.order.Term < m.Term || j.order.SentAt < m.SentAt) {
		j.order = new(*m)
	}
}

// presumeVictory explains a victory amid a batch, which a later input of the batch may end.
func (j *Judge) presumeVictory(r *Recorded) {
	s, st, m := &j.server, r.State, r.Received
	counts := m != nil && m.Type == VoteReply && s.role == Candidate
	if counts && (st.Term > s.term || st.Role != Candidate) && electionQuorum.Holds(s, nil) {
		j.save(r, needsTerm)
		j.learn(lead, Args{})
	}
}

// notePreVotes remembers a quorum of pre-votes before a message of the old leader voids them. If the server has not
// accepted that message, it may have begun its campaign earlier in the batch.
func (j *Judge) notePreVotes(r *Recorded) {
	s := &j.server
	if r.Response == Accepted && r.Received.Type == Append {
		j.preVotes = nil
	} else if s.role == PreCandidate && s.settings.PreVote && preVoteQuorum.Holds(s, &Args{}) {
		j.preVotes = j.preVotes[:0]
		for _, id := range slices.Sorted(maps.Keys(s.votes)) {
			j.preVotes = append(j.preVotes, Message{Type: PreVoteReply, From: id, Term: s.term + 1})
		}
	}
}

// recountPreVotes restores the noted pre-votes, if the batch ends in a campaign that needs them.
func (j *Judge) recountPreVotes(st *State) {
	s := &j.server
	if len(j.preVotes) == 0 || s.role != Follower || st.Term <= s.term || st.Role != Candidate && st.Role != Leader {
		return
	}
	j.learn(preCampaign, Args{})
	for i := range j.preVotes {
		j.learn(countVote, Args{Message: &j.preVotes[i]})
	}
}

// recordedChanges explains the State, with the writes between a campaign and its victory, and between a proposal and
// its commit.
func (j *Judge) recordedChanges(r *Recorded) {
	s, st := &j.server, r.State
	sent := r.Sent
	r.Sent = nil // a PreVote may have waited, so it is no sign of a new campaign
	if st.Role == Leader && st.Term > s.term {
		r.State = &State{Role: Candidate, Term: st.Term}
		j.elections()
		r.State = st
	}
	if st.Role == Leader {
		j.save(r, needsTerm)
	}
	j.elections()
	r.Sent = sent
	if s.role == Leader && r.Foreign != nil && r.Foreign.Applies {
		j.leadAndApply(r)
	} else if s.role == Leader && st.Log.config().Index > s.last() {
		j.beforeChange(r)
	}
	if commit := st.Commit; s.role == Leader && commit > s.commit {
		st.Commit = s.commit
		j.leadership()
		st.Commit = commit
		j.save(r, needsLog)
	}
	j.leadership()
	if _, installed := j.installed(); installed {
		j.save(r, needsTerm)
	}
	j.snapshots()
}

// beforeChange explains what a leader has committed and confirmed with the voters that it is about to change.
func (j *Judge) beforeChange(r *Recorded) {
	s := &j.server
	for index := min(r.State.Commit, s.last()); index > s.commit && j.Violation() == nil; index-- {
		j.save(r, needsLog)
		j.learn(commit, Args{Index: index})
	}
	j.confirmReads()
}

// need is a set of the parts of the persistent state that must be on the disk for an action.
type need uint8

const (
	needsTerm need = 1 << iota // and the vote
	needsLog
)

func (j *Judge) needs(m *Message) need {
	switch {
	case m.Reject:
	case m.Type == VoteReply:
		return needsTerm
	case m.Term < j.server.term:
	case m.Type == Vote:
		return needsLog
	case m.Type == AppendReply || m.Type == SnapshotReply:
		return needsTerm | needsLog
	}
	return 0
}

// promised is the last index that a message needs on the disk. Entries behind an acknowledged one may still be unwritten.
func (j *Judge) promised(m *Message) uint64 {
	if m.Type == AppendReply {
		return min(m.Index, j.server.last())
	}
	return j.server.last()
}

// save writes and syncs what the trace has on the disk, and those needed parts of which it tells nothing.
func (j *Judge) save(r *Recorded, needed need) { j.saveUpTo(r, needed, j.server.last()) }

func (j *Judge) saveUpTo(r *Recorded, needed need, index uint64) {
	s := &j.server
	disk := s.disk
	if r.Saved != nil {
		disk.term, disk.vote = r.Saved.Term, r.Saved.Vote
	} else if needed&needsTerm != 0 {
		disk.term, disk.vote = s.term, s.vote
	}
	if r.Durable != nil && r.State.Log.conflict(&s.log) == 0 {
		disk.last = max(disk.last, min(*r.Durable, s.last()))
	} else if needed&needsLog != 0 {
		disk.last = max(disk.last, index)
	}
	if disk == s.disk {
		return
	}
	written := &Disk{Term: disk.term, Vote: disk.vote}
	if disk.last > s.written {
		written.Log = s.log.clone()
		written.Log.truncate(disk.last)
	}
	j.take(write, Args{Disk: written})
	j.take(sync, Args{})
}

// showsTerm tells whether a server that is not exact has taken its term from a message, and not from its own campaign.
func (j *Judge) showsTerm(m *Message) bool {
	st := j.step.State
	return st.Term > m.Term || st.Term == m.Term && st.Vote != j.server.id
}

// showsEntries tells whether the log of a server that is not exact has changed by an Append, and not by its own
// proposals or by a snapshot.
func (j *Judge) showsEntries(m *Message) bool {
	p, installed := j.installed()
	return j.server.role != Leader && j.step.State.Role != Leader &&
		(!installed || m.Log.Last() == p && j.server.log.has(m.Log.Base))
}
