// Package raftspec judges the steps of one Raft server. Its actions and rules are those of ../raft.qnt.
//
// Each rule needs only what the server itself has received, written and sent. So a judge needs no view of the cluster,
// and does not trust other servers: a server that acts rightly on a wrong message is right.
//
// The actions are in terms.go, elections.go, follower.go, leader.go, reads.go, disk.go, stateless.go, witness.go and
// report.go. This file and judge_input.go find the actions that explain a Step.
package raftspec

import (
	"fmt"
	"slices"

	"concord/spec"
)

// Actions are all actions of the specification.
var Actions = []*spec.Action[Server, Args]{
	restart, loseDisk, write, sync, apply, adoptTerm, ignoreTerm, hearLeader, stepDown, ignoreRequest, sendRejection,
	preCampaign, campaign, requestPreVote, requestVote, grantPreVote, grantVote, denyVote, sendPreVote, sendVote,
	countVote, lead, propose, change, replicate, sendSnapshot, handOver, countResponse, lowerMatch, commit, keepLeading,
	askAdmission, admit, sendReadIndex, appendEntries, rejectEntries,
	acknowledge, learnCommit, receiveSnapshot, beginInstall, abandonInstall, install,
	hearTestimony, testify, noticeRollback, passWitness, readmit, endRollback,
	pauseState, resumeState, offerOwn, installState,
	beginRead, confirmRead, askLeader, takeReadIndex, answerRead, failRead, holdLease, jumpClock, retime, report, wait,
}

// NewServer returns a server that has never started.
func NewServer(id string) Server { return Server{id: id, role: Follower} }

// Judge follows one server through all its lives.
type Judge struct {
	spec.Record
	server Server
	step   *Step // while it is judged
	args   Args  // of the present action, kept here to spare an allocation for each

	// order is the newest TimeoutNow amid the current batch of inputs, which may explain a campaign at the batch's end.
	order *Message
	// preVotes are a quorum that the server has had amid the current batch. They too may explain such a campaign.
	preVotes []Message
}

// NewJudge returns the judge of a server whose first step is yet to come.
func NewJudge(id string) *Judge { return &Judge{Record: spec.Record{Node: id}, server: NewServer(id)} }

// Judge returns the violation if this is the server's first wrong step, or else nil. It keeps the names in the
// configurations of the step, and nothing else.
func (j *Judge) Judge(step *Step) *spec.Violation {
	if !j.Begin() {
		return nil
	}
	j.step = step
	news := j.input()
	if step.State != nil {
		j.elections()
		j.leadership()
		j.snapshots()
		if j.server.rolledBack && !step.State.RolledBack {
			j.take(endRollback, Args{})
		}
	}
	j.confirmReads()
	j.outputs()
	if step.State != nil {
		j.end(news)
	}
	return j.finish()
}

func (j *Judge) finish() *spec.Violation {
	v := j.Violation()
	if v != nil {
		v.Detail = j.describe()
	}
	j.step, j.args = nil, Args{}
	return v
}

func (j *Judge) with(a Args) *Args {
	j.args = a
	j.args.Now = j.step.Now
	return &j.args
}

func (j *Judge) take(act *action, a Args) { act.Take(&j.Record, &j.server, j.with(a)) }

func (j *Judge) enabled(act *action, a Args) bool {
	return act.Enabled(&j.Record, &j.server, j.with(a))
}

// learn takes an action that only adds to what the server knows, if it is enabled.
func (j *Judge) learn(act *action, a Args) { act.TakeIfEnabled(&j.Record, &j.server, j.with(a)) }

// takeIf takes an action if the step shows it. Otherwise it only counts the rule that would have refused.
func (j *Judge) takeIf(shown bool, act *action, a Args) {
	if shown {
		j.take(act, a)
	} else {
		j.enabled(act, a)
	}
}

// elections explains a new campaign, and a victory.
func (j *Judge) elections() {
	s, st, m := &j.server, j.step.State, j.step.Received
	asks := func(m Message) bool { return m.Type == PreVote }
	if st.Role == PreCandidate && (s.role != PreCandidate || slices.ContainsFunc(j.step.Sent, asks)) {
		j.take(preCampaign, Args{})
	}
	campaigns := st.Term > s.term && (st.Role == Candidate || st.Role == Leader)
	switch {
	case m != nil && m.Type == TimeoutNow:
		j.takeIf(campaigns, campaign, Args{Message: m})
	case campaigns && j.order != nil && j.enabled(campaign, Args{Message: j.order}):
		j.take(campaign, Args{Message: j.order})
	case campaigns || s.role == PreCandidate:
		j.takeIf(campaigns, campaign, Args{})
	}
	if leads := st.Role == Leader && s.role != Leader; leads || s.role == Candidate {
		j.takeIf(leads, lead, Args{})
	}
}

// leadership explains what a leader has appended and committed. It may have stepped down in the same step.
func (j *Judge) leadership() {
	s, st := &j.server, j.step.State
	if s.role != Leader {
		return
	}
	if c := st.Log.config(); c.Index > s.last() {
		if c.Index > s.last()+1 {
			j.take(propose, Args{Log: &st.Log, Index: c.Index - 1})
		}
		j.take(change, Args{Config: c})
	} else if j.step.AskedToChange {
		j.enabled(change, Args{Config: c})
	}
	if !s.log.equal(&st.Log) {
		j.take(propose, Args{Log: &st.Log, Index: st.Log.Last().Index})
	}
	if st.Commit > s.commit {
		j.take(commit, Args{Index: st.Commit})
	} else if m := j.step.Received; m != nil && m.Type == AppendReply && m.Term == s.term && m.Index > s.commit {
		j.enabled(commit, Args{Index: m.Index})
	}
}

// snapshots explains an installation, and the commit index of a server that does not lead.
func (j *Judge) snapshots() {
	s, st := &j.server, j.step.State
	if st.Installing != (Point{}) && st.Installing != s.installing {
		j.take(beginInstall, Args{Point: st.Installing})
	}
	if p, installed := j.installed(); installed {
		if p != s.installing {
			j.take(beginInstall, Args{Point: p})
		}
		j.take(install, Args{Point: p})
	} else if st.Installing == (Point{}) && s.installing != (Point{}) {
		j.take(abandonInstall, Args{})
	}
	if st.Commit > s.commit {
		j.take(learnCommit, Args{Index: st.Commit})
	}
}

// installed returns the snapshot that has taken the place of the log in this step, if any.
func (j *Judge) installed() (Point, bool) {
	s, st := &j.server, j.step.State
	for _, o := range s.offers {
		p := o.snapshot.Base
		ended := p == s.installing && st.Installing != p
		if st.Commit == p.Index && st.Log.Last().Index == p.Index && (ended || !s.log.equal(&st.Log)) {
			return p, true
		}
	}
	return Point{}, false
}

func (j *Judge) confirmReads() {
	s := &j.server
	for i := range s.reads {
		if r := &s.reads[i]; s.role == Leader && !r.confirmed {
			j.learn(confirmRead, Args{Read: r.Read})
		}
	}
}

func (j *Judge) outputs() {
	step := j.step
	if step.Written != nil {
		j.take(write, Args{Disk: step.Written})
	}
	for _, r := range step.Told {
		if !j.server.knows(r) {
			j.take(testify, Args{Reach: r})
		}
	}
	for i := range step.Sent {
		j.send(&step.Sent[i])
	}
	if step.Applied != nil {
		j.take(apply, Args{Log: step.Applied})
	}
	for _, r := range step.Answered {
		j.answer(r)
	}
}

// send judges a message. One that has waited for the disk may be of a term or a campaign that has ended since. The
// server no longer has the state to which it belongs, except for the vote on its disk.
func (j *Judge) send(m *Message) {
	s, a := &j.server, Args{Message: m}
	prompt := s.settings.Exact && j.step.Received != nil // only a step of the disk releases messages that have waited
	switch {
	case m.Type == ReadIndexReply && (!m.Reject || s.read(Read{From: m.To, ID: m.ReadID}) != nil):
		j.answer(Read{From: m.To, ID: m.ReadID, Index: m.Index, Failed: m.Reject})
		if !m.Reject {
			j.take(sendReadIndex, a)
		}
	case m.Reject && prompt:
		j.take(sendRejection, a)
	case m.Type == PreVoteReply && prompt:
		j.take(sendPreVote, Args{Message: m, Request: j.step.Received})
	case m.Reject:
	case m.Type == VoteReply:
		j.take(sendVote, a)
	case m.Term < s.term && !prompt || m.Type == Vote && m.Term == s.term && s.vote == s.id && s.role != Candidate:
	case m.Type == PreVote:
		j.take(requestPreVote, a)
	case m.Type == Vote:
		j.take(requestVote, a)
	case m.Type == Append:
		j.take(replicate, a)
	case m.Type == Snapshot:
		j.take(sendSnapshot, a)
	case m.Type == AppendReply || m.Type == SnapshotReply:
		j.take(acknowledge, a)
	case m.Type == TimeoutNow:
		j.take(handOver, a)
	case m.Type == ReadIndex && j.step.Received != nil && j.step.Received.Type != ReadIndexReply &&
		(s.last() == 0 || s.rolledBack):
		j.take(askAdmission, a)
	case m.Type == ReadIndex:
		j.take(askLeader, a)
	}
}

// answer judges the answer to a read. If nothing has confirmed it, the action that should have done so names the rule.
func (j *Judge) answer(r Read) {
	s, m := &j.server, j.step.Received
	if r.Failed {
		j.take(failRead, Args{Read: r})
		return
	}
	if open := s.read(r); open != nil && !open.confirmed {
		if s.role == Leader {
			j.take(confirmRead, Args{Read: r})
		} else if m != nil && m.Type == ReadIndexReply {
			j.take(takeReadIndex, Args{Read: r, Message: m})
		}
	}
	j.take(answerRead, Args{Read: r})
}

func (j *Judge) end(news bool) {
	s, st := &j.server, j.step.State
	if st.Role == Follower && s.role != Follower {
		j.take(stepDown, Args{})
	}
	if st.LeaseUntil > j.step.Now {
		j.take(holdLease, Args{State: st})
	}
	if s.role == Leader && j.step.Ticked {
		j.take(keepLeading, Args{})
	}
	j.take(report, Args{State: st})
	if s.settings.Exact {
		j.take(wait, Args{State: st, News: news})
	}
}

// describe says what the step was about. The server's state is that before the action which was refused.
func (j *Judge) describe() string {
	s := &j.server
	text := fmt.Sprintf("By the specification it is a %s in term %d with the vote %q, the log %v (%d on disk), the commit "+
		"index %d and the voters %v.", s.role, s.term, s.vote, &s.log, s.disk.last, s.commit, s.config().Voters)
	if m := j.step.Received; m != nil {
		text += fmt.Sprintf(" It has received %s of term %d from %s.", m.Type, m.Term, m.From)
	}
	for i, r := range j.Refusals() {
		if slices.Index(j.Refusals(), r) == i {
			text += fmt.Sprintf(" The rule %s has refused %s.", r.Rule.Name, r.Action)
		}
	}
	if st := j.step.State; st != nil {
		text += fmt.Sprintf(" It says that it is now a %s in term %d with the vote %q, the log %v, the commit index %d and "+
			"the voters %v.", st.Role, st.Term, st.Vote, &st.Log, st.Commit, st.Log.config().Voters)
	}
	return text
}
