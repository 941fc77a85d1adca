package raftspec

import "slices"

// Foreign explains the steps of a server of another implementation, where its design is safe and is not Concord's. It
// adds no rule: it finds the actions that such a step amounts to. One value follows one server through all its lives.
type Foreign struct {
	// Applies says that a configuration takes effect only once it is committed and applied, as in etcd's Raft.
	Applies bool
	// ShowsNewest says that a State has the newest configuration all the same.
	ShowsNewest bool
	// CampaignsIn tells whether the server asks for votes in a term, anywhere in the trace.
	CampaignsIn func(term uint64) bool

	inUse    Config
	matched  map[uint64]uint64 // by term, since a crash may undo one: the log equals its leader's up to this index
	answered map[Read]openRead // the questions of followers
}

// foreignInput translates the message of a step.
func (j *Judge) foreignInput(r *Recorded) {
	s, f, m := &j.server, r.Foreign, r.Received
	if r.Started != nil {
		if f.answered = nil; r.NewDisk {
			f.matched = nil
		}
		for term, index := range f.matched {
			f.matched[term] = min(index, r.Started.Log.Last().Index)
		}
		return
	}
	if s.settings.LeaseTimeout == 0 { // a lease of unknown length may always hold
		s.ownLease = Never
	}
	if r.Early && r.Saved != nil && r.Saved.Term > s.term { // that tells nothing of the terms in between
		r.Saved = nil
	}
	if f.Applies {
		s.ownConfig = &f.inUse
		for s.role != Leader && j.applyNextConfig(r) {
		}
	}
	switch {
	case m == nil:
	case m.Type == Append && m.Log.Last().Index == 0 && m.Term == s.term:
		// A heartbeat that names no entry rests on what the follower has accepted from this leader before.
		m.Log.Base.Index = f.matched[m.Term]
	case m.Type == PreVoteReply && !m.Reject && m.Term >= s.term && s.role == PreCandidate:
		m.Term = s.term + 1 // a pre-vote binds nobody, so one from an earlier campaign may count
	case m.isResponse() && !s.config().hasMember(m.From):
		r.Handled = false // even a strict server may ignore one that it has removed
	case m.Type == ReadIndex && s.role == Leader && r.State.Term == s.term:
		m.Term = s.term // any leader may answer, because it confirms its own term
	}
}

// foreignReads lets the confirmation of a question also answer its late copies, since these are about the same read.
func (j *Judge) foreignReads(f *Foreign) {
	for i, read := range j.server.reads {
		if first, again := f.answered[read.Read]; again {
			j.server.reads[i] = first
		} else if read.From != "" && read.confirmed {
			put(&f.answered, read.Read, read)
		}
	}
}

// presumeElection explains a campaign or a victory amid a batch of inputs. It takes only actions that the rules allow.
func (j *Judge) presumeElection(r *Recorded) {
	s, m := &j.server, r.Received
	campaigns := r.State.Term > s.term && r.Foreign.CampaignsIn(s.term+1)
	switch {
	case m == nil:
	case campaigns && m.Type == TimeoutNow:
		j.learn(campaign, Args{Message: m})
	case campaigns && m.Type == PreVoteReply && s.role == PreCandidate:
		j.learn(campaign, Args{})
	default:
		j.presumeVictory(r)
	}
}

// sendForeign lets a response that acknowledges no entry leave before its term is on the disk. It only says that the
// server has known no higher term, and no crash makes that false.
func (j *Judge) sendForeign(m *Message) {
	waived := j.Waived
	if m.Type == AppendReply && m.Index == 0 {
		j.Waived = append(slices.Clip(waived), &acknowledgesDurable.Rule)
	}
	j.send(m)
	j.Waived = waived
}

// NoteAcknowledged takes note of what the server has sent. Call it for each step that is not judged.
func (f *Foreign) NoteAcknowledged(sent []Message) {
	for _, m := range sent {
		if (m.Type == AppendReply || m.Type == SnapshotReply) && !m.Reject {
			put(&f.matched, m.Term, max(f.matched[m.Term], m.Index))
		}
	}
}

// foreignEnd notes what a step has shown, and returns the state that the rules compare with their own.
func (j *Judge) foreignEnd(r *Recorded) *State {
	s, f := &j.server, r.Foreign
	put(&f.matched, s.term, max(f.matched[s.term], s.matched))
	f.NoteAcknowledged(r.Sent)
	if !f.Applies || r.Early {
		return r.State
	}
	if f.inUse = r.State.Log.config(); f.ShowsNewest {
		if committed := s.log.configAt(s.commit); len(committed.Voters) > 0 {
			f.inUse = committed
		}
		return r.State
	}
	// The quorums of two configurations overlap only if one follows the other, so a leader is at most one behind.
	i := slices.IndexFunc(s.log.Configs, f.inUse.equal)
	if i < 0 || s.role == Leader && i < len(s.log.Configs)-2 {
		return r.State
	}
	state := *r.State
	state.Log.Configs = []Config{s.log.config()}
	return &state
}

// applyNextConfig puts the next committed configuration into effect, unless the step ends without it.
func (j *Judge) applyNextConfig(r *Recorded) bool {
	for _, c := range j.server.log.Configs {
		if c.Index > r.Foreign.inUse.Index && c.Index <= min(j.server.commit, r.State.Log.config().Index) {
			r.Foreign.inUse = c
			return true
		}
	}
	return false
}

// leadAndApply explains the step of a leader that Applies. It may commit, apply and append several times in turn.
func (j *Judge) leadAndApply(r *Recorded) {
	s, log := &j.server, &r.State.Log
	for j.Violation() == nil {
		j.beforeChange(r)
		for i := range r.Sent { // the next configuration may remove the successor
			if m := &r.Sent[i]; m.Type == TimeoutNow && j.MayHandOver(m) {
				r.Waited = append(r.Waited, i)
			}
		}
		next, commandsEnd := slices.IndexFunc(r.Configs, func(c Config) bool { return c.Index > s.last() }), log.Last().Index
		if next >= 0 {
			commandsEnd = r.Configs[next].Index - 1
		}
		switch {
		case j.applyNextConfig(r):
		case commandsEnd > s.last():
			j.take(propose, Args{Log: log, Index: commandsEnd})
		case next >= 0:
			j.appendPending(r.Foreign, r.Configs[next])
		default:
			return
		}
	}
}

// appendPending appends a configuration that is not in effect yet. So the old voters still count, and its own commit is
// that of an entry of this term. A leader that shows it as if it were must at least have committed the earlier terms.
func (j *Judge) appendPending(f *Foreign, c Config) {
	s := &j.server
	peers, waived := slices.Clone(s.peers), j.Waived
	if !f.ShowsNewest || s.commit+1 >= s.termStart {
		j.Waived = append(slices.Clip(waived), &ownTermCommitted.Rule)
	}
	j.take(change, Args{Config: c})
	s.peers, j.Waived = peers, waived
}
