package playground

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/trace"
	"concord/sim/trace/rafttrace"
	"concord/spec"
)

var raftProtocol = Protocol{Name: "raft", Title: "Raft", Nodes: 3, Fewest: 1, Most: 7, Wait: 100 * time.Millisecond,
	start: startRaft, Rules: raftRules}

var raftRules = []*Rule{
	{"own-term-commit", "Commit rule", "A leader commits by counting replicas only entries of its own term."},
	{"prevote", "PreVote", "A server asks whether it could win before it raises its term."},
	{"check-quorum", "CheckQuorum", "A leader steps down if no majority responds."},
	{"stickiness", "Leader stickiness", "A server ignores candidates while it hears from a leader."},
}

// servers is a cluster of package rafttest, which checks the properties of figure 3 of the paper. No entry is applied,
// because the driver could not go on after a violation of State Machine Safety. Check finds that in the commits.
type servers struct {
	*rafttest.Cluster
	ids       []raft.ID
	violation func(error)
	draining  bool
	waiting   map[string]*waiting
	reads     uint64         // so far
	refusals  []spec.Refusal // of the last message or request
}

func startRaft(l Link, violation func(error)) (cluster, error) {
	without, err := raft.ParseRules(strings.Join(l.Off, ","))
	if err != nil {
		return nil, err
	}
	if without&raft.Stickiness != 0 {
		without |= raft.Leases // a lease would make the followers ignore candidates, too
	}
	// With one entry in each message, a student can stop replication between any two entries.
	cfg := raft.Config{ElectionTimeout: 300 * time.Millisecond, HeartbeatInterval: 100 * time.Millisecond,
		LeaseTimeout: 200 * time.Millisecond, MaxAppendEntries: 1, MaxInflight: 4, Without: without}
	c := &servers{Cluster: rafttest.New(cfg, 1), violation: violation, waiting: map[string]*waiting{}}
	for _, name := range l.names() {
		c.ids = append(c.ids, raft.ID(name))
	}
	c.Lazy = func() bool { return !c.draining }
	c.Observe = func(e rafttest.Event) { violation(e.Err) } // a wrong step that a missing rule excuses
	voters := l.Nodes - l.Spare
	err = c.Bootstrap(c.ids[:voters], nil)
	for _, id := range c.ids[voters:] {
		c.Add(id, raft.InitialState{})
	}
	return c, err
}

// at returns a server, after it has moved the clock.
func (c *servers) at(node string, now time.Duration) *rafttest.Server {
	c.Now = now
	return c.Server(raft.ID(node))
}

// noteRefusals keeps what the judge says of an input, because it forgets that when the Ready is taken.
func (c *servers) noteRefusals(s *rafttest.Server) {
	if c.refusals = nil; s.Judge.Violation() == nil {
		c.refusals = slices.Clone(s.Judge.Refusals())
	}
}

// drain does the work that an input has left. A check of the driver that fails here does not stop the server.
func (c *servers) drain(s *rafttest.Server) {
	c.draining = true
	c.violation(catch(func() { s.Do(func(*raft.Node) {}) }))
	for _, writes := s.Pending(); writes > 0; _, writes = s.Pending() {
		c.violation(catch(func() { s.Write() }))
	}
	c.draining = false
}

func (c *servers) receive(m message, now time.Duration) {
	s := c.at(m.to, now)
	c.Network = []raft.Message{m.body.(raft.Message)}
	c.Deliver(0)
	c.noteRefusals(s)
	c.drain(s)
}

func (c *servers) tick(node string, now time.Duration) {
	s := c.at(node, now)
	s.Tick()
	c.drain(s)
}

func (c *servers) restart(node string, now time.Duration) {
	s := c.at(node, now)
	s.Start()
	c.drain(s)
}

func (c *servers) crash(node string) {
	s := c.Server(raft.ID(node))
	s.Crash(0)
	s.Reads = nil
	delete(c.waiting, node)
}

func (c *servers) sent() (sent []message) {
	for _, m := range c.Network {
		if m.Type != raft.MsgWitness { // no disk goes back here, so these would be steps without an effect
			sent = append(sent, message{string(m.From), string(m.To), rafttrace.Message(&m), m})
		}
	}
	c.Network = nil
	return sent
}

func (c *servers) node(name string) *raft.Node        { return c.Server(raft.ID(name)).Node }
func (c *servers) up(node string) bool                { return c.node(node) != nil }
func (c *servers) deadline(node string) time.Duration { return c.Server(raft.ID(node)).NextTimeout() }

func (c *servers) status(node string) trace.Status {
	return rafttrace.Server(c.Server(raft.ID(node)), c.Now)
}

func (c *servers) check() error {
	var views []*rafttest.View
	for _, s := range c.Servers {
		views = append(views, s.View())
	}
	return cmp.Or(c.vanished(views), rafttest.Check(c.ids, views))
}

// vanished tells of a committed entry that no log has. It is the plainest consequence of the other violations.
func (c *servers) vanished(views []*rafttest.View) error {
	for i, v := range views {
		for _, e := range v.Committed {
			has := func(o *rafttest.View) bool { return int(e.Index) <= len(o.Log) && o.Log[e.Index-1] == e.Entry }
			if !slices.ContainsFunc(views, has) {
				return fmt.Errorf("Durability: entry %d of term %d, which %s has committed, has vanished from all logs",
					e.Index, e.Term, c.ids[i])
			}
		}
	}
	return nil
}
