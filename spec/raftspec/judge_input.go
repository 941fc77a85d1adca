package raftspec

import "slices"

// input explains what a server has done with the input of its step. It tells whether that was News for a leader.
func (j *Judge) input() (news bool) {
	step := j.step
	if step.NewDisk {
		j.take(loseDisk, Args{})
	}
	if step.Started != nil {
		j.take(restart, Args{Disk: step.Started, Settings: step.Settings})
	} else if step.Settings != nil {
		j.take(retime, Args{Settings: step.Settings})
	}
	if step.ClockJumped {
		j.take(jumpClock, Args{})
	}
	for range step.Synced {
		j.take(sync, Args{})
	}
	if step.Began != nil {
		j.take(beginRead, Args{Read: *step.Began})
	}
	j.stateMachine()
	j.witnesses()
	m := step.Received
	if m == nil {
		j.lowerMatches()
		return step.Synced > 0
	}
	before := j.server.peer(m.From).match
	j.receive(m)
	j.lowerMatches()
	return j.server.peer(m.From).match > before
}

// witnesses explains what a server has made of testimony.
func (j *Judge) witnesses() {
	s, step := &j.server, j.step
	for _, r := range step.Heard {
		if !s.knows(r) {
			j.take(hearTestimony, Args{Reach: r})
		}
	}
	if step.State != nil && step.State.RolledBack && !s.rolledBack {
		j.take(noticeRollback, Args{Point: step.Shown})
	} else if step.Shown.Index > 0 {
		j.take(passWitness, Args{Point: step.Shown})
	}
}

// stateMachine explains what the driver has done to it, apart from applying entries.
func (j *Judge) stateMachine() {
	switch step := j.step; {
	case step.Paused:
		j.take(pauseState, Args{})
	case step.Resumed:
		j.take(resumeState, Args{})
	case step.NewState != Point{}:
		j.take(installState, Args{Point: step.NewState})
	case step.Own != nil:
		if j.server.role != Follower && step.State.Role == Follower {
			j.take(stepDown, Args{})
		}
		j.take(offerOwn, Args{Log: step.Own})
	}
}

func (j *Judge) receive(m *Message) {
	s, st, a := &j.server, j.step.State, Args{Message: m}
	exact, accepted := s.settings.Exact, j.step.Response == Accepted
	if denied := !accepted && (m.Type == PreVote || m.Type == Vote); denied && exact {
		j.take(denyVote, a)
	} else if denied && !s.mayBeVoter(s.id) {
		j.learn(denyVote, a)
	}
	if m.Term > s.term {
		campaigns := m.Type == PreVoteReply && !m.Reject && st.Role != Follower
		adopts := st.Term > s.term && !campaigns && (exact || j.showsTerm(m))
		if j.takeIf(adopts, adoptTerm, a); exact && !adopts {
			j.take(ignoreTerm, a)
		}
	}
	switch m.Type {
	case PreVote:
		j.takeIf(accepted, grantPreVote, a)
	case Vote:
		j.takeIf(accepted || st.Vote != s.vote && st.Vote != "" && (exact || st.Vote != s.id), grantVote, a)
	case PreVoteReply, VoteReply:
		j.receiveVote(m)
	case Append, Snapshot:
		j.receiveFromLeader(m)
	case AppendReply, SnapshotReply:
		j.learnOrFollow(countResponse, a, j.showsResponse(m))
	case ReadIndex:
		if m.Term == s.term && s.role == Leader {
			j.take(beginRead, Args{Read: Read{From: m.From, ID: m.ReadID, Lease: m.Lease}})
		}
	case ReadIndexReply:
		if s.rolledBack && st.Admitter != s.admitter {
			j.take(readmit, Args{Message: m, Index: st.Log.Last().Index})
		} else if s.admission != 0 && !s.rolledBack {
			j.learn(admit, a)
		}
		for i := 0; i < len(s.reads) && !m.Reject; i++ {
			j.learn(takeReadIndex, Args{Read: s.reads[i].Read, Message: m})
		}
	}
	if exact && j.step.Response == Silent && (m.Type == PreVote || m.Type == Vote || m.Type == Append) {
		j.take(ignoreRequest, a)
	}
}

func (j *Judge) receiveVote(m *Message) {
	switch counted := slices.Contains(j.step.State.Votes, m.From) && !j.server.votes[m.From]; {
	case m.Reject:
	case counted:
		j.take(countVote, Args{Message: m})
	default:
		j.learnOrFollow(countVote, Args{Message: m}, j.step.State.Role != j.server.role)
	}
}

func (j *Judge) receiveFromLeader(m *Message) {
	s, st, a := &j.server, j.step.State, Args{Message: m}
	// Unless the steps are exact, the server's driver may have dropped the message, or a campaign may have followed.
	if s.settings.Exact || st.Role == Follower || st.Term > m.Term {
		j.learnOrFollow(hearLeader, a, j.step.Response == Accepted || st.Leader == m.From && s.leader != m.From)
	}
	if m.Type == Snapshot {
		if j.learnOrFollow(receiveSnapshot, a, j.step.Response != Rejected); m.Term == s.term {
			j.enabled(beginInstall, Args{Point: m.Log.Base})
		}
		return
	}
	addsNothing := m.Log.Last().Index <= s.last() && s.log.conflict(&m.Log) == 0
	changed := !s.log.equal(&st.Log) && (s.settings.Exact || j.showsEntries(m))
	switch response := j.step.Response; {
	case changed || response == Accepted && s.installing == Point{}:
		j.take(appendEntries, a)
	case s.settings.Exact && response == Rejected:
		j.enabled(appendEntries, a)
		j.take(rejectEntries, a)
	case addsNothing && !s.settings.Exact:
		j.learn(appendEntries, a)
	default:
		j.enabled(appendEntries, a)
	}
}

// lowerMatches explains each follower of which the leader says less than it could know.
func (j *Judge) lowerMatches() {
	s := &j.server
	if j.step.State == nil || !s.settings.Exact {
		return
	}
	for _, match := range j.step.State.Matches {
		if match.Index < s.peer(match.Follower).match {
			j.take(lowerMatch, Args{Match: match, Message: j.step.Received})
		}
	}
}
