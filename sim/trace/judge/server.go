package judge

import (
	"cmp"
	"slices"
	"time"

	"concord/sim/trace"
	"concord/spec"
	"concord/spec/raftspec"
)

// server follows one server through one reading of its steps.
type server struct {
	*survey
	node, id string
	judge    *raftspec.Judge
	design   *raftspec.Foreign // nil: it is Concord's
	settings trace.Settings
	// status is the last that it has printed, or that follows from a start; nil: none. state is the same for the judge.
	status *trace.Status
	state  *raftspec.State
	// follows says that the judge knows the server's state. Otherwise it waits for the next term.
	// After that it has resumed, and does not know which reads are open.
	follows, resumed bool
	// newDisk says that it has ever started from another disk, which may be one that went back.
	newDisk bool
	// cut says that its life may have ended between the messages of the present step and the state behind them.
	cut      bool
	ballot   trace.Ballot          // the last vote that the trace shows
	asked    map[trace.Ballot]bool // the requests for a vote that have arrived, and that it grants
	waited   map[int]bool          // the positions of the TimeoutNows that were right when they were made
	snapshot raftspec.Point        // the last entry of the last snapshot that has arrived
	refused  *raftspec.Args        // of the action that a rule has refused

	judged, skipped int
	tally           spec.Tally
	wrong           *Wrong
}

// follow judges the steps up to the first wrong one. If they are batched, one without a state may have changed it.
func (t *survey) follow(node string, steps []step, batched, applies bool) *server {
	s := &server{survey: t, node: node, id: t.name(node), asked: map[trace.Ballot]bool{}, waited: map[int]bool{}}
	if t.foreign() {
		s.design = &raftspec.Foreign{Applies: applies, ShowsNewest: t.membership.uncommitted,
			CampaignsIn: func(term uint64) bool { return t.granted[grant{s.id, s.id, term}] }}
	}
	timeoutNows := t.timeoutNowsIn(steps)
	next := make([]*trace.Status, len(steps)) // the first state in the same life, from each step on
	for i, st := range slices.Backward(steps) {
		if st.state >= 0 {
			next[i] = t.statusOf(&st)
		} else if i+1 < len(steps) && steps[i+1].start == nil {
			next[i] = next[i+1]
		}
	}
	for i := 0; i < len(steps) && s.wrong == nil; i++ {
		ends := i+1 == len(steps) || steps[i+1].start != nil
		s.cut = batched && ends && steps[i].state < 0 && (t.has.lateStates || !slices.ContainsFunc(steps[:i], sendsAny))
		if steps[i].start != nil {
			s.start(steps[i:], next[i])
		}
		s.take(&steps[i], next[i], batched && steps[i].state < 0 && (ends || !s.settings.Strict))
		if !ends {
			s.allowWaiting(timeoutNows, &steps[i], &steps[i+1])
		}
	}
	return s
}

func sendsAny(st step) bool { return len(st.sends) > 0 }

// start finds what a server has on its disk at the first of the steps. If it does not say so at once, that is what it
// had before.
func (s *server) start(steps []step, next *trace.Status) {
	st := &steps[0]
	s.settings, s.newDisk = *cmp.Or(st.start.Settings, &s.settings), s.newDisk || st.start.NewDisk
	if st.start.NewDisk || s.withoutLogs != "" {
		s.ballot, s.state = trace.Ballot{}, nil
	}
	var role raftspec.Role // that it has without any message
	if st.state >= 0 && st.received == nil {
		role = roleOf(next)
	}
	switch {
	case role == raftspec.Follower:
		s.status = next
	case role == raftspec.Candidate && next.Term > 0 && (s.status == nil || st.start.NewDisk || next.Saved != nil):
		s.status = new(asFollower(*next)) // a sole voter campaigns as it starts
		if s.status.Term, s.status.Vote = next.Term-1, ""; value(next.Saved).Term == s.status.Term {
			s.status.Vote = value(next.Saved).Vote
		} else if s.ballot.Term == s.status.Term {
			s.status.Vote = s.ballot.Vote
		}
	case s.status != nil && (!st.start.NewDisk || s.status.Term == 0 && !hasEntries(s.status)):
		s.status = new(asFollower(*s.status))
		if next != nil { // a life without a state does not show that the commit index is lost
			s.status.Commit = min(s.status.Commit, next.Commit)
		}
		if saved := s.status.Saved; saved != nil && repeatsCampaign(s.status, next) {
			s.status.Term, s.status.Vote = saved.Term, saved.Vote
		}
	case next != nil && slices.ContainsFunc(firstBatch(steps), func(st step) bool { return s.beganEmpty(&st, next) }):
		s.status = &trace.Status{Role: string(raftspec.Follower), Voters: next.Voters, Nonvoters: next.Nonvoters}
	default:
		s.status, s.state, s.follows = nil, nil, false
		return
	}
	if s.ballot.Term > s.status.Term {
		s.ballot = trace.Ballot{}
	}
	s.restart(st, st.start, !s.follows || s.withoutLogs != "")
}

func asFollower(s trace.Status) trace.Status {
	s.Role, s.Lease = string(raftspec.Follower), 0
	return s
}

// repeatsCampaign tells whether a server campaigns for the term that it had before its restart, so it must have lost it.
func repeatsCampaign(before, after *trace.Status) bool {
	return after != nil && after.Term == before.Term &&
		(roleOf(after) == raftspec.Candidate || roleOf(after) == raftspec.Leader)
}

// firstBatch returns the inputs that a server takes before it shows anything.
func firstBatch(steps []step) []step {
	return steps[:1+slices.IndexFunc(steps, func(st step) bool { return st.acts() })]
}

// beganEmpty tells whether the first state of a server can follow from an empty disk.
func (s *server) beganEmpty(st *step, first *trace.Status) bool {
	m, log := value(st.received).sent, logOf(trace.Entry{}, first.Log)
	fromStart := m.Type == raftspec.Append && m.Log.Base.Index == 0
	alone := len(first.Voters) == 1 && first.Term == 1
	return first.Config == 0 && (len(log.Runs) == 0 || fromStart || alone) &&
		(first.Term <= m.Term+1 || roleOf(first) == raftspec.Follower)
}

// restart gives the judge the server's status as its disk. What is committed there needs no leader to say so again.
// If start is nil, the server has run on, and only the judge begins again. anew says that it forgets all it knew.
func (s *server) restart(st *step, start *trace.Event, anew bool) {
	if anew {
		s.judge = raftspec.NewJudge(s.id)
		s.judge.Watch, s.judge.Tally = s.watch, &s.tally
	}
	s.state, s.follows, s.resumed = s.stateOf(s.status, nil), true, start == nil
	log := &s.state.Log
	commit := min(s.state.Commit, log.Last().Index)
	disk := &raftspec.Disk{Term: s.state.Term, Vote: s.state.Vote, Log: raftspec.Log{Configs: log.Configs,
		Base: raftspec.Point{Index: commit, Term: termAt(log, commit)},
		Runs: slices.DeleteFunc(slices.Clone(log.Runs), func(p raftspec.Point) bool { return p.Index <= commit })}}
	if configs := value(start).Configs; len(configs) > 0 && s.has.config {
		disk.Log.Configs = s.configsOf(configs)
	} else if value(s.design).Applies {
		disk.Log.Configs = slices.Concat(log.Configs, s.membership.behind(s.status.Config, s.status.Log))
	}
	c, now := &s.settings, s.beginning(st)
	if start == nil { // it has made no promise, and may have had its pre-votes
		c.PreVote, now = false, now-c.Lease
	}
	settings := &raftspec.Settings{PreVote: c.PreVote, LeaseTimeout: c.Lease, DriftPercent: c.DriftPercent,
		Elects: quorumOf(c.ElectionQuorum), Commits: quorumOf(c.CommitQuorum)}
	s.verdict(st, nil, &raftspec.Recorded{Step: raftspec.Step{Now: now, Started: disk, Settings: settings,
		NewDisk: value(start).NewDisk, State: s.state}})
}

func quorumOf(size int) func(voters, set []string) bool {
	if size == 0 {
		return nil
	}
	return func(voters, set []string) bool { return len(set) >= min(size, len(voters)) }
}

// take judges a step. next is the first state from it on, and early says that this may show the step's effects.
func (s *server) take(st *step, next *trace.Status, early bool) {
	status := s.status
	if st.state >= 0 || early && next != nil {
		status = next
	}
	if s.wrong != nil || status == nil {
		s.skipped++
		return
	}
	if s.dropsUnsureEntries(st, status) {
		s.status = status
		s.restart(st, nil, true)
		return
	}
	changes := s.status == nil || !s.has.config && !sameServers(s.configIn(status), s.configIn(s.status))
	if s.follows = s.follows && !changes; !s.follows && !changes && status.Term > s.status.Term {
		s.status = new(asFollower(*s.status))
		s.restart(st, nil, true)
	}
	r, sends := s.recorded(st, status)
	if m := r.Received; early && m != nil && m.Type == raftspec.Vote && s.granted[grant{s.id, m.From, m.Term}] {
		r.State.Term, r.State.Vote = m.Term, m.From // the later state may be of another term
	}
	if s.cut {
		guessState(r)
	}
	r.Handled = r.Handled && (!early || next != nil)
	if r.Early = early; !early {
		s.status, s.state = status, r.State
	}
	if !s.follows {
		if s.skipped++; s.design != nil {
			s.design.NoteAcknowledged(r.Sent)
		}
		return
	}
	s.judged++
	s.verdict(st, sends, r)
}

// dropsUnsureEntries tells whether a step is the admission of a server whose disk went back. A trace has no testimony, so
// the judge cannot check that step, and begins again after it.
func (s *server) dropsUnsureEntries(st *step, status *trace.Status) bool {
	if !s.newDisk || !s.follows || s.design != nil || value(st.received).received.Type != raftspec.ReadIndexReply {
		return false
	}
	before, after := logOf(trace.Entry{}, s.status.Log), logOf(trace.Entry{}, status.Log)
	return after.Last().Index < before.Last().Index && after.Last().Index == max(status.Commit, 1)
}

// guessState stands in for a state that was not printed any more: the server has taken the message as far as it may.
func guessState(r *raftspec.Recorded) {
	m := r.Received
	r.Durable, r.Saved = nil, nil
	if m != nil && m.Term >= r.State.Term && (m.Type == raftspec.Vote || m.Type == raftspec.Append) {
		r.State = &raftspec.State{Role: raftspec.Follower, Term: m.Term, Vote: m.From, Log: m.Log}
	}
}

func sameServers(a, b raftspec.Config) bool {
	return slices.Equal(a.Voters, b.Voters) && slices.Equal(a.Nonvoters, b.Nonvoters) && slices.Equal(a.Outgoing, b.Outgoing)
}

// recorded also returns the position of each message that the step has as Sent.
func (s *server) recorded(st *step, status *trace.Status) (r *raftspec.Recorded, sends []int) {
	r = &raftspec.Recorded{Step: raftspec.Step{Now: s.clocks[st.last()]}}
	if st.received != nil && (s.has.settings || !st.received.received.Lease) {
		r.Received = new(st.received.received)
	}
	if m := r.Received; m != nil && st.hearsLeader() {
		// The promise that a lease rests on begins as the message arrives. There is none if it may have been dropped.
		if st.acts() && roleOf(status) == raftspec.Follower {
			r.Now = s.beginning(st)
		} else {
			m.Transfer = true
		}
	}
	if m := r.Received; m != nil && m.Type == raftspec.PreVoteReply && st.received.unclear {
		m.Reject = roleOf(status) == raftspec.Follower && status.Term == m.Term // only a rejection has a term to adopt
	}
	r.Own, r.Configs = s.ownSnapshotIn(st), s.membership.behind(0, status.Log)
	r.State = s.stateOf(status, r.Received)
	for _, at := range st.sends {
		if m := s.messages[s.events[at].ID]; s.counts(m, r.State) {
			if s.waited[at] {
				r.Waited = append(r.Waited, len(r.Sent))
			}
			sent := m.sent
			if sent.Type == raftspec.ReadIndex { // it needs no term
				sent.Term = cmp.Or(sent.Term, status.Term)
			}
			r.Sent, sends, r.Now = append(r.Sent, sent), append(sends, at), max(r.Now, leaderTime(&m.sent))
			if m.accepts(r.Received) {
				r.Response = raftspec.Accepted
			} else if m.rejects(r.Received) {
				s.addRejection(r, m)
			}
		}
	}
	r.Strict = s.settings.Strict
	r.Handled = r.Handled || r.Strict && r.Received != nil
	if s.has.durable && s.withoutLogs == "" {
		r.Durable = new(status.Durable)
	}
	if saved := value(status.Saved); s.has.saved {
		r.Saved = &raftspec.Disk{Term: saved.Term, Vote: s.name(saved.Vote)}
	}
	if s.has.reads && s.has.stateCommit && s.withoutLogs == "" && !s.resumed {
		s.addReads(r, st)
	}
	return r, sends
}

// addRejection adds what a rejection in the step of its request proves. Only a strict server is known to respond at
// once, so the rejection of another may be for an earlier request.
func (s *server) addRejection(r *raftspec.Recorded, m *message) {
	r.Handled = m.sole && m.sent.Type == raftspec.AppendReply
	if s.settings.Strict && s.withoutLogs == "" && r.Response == raftspec.Silent {
		r.Response = raftspec.Rejected
	}
}

// leaderTime is the time that a leader has put into a message. It may have read its clock after it printed the line.
func leaderTime(m *raftspec.Message) time.Duration {
	if m.Type == raftspec.Append || m.Type == raftspec.Snapshot {
		return m.SentAt
	}
	return 0
}

// counts tells whether a message that the server has sent can be judged.
func (s *server) counts(m *message, state *raftspec.State) bool {
	if s.cut && m.sent.Type != raftspec.VoteReply && m.sent.Type != raftspec.AppendReply {
		return false
	}
	switch m.sent.Type {
	case raftspec.PreVote: // not each program has a role for it, and it may have waited
		return state.Role == raftspec.PreCandidate && m.sent.Term > state.Term
	case raftspec.ReadIndexReply:
		return !m.unclear && s.withoutLogs == "" && (s.has.settings || !s.has.leaseReads)
	}
	return !m.unclear && !m.forwarded
}

func (s *server) addReads(r *raftspec.Recorded, st *step) {
	for _, at := range st.events {
		for _, read := range s.events[at].Reads {
			r.Reads = append(r.Reads, raftspec.Read{ID: read.ID, Lease: read.Lease})
		}
		for _, a := range s.events[at].Answers {
			r.Answered = append(r.Answered, raftspec.Read{ID: a.ID, Index: *cmp.Or(a.Index, &r.State.Commit), Failed: a.Failed})
		}
	}
}

func (s *server) watch(_ string, args any, refused *spec.Rule) {
	if refused != nil {
		s.refused = new(*args.(*raftspec.Args))
	}
}

// verdict judges a step, and finds the event that shows a wrong action. sends are the positions of what it has Sent.
func (s *server) verdict(st *step, sends []int, r *raftspec.Recorded) {
	r.Foreign, s.judge.Waived = s.design, s.waivedIn(st)
	v := s.judge.JudgeRecorded(r)
	if v == nil {
		return
	}
	at := st.state
	if at < 0 {
		at = st.events[0]
	}
	for i := range r.Sent {
		m := &r.Sent[i]
		answers := m.Type == raftspec.ReadIndexReply && s.refused.Read.From == m.To && s.refused.Read.ID == m.ReadID
		if m == s.refused.Message || answers || st.state < 0 && s.messages[s.events[sends[i]].ID].accepts(r.Received) {
			at = sends[i]
		}
	}
	for _, i := range st.events {
		answers := func(a trace.ReadOp) bool { return a.ID == s.refused.Read.ID && s.refused.Read.From == "" }
		if slices.Contains(readActions, v.Action) && slices.ContainsFunc(s.events[i].Answers, answers) {
			at = i
		}
	}
	s.wrong = s.wrongAt(st, at, *v)
	s.wrong.Node = s.node
	s.wrong.Detail += s.assumptionsBehind(v.Rule)
}

var readActions = []string{"confirmRead", "takeReadIndex", "answerRead", "failRead"}
