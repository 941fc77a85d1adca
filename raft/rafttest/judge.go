package rafttest

import (
	"slices"
	"sort"

	"concord/raft"
	"concord/spec"
	"concord/spec/raftspec"
)

// Judge checks each step of one server against the specification of Raft, through all its restarts. Set the server's
// raft.Config.Observe to the Judge's Observe method. Each Server of a Cluster has a Judge.
type Judge struct {
	*raftspec.Judge
	// Violated is called for the first wrong step. If it is nil, Observe panics with the violation.
	Violated func(*spec.Violation)
	// Excused, if set, is called instead of Violated for a server that runs without raft.OwnTermCommit. Such a server
	// is meant to keep running until it violates a safety property.
	Excused func(*spec.Violation)

	unsafe  bool // the server runs without that rule
	newDisk bool
	written raft.HardState // the last that a Ready had
	writes  []heldWrite
	commit  uint64 // after the last step
	seen    pending
	room    room
}

// pending counts the messages and answers that earlier steps have left for the next Ready.
type pending struct{ messages, afterPersist, reads int }

// heldWrite is a write that is not durable yet, with the messages that wait for it.
type heldWrite struct {
	id       uint64
	messages []raftspec.Message
}

// room is memory that each step uses again.
type room struct {
	step     raftspec.Step
	state    raftspec.State
	received raftspec.Message
	config   raft.Configuration // of which state.Log.Configs has the names
}

// NewJudge returns the judge of a server that is yet to start. If the server later starts under another ID, the Judge
// treats it as a new server.
func NewJudge(id raft.ID) *Judge { return &Judge{Judge: raftspec.NewJudge(string(id))} }

// ReplaceDisk tells that the server's next start is from an empty disk, or from a disk that an operator has changed.
func (j *Judge) ReplaceDisk() { j.newDisk = true }

// Observe judges one step.
func (j *Judge) Observe(o raft.Observation) {
	if id := string(o.Status.ID); o.Started != nil && id != j.Node {
		next := raftspec.NewJudge(id)
		next.Tally, next.Watch, next.Waived = j.Tally, j.Watch, j.Waived
		j.Judge = next
	}
	step := &j.room.step
	*step = raftspec.Step{Now: o.Now, AskedToChange: o.ProposedChange, ClockJumped: o.ClockJumped, Ticked: o.Ticked,
		Sent: step.Sent[:0], Answered: step.Answered[:0], Shown: raftspec.Point(o.Shown), Heard: step.Heard[:0],
		Told: step.Told[:0]}
	j.input(step, &o)
	j.outputs(step, &o)
	step.State = j.state(&o)
	v := j.Judge.Judge(step)
	switch {
	case v == nil:
	case j.unsafe:
		if j.Excused != nil {
			j.Excused(v)
		}
	case j.Violated == nil:
		panic(v)
	default:
		j.Violated(v)
	}
}

func (j *Judge) input(step *raftspec.Step, o *raft.Observation) {
	if o.Config != nil {
		step.Settings = settingsOf(o.Config)
	}
	switch {
	case o.Started != nil:
		step.Started, step.NewDisk = diskOf(o.Started), j.newDisk
		step.Started.Commit, step.Heard = o.Status.CommitIndex, addReaches(step.Heard, o.Started.Testimony.Disks...)
		j.unsafe, j.newDisk = o.Config.Without&raft.OwnTermCommit != 0, false
		j.written, j.writes, j.commit, j.seen = o.Started.HardState, nil, o.Started.Applied, pending{}
	case o.Received != nil:
		j.room.received, step.Heard = messageOf(o.Received), addReaches(step.Heard, o.Received.Disks...)
		step.Received, step.Response = &j.room.received, j.response(o)
	case o.Stateless != nil:
		step.Paused, step.Resumed = *o.Stateless, !*o.Stateless
	case o.Own != nil:
		step.Own = new(snapshotOf(o.Own))
	case o.Written != nil && o.Written.KeepsLog:
		step.NewState = raftspec.Point{Index: o.Written.Meta.Index, Term: o.Written.Meta.Term}
	case o.ReadID != nil:
		step.Began = &raftspec.Read{ID: *o.ReadID, Lease: o.ByLease}
	case o.LeaseIndex != 0:
		step.Began = &raftspec.Read{From: j.Node, Lease: true}
		step.Answered = append(step.Answered, raftspec.Read{From: j.Node, Index: o.LeaseIndex})
	}
	for len(j.writes) > 0 && j.writes[0].id <= o.Persisted {
		step.Synced++
		step.Sent = append(step.Sent, j.writes[0].messages...)
		j.writes = slices.Delete(j.writes, 0, 1)
	}
}

// response finds the response to the message of this step. A node merges an acknowledgement that waits for the disk
// into the one before it, so a new one need not be among the messages.
func (j *Judge) response(o *raft.Observation) raftspec.Response {
	request, held := o.Received, o.Pending.AfterPersist
	responds := func(m *raft.Message) bool { return m.To == request.From && m.Type == request.Type+1 }
	for _, fresh := range [...][]raft.Message{o.Pending.Messages[j.seen.messages:], held[j.seen.afterPersist:]} {
		for i := range fresh {
			if m := &fresh[i]; responds(m) && m.Reject {
				return raftspec.Rejected
			} else if responds(m) {
				return raftspec.Accepted
			} else if m.Type == raft.MsgReadIndex { // an empty server asks for its admission in place of a response
				return raftspec.Silent
			}
		}
	}
	unadmitted := o.Status.RolledBack && o.AdmittedBy != request.From
	if k := len(held); k > 0 && request.Type == raft.MsgAppend && !unadmitted {
		if m := &held[k-1]; responds(m) && !m.Reject && m.Term == request.Term && m.PrevIndex == request.PrevIndex {
			return raftspec.Accepted
		}
	}
	return raftspec.Silent
}

// outputs has each message at the earliest time at which a driver may send it.
func (j *Judge) outputs(step *raftspec.Step, o *raft.Observation) {
	out := &o.Pending
	if o.Taken != nil {
		out = o.Taken
		j.taken(step, out)
	}
	for i := range out.Messages[j.seen.messages:] {
		m := &out.Messages[j.seen.messages+i]
		step.Sent, step.Told = append(step.Sent, messageOf(m)), addTold(step.Told, m)
	}
	for _, r := range out.Reads[j.seen.reads:] {
		step.Answered = append(step.Answered, raftspec.Read{ID: r.ID, Index: r.Index, Failed: r.Err != nil})
	}
	p := &o.Pending
	j.seen = pending{len(p.Messages), len(p.AfterPersist), len(p.Reads)}
}

func (j *Judge) taken(step *raftspec.Step, rd *raft.Ready) {
	if rd.HardState != nil {
		j.written = *rd.HardState
	}
	if rd.HardState != nil || len(rd.Entries) > 0 {
		step.Written = &raftspec.Disk{Term: j.written.Term, Vote: string(j.written.VotedFor), Log: entriesOf(rd.Entries),
			RolledBack: j.written.Admission == raft.RolledBack}
		j.writes = append(j.writes, heldWrite{id: rd.ID})
	}
	queue := &step.Sent
	if k := len(j.writes); k > 0 {
		queue = &j.writes[k-1].messages
	}
	for i := range rd.AfterPersist {
		*queue, step.Told = append(*queue, messageOf(&rd.AfterPersist[i])), addTold(step.Told, &rd.AfterPersist[i])
	}
	if len(rd.Committed) > 0 {
		step.Applied = new(entriesOf(rd.Committed))
	}
}

func (j *Judge) state(o *raft.Observation) *raftspec.State {
	st, s := &o.Status, &j.room.state
	configs := s.Log.Configs
	if len(configs) == 0 || configs[0].Index != st.ConfigIndex || !slices.Equal(st.Config.Servers, j.room.config.Servers) {
		configs, j.room.config = []raftspec.Config{configOf(st.ConfigIndex, &st.Config)}, st.Config
	}
	*s = raftspec.State{Role: roles[st.Role], Term: st.Term, Vote: string(st.VotedFor), Leader: string(st.Leader),
		Log: raftspec.Log{Runs: s.Log.Runs[:0], Configs: configs}, Commit: st.CommitIndex, Durable: st.StableIndex,
		Votes: names(st.Votes), Matches: s.Matches[:0], LeaseUntil: o.LeaseUntil, Timer: st.ElectionDeadline,
		HandingOver: st.TransferTo != "", Forming: o.Forming, Stateless: st.Stateless, RolledBack: st.RolledBack,
		Admitter: string(o.AdmittedBy)}
	if o.Installing != nil {
		s.Installing = raftspec.Point{Index: o.Installing.Index, Term: o.Installing.Term}
	}
	for i := range st.Followers {
		s.Matches = append(s.Matches, raftspec.Match{Follower: string(st.Followers[i].ID), Index: st.Followers[i].Match})
	}
	from := min(j.commit, st.LastIndex)
	if _, known := o.Node.Term(from); !known || from == 0 && st.AppliedIndex > 0 { // a snapshot has replaced the log
		from = min(st.CommitIndex, st.LastIndex)
	}
	readTerms(&s.Log, o.Node, from, st.LastIndex)
	j.commit = st.CommitIndex
	return s
}

// readTerms finds the end of each term by bisection, so a long log costs little more than a short one.
func readTerms(log *raftspec.Log, n *raft.Node, from, last uint64) {
	termAt := func(index uint64) uint64 {
		term, _ := n.Term(index)
		return term
	}
	log.Base = raftspec.Point{Index: from, Term: termAt(from)}
	for from < last {
		term := termAt(from + 1)
		from += uint64(sort.Search(int(last-from), func(i int) bool { return termAt(from+1+uint64(i)) != term }))
		log.Add(raftspec.Point{Index: from, Term: term})
	}
}
