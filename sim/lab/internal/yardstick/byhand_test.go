package yardstick

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/sim/lab"
	"concord/store/files"
	"concord/transport"
)

// Each schedule is played twice. The correct version must be linearizable and give the last read the right value, and
// the version with the bug must not be linearizable.
func TestBugsByHand(t *testing.T) {
	raft := func(bug raftBug) [2]protocol.Protocol {
		return [2]protocol.Protocol{startCompactRaft(""), startCompactRaft(bug)}
	}
	cas := func(bug casBug) [2]protocol.Protocol {
		return [2]protocol.Protocol{startCASPaxos(""), startCASPaxos(bug)}
	}
	for _, c := range []struct {
		name     string
		versions [2]protocol.Protocol
		play     func(*stage)
		lastRead string
	}{
		{"local-read", raft(raftLocalRead), playLocalRead, "y"},
		{"unsaved-vote", raft(raftUnsavedVote), playUnsavedVote, "x"},
		{"old-term-commit", raft(raftOldTermCommit), playOldTermCommit, ""},
		{"counted-twice", cas(casCountedTwice), playCountedTwice, ""},
		{"stale-promise", cas(casStalePromise), playStalePromise, "x"},
		{"repeated-write", cas(casRepeatedWrite), playRepeatedWrite, "y"},
	} {
		t.Run(c.name, func(t *testing.T) {
			correct, buggy := newStage(t, c.versions[0]), newStage(t, c.versions[1])
			c.play(correct)
			c.play(buggy)
			t.Logf("\ncorrect: %v\nbuggy:   %v", correct.history, buggy.history)
			last := correct.history[len(correct.history)-1]
			if !hasLinearOrder("", correct.history) || !last.responded() || last.response != c.lastRead {
				t.Errorf("the correct version is not linearizable, or its last read does not return %q", c.lastRead)
			}
			if hasLinearOrder("", buggy.history) {
				t.Error("the bug does not show")
			}
		})
	}
}

func playLocalRead(s *stage) {
	s.elect("a", "c")
	s.ask("a", "write x")
	s.replicate("a", "b")
	s.elect("b", "c")
	s.ask("b", "write y")
	s.replicate("b", "c")
	s.ask("a", "read") // a has not heard of the new term.
	s.ask("b", "read")
	s.replicate("b", "c")
}

func playUnsavedVote(s *stage) {
	s.elect("a", "c")
	s.restart("c")
	s.elect("b", "c") // This is the same term.
	s.ask("a", "write x")
	s.replicate("a", "c")
	s.ask("b", "read")
	s.replicate("b", "c")
	s.ask("a", "read")
	s.replicate("a", "c")
}

func playOldTermCommit(s *stage) {
	s.elect("a", "c")
	s.ask("a", "write x") // Only a has this entry of term 1.
	s.timer("b")
	s.elect("b", "c")
	s.ask("b", "read") // Only b has this entry of term 2.
	s.replicate("a", "c")
	s.elect("a", "c")
	s.replicate("a", "c") // In term 3, a quorum has the write.
	s.replicate("b", "c")
	s.elect("b", "c") // b wins, because its last entry has a later term.
	s.ask("b", "read")
	s.replicate("b", "c")
}

func playCountedTwice(s *stage) {
	s.ask("a", "write x")
	s.prepare("a", "a", "b")
	s.pass("accept", "a", "a")
	s.pass("accepted", "a", "a")
	s.pass("accepted", "a", "a")
	s.ask("b", "read")
	s.propose("b", "b", "c")
}

func playStalePromise(s *stage) {
	s.ask("a", "read")
	s.pass("prepare", "a", "b") // The promise of b is delayed.
	s.ask("c", "write x")
	s.propose("c", "b", "c")
	s.timer("a")
	s.prepare("a", "a")
	s.pass("promise", "b", "a")
	s.propose("a", "a", "b")
	s.ask("b", "read")
	s.propose("b", "b", "c")
}

func playRepeatedWrite(s *stage) {
	s.ask("a", "write x")
	s.prepare("a", "a", "b")
	s.pass("accept", "a", "a")
	s.ask("b", "read") // This read completes the write.
	s.propose("b", "a", "b")
	s.ask("b", "write y")
	s.propose("b", "a", "b")
	s.timer("a")
	s.propose("a", "a", "b")
	s.ask("b", "read")
	s.propose("b", "a", "b")
}

func (s *stage) elect(candidate, voter protocol.Addr) {
	s.timer(candidate)
	s.pass("campaign", candidate, voter)
	s.pass("vote", voter, candidate)
}

// replicate has two round trips, because the follower may reject the first.
func (s *stage) replicate(leader, follower protocol.Addr) {
	for range 2 {
		s.pass("append", leader, follower)
		for _, response := range []string{"stale", "rejected", "appended"} {
			s.pass(response, follower, leader)
		}
	}
}

func (s *stage) prepare(proposer protocol.Addr, acceptors ...protocol.Addr) {
	for _, a := range acceptors {
		s.pass("prepare", proposer, a)
		s.pass("promise", a, proposer)
	}
}

func (s *stage) propose(proposer protocol.Addr, acceptors ...protocol.Addr) {
	s.prepare(proposer, acceptors...)
	for _, a := range acceptors {
		s.pass("accept", proposer, a)
		s.pass("accepted", a, proposer)
	}
}

// stage runs three nodes. Nothing happens on it but what a schedule says.
type stage struct {
	t       *testing.T
	start   protocol.Protocol
	envs    map[protocol.Addr]*protocol.Env
	nodes   map[protocol.Addr]protocol.Node
	sent    map[stageLink][]byte // the last message of each type and link
	history []*stageOperation
	clock   int
}

type stageLink struct {
	kind     string
	from, to protocol.Addr
}

func newStage(t *testing.T, start protocol.Protocol) *stage {
	s := &stage{t: t, start: start, envs: map[protocol.Addr]*protocol.Env{}, nodes: map[protocol.Addr]protocol.Node{},
		sent: map[stageLink][]byte{}}
	peers := []protocol.Addr{"a", "b", "c"}
	for _, self := range peers {
		s.envs[self] = &protocol.Env{Host: stageHost{stage: s, self: self}, Self: self, Peers: peers, Rand: prng.New(1),
			Files: files.OS, Dir: t.TempDir()}
		s.restart(self)
	}
	return s
}

func (s *stage) restart(at protocol.Addr) {
	var err error
	if s.nodes[at], err = s.start(s.envs[at]); err != nil {
		s.t.Fatal(err)
	}
}

func (s *stage) timer(at protocol.Addr) { s.nodes[at].OnTimer() }

// pass delivers the last message of a type on a link, if there is one. A second call delivers a duplicate.
func (s *stage) pass(kind string, from, to protocol.Addr) {
	if m := s.sent[stageLink{kind, from, to}]; m != nil {
		s.nodes[to].OnMessage(from, m)
	}
}

func (s *stage) ask(at protocol.Addr, request string) {
	s.clock++
	o := &stageOperation{stage: s, request: request, call: s.clock}
	s.history = append(s.history, o)
	s.nodes[at].OnRequest(&protocol.Call{Request: request, Responder: o})
}

type stageHost struct {
	protocol.Host
	stage *stage
	self  protocol.Addr
}

func (stageHost) SetTimer(time.Duration) {}
func (h stageHost) Stop(err error)       { h.stage.t.Fatal(err) }

func (h stageHost) SendOn(_ transport.Lane, to protocol.Addr, message []byte) {
	var m struct{ Type string }
	if err := json.Unmarshal(message, &m); err != nil {
		h.Stop(err)
	}
	h.stage.sent[stageLink{m.Type, h.self, to}] = message
}

type stageOperation struct {
	stage             *stage
	request, response string
	call, ret         int // ret is 0 while the outcome is unknown
	refused           bool
}

func (o *stageOperation) Finish(response any, err error) {
	o.stage.clock++
	o.response, o.refused, o.ret = fmt.Sprint(response), err != nil, o.stage.clock
}

func (o *stageOperation) responded() bool { return o.ret != 0 && !o.refused }

func (o *stageOperation) String() string {
	switch {
	case o.refused:
		return o.request + ": refused;"
	case o.ret == 0:
		return o.request + ": no response;"
	}
	return fmt.Sprintf("%s: %q;", o.request, o.response)
}

// hasLinearOrder tries every order of the operations, so that the proof does not depend on the lab's checker.
func hasLinearOrder(state string, rest []*stageOperation) bool {
	for i, o := range rest {
		early := slices.ContainsFunc(rest, func(p *stageOperation) bool { return p.responded() && p.ret < o.call })
		next, response := lab.Register.Step(state, o.request)
		if o.refused || early || o.responded() && response != o.response {
			continue
		}
		if hasLinearOrder(next, slices.Delete(slices.Clone(rest), i, i+1)) {
			return true
		}
	}
	return !slices.ContainsFunc(rest, (*stageOperation).responded)
}
