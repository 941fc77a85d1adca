// Package interrupt cuts a repair short at each of its steps. A first run records the repair's writes to disk and its
// messages. Then there is one run for each step and each fault. The tests of sim and sim/lab bring the clusters, the
// repairs and the checks. "Interrupted repairs" in sim/DESIGN.md has more.
package interrupt

import (
	"fmt"
	"time"

	"concord/raft"
	"concord/sim/virtual"
)

// Run is one run of a repair. Its cluster tells it of each step.
type Run struct {
	Shape Shape
	// Log, if not nil, wants the events of the run.
	Log func(format string, args ...any)

	fault  *fault // nil: the run only records its steps
	number int    // of the step at which the fault strikes, from 1

	time      *virtual.Timeline
	cluster   Cluster
	recording bool
	faulty    bool
	steps     []step
	told      map[route]progress
}

// step is a moment of a repair.
type step struct {
	kind           stepKind
	server, sender int // only a message has a sender
	at             time.Duration
	what           string
}

// stepKind is a set of kinds.
type stepKind uint8

const (
	beforeWrite stepKind = 1 << iota
	afterWrite
	message
)

func (s step) String() string {
	text := map[stepKind]string{beforeWrite: "is about to", afterWrite: "has ended its", message: "is about to get"}
	if s.kind == message {
		s.what += fmt.Sprint(" from server ", s.sender)
	}
	return fmt.Sprintf("at %v, server %d %s %s", s.at, s.server, text[s.kind], s.what)
}

// Begin says that the repair begins. What came before has only prepared it, and has no steps.
func (r *Run) Begin(t *virtual.Timeline, c Cluster) { r.time, r.cluster, r.recording = t, c, true }

// End says that the repair is complete, and waits for the end of the fault.
func (r *Run) End() {
	r.recording = false
	r.AwaitHealing()
}

// AwaitHealing lets time pass while the fault lasts.
func (r *Run) AwaitHealing() {
	for r.faulty && r.time.Step(r.time.Now()+outage) {
	}
}

// BeforeWrite is the step before a change of a server's disk. It tells whether the server has crashed instead.
func (r *Run) BeforeWrite(server int, what string) (crashed bool) {
	return r.reach(step{kind: beforeWrite, server: server, what: what})
}

// AfterWrite is the step at which a write is durable, and the server has not heard of that yet.
func (r *Run) AfterWrite(server int, what string) {
	r.reach(step{kind: afterWrite, server: server, what: what})
}

// Message is the step at which a message is about to arrive. It tells whether the message is lost instead.
func (r *Run) Message(from, to int, what string) (lost bool) {
	return r.reach(step{kind: message, server: to, sender: from, what: what}) && !r.fault.delivers
}

// route has the messages of one type on one link.
type route struct {
	from, to int
	kind     raft.MessageType
}

// progress is what an append without entries, or a response to an append, tells its receiver.
type progress struct {
	term, commit, match, hint uint64
	reject, voter, lost       bool
}

// PartOfLog names an append after which its receiver still lacks committed entries.
const PartOfLog = "a part of the committed log"

// RaftMessage is Message, except for heartbeats and their responses. Those tell nothing that the last one did not.
func (r *Run) RaftMessage(from, to int, m *raft.Message) (lost bool) {
	if m.Type == raft.MsgAppend || m.Type == raft.MsgAppendReply {
		route, tells := route{from, to, m.Type}, progress{m.Term, m.Commit, m.Match, m.HintIndex, m.Reject, m.Voter, m.Lost}
		if len(m.Entries) == 0 && r.told[route] == tells {
			return false
		}
		r.told[route] = tells
	}
	if n := len(m.Entries); n > 0 && m.Entries[n-1].Index < m.Commit {
		return r.Message(from, to, PartOfLog)
	}
	return r.Message(from, to, m.Type.String())
}

func (r *Run) reach(s step) (struck bool) {
	if !r.recording {
		return false
	}
	s.at = r.time.Now()
	r.steps = append(r.steps, s)
	r.time.Logf("step %d: %v", len(r.steps), s)
	if len(r.steps) != r.number {
		return false
	}
	r.recording = false
	r.strike(s)
	return true
}
