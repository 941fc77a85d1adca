// Package raftworld lets package explore run real raft.Nodes. Their drivers, their commands and the properties that are
// checked are those of raft/rafttest, so a trace is one of raft/testdata.
package raftworld

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/explore"
	"concord/sim/variant"
)

// timing has the shortest timeouts that Raft allows, in steps of 100 ms. So few moves reach each of them.
const timing = "config stepwise heartbeat=100ms lease=200ms election=200ms inflight=4"

type world struct {
	ids []raft.ID
	// header has the commands that make the cluster.
	header   string
	unjudged bool
}

// newWorld returns a world with some more options of the command config, and with the commands that add its servers.
func newWorld(options string, servers ...string) *world {
	w := &world{header: strings.TrimSpace(timing+" "+options) + "\n" + strings.Join(servers, "\n")}
	in := rafttest.NewInterpreter()
	in.Exec(w.header)
	for _, s := range in.Cluster().Servers {
		w.ids = append(w.ids, s.ID)
	}
	return w
}

// Unjudged returns the scenario without the judge, so that a bug shows only by its harm. It leaves the scenarios of
// other worlds as they are.
func Unjudged(sc explore.Scenario) explore.Scenario {
	if w, ours := sc.World.(*world); ours {
		sc.World = &world{ids: w.ids, header: w.header, unjudged: true}
	}
	return sc
}

// Vary returns the scenario with a variant, which its traces then begin with. It leaves the scenarios of other worlds as
// they are.
func Vary(sc explore.Scenario, v variant.Variant) (explore.Scenario, error) {
	w, ours := sc.World.(*world)
	if !ours {
		return sc, nil
	}
	header := v.Script() + w.header
	if _, problem, found := strings.Cut(rafttest.NewInterpreter().Exec(header), "error: "); found {
		return sc, errors.New(strings.TrimSpace(problem))
	}
	if sc.World = (&world{ids: w.ids, header: header, unjudged: w.unjudged}); v.Settings.Uneven() {
		sc.Alike = nil
	}
	return sc, nil
}

func (w *world) Names() (names []string) {
	for _, id := range w.ids {
		names = append(names, string(id))
	}
	return names
}

// server is a cluster in which only one server runs.
type server struct {
	*rafttest.Server
	now time.Duration
	in  *rafttest.Interpreter
}

func (w *world) Start(name string) explore.Machine {
	s := &server{in: rafttest.NewSolo(raft.ID(name))}
	s.in.Unjudged = w.unjudged
	s.Command(w.header)
	s.Server = s.in.Cluster().Servers[0]
	return s
}

func (s *server) Command(line string) []explore.Message {
	out := s.in.Exec(line)
	if _, violation, found := strings.Cut(out, explore.Violated); found || strings.HasPrefix(out, "unknown") {
		panic(explore.Violation(strings.TrimSpace(cmp.Or(violation, out))))
	}
	return s.sent()
}

func (s *server) Receive(m explore.Message) []explore.Message {
	c := s.in.Cluster()
	c.Network = append(c.Network, *m.Body.(*raft.Message))
	c.Deliver(0)
	return s.sent()
}

func (s *server) sent() (sent []explore.Message) {
	c := s.in.Cluster()
	for i := range c.Network {
		m := &c.Network[i]
		sent = append(sent, explore.Message{From: string(m.From), To: string(m.To), Type: m.Type.String(), Body: m})
	}
	c.Network, s.now = nil, c.Now
	return sent
}

func (s *server) View() any { return s.Server.View() }

func (w *world) Check(views []any) error {
	var room [explore.MaxMachines]*rafttest.View
	for i, v := range views {
		room[i] = v.(*rafttest.View)
	}
	return rafttest.Check(w.ids, room[:len(views)])
}

// Gauge is the highest index that is committed. A read that begins now must not end below it.
func (w *world) Gauge(views []any) string {
	var index uint64
	for _, v := range views {
		index = max(index, v.(*rafttest.View).LastCommitted())
	}
	return strconv.FormatUint(index, 10)
}

func (w *world) Irrelevant() []explore.Field {
	campaignOver := func(n reflect.Value) bool {
		role := raft.Role(n.FieldByName("role").Uint())
		return role == raft.Follower || role == raft.Leader
	}
	empty := func(window reflect.Value) bool { return window.FieldByName("count").Int() == 0 }
	return []explore.Field{
		// The cluster around a server has constants, and server has its clock.
		{Name: "raftworld.server.in"}, {Name: "rafttest.Server.c"}, {Name: "raft.Node.cfg"},
		// The judge's state counts, because a step may be wrong after only some histories. These are no part of it.
		{Name: "raftspec.Judge.Record"}, {Name: "rafttest.Judge.room"}, {Name: "rafttest.Judge.Excused"},
		{Name: "rafttest.heldWrite.id"}, {Name: "raftspec.Settings.Elects"}, {Name: "raftspec.Settings.Commits"},
		// Each input sets these first.
		{Name: "raft.Node.now"}, {Name: "raft.Node.rand"}, {Name: "rafttest.Server.rand"},
		// Only the order of Readys counts.
		{Name: "raft.outbox.id"}, {Name: "raft.write.id"}, {Name: "raft.Ready.ID"},
		// These only tell a driver how stale a follower is.
		{Name: "raft.promise.news"}, {Name: "raft.follower.clock"}, {Name: "raft.Message.Clock"}, {Name: "raft.Message.Sure"},
		// These only count with logs that are larger than any scenario's.
		{Name: "raft.follower.flow"}, {Name: "raft.follower.known"}, {Name: "raft.follower.probed"},
		// These are left over, and are written before they are read again.
		{Name: "raft.Node.votes", If: campaignOver},
		{Name: "progress.window.ring", If: empty}, {Name: "progress.window.start", If: empty},
	}
}

// Outdated knows answers that come too late. The term on a disk never falls, and a server campaigns and leads only once
// in a term. A lost disk breaks that, so only walks deliver such answers to the server's next life.
func (w *world) Outdated(message explore.Message, view any) bool {
	m, v := message.Body.(*raft.Message), view.(*rafttest.View)
	switch over := m.Term == v.DiskTerm; m.Type {
	case raft.MsgPreVote, raft.MsgVote, raft.MsgAppend, raft.MsgSnapshot:
		return false // they get an answer in any term
	case raft.MsgWitness:
		return true // unless the receiver went back, which the search sees by itself
	case raft.MsgPreVoteReply:
		return m.Term < v.DiskTerm || over && !m.Reject
	case raft.MsgVoteReply:
		return m.Term < v.DiskTerm || over && v.Role != raft.Candidate
	case raft.MsgAppendReply, raft.MsgSnapshotReply:
		return m.Term < v.DiskTerm || over && v.Role != raft.Candidate && v.Role != raft.Leader
	default:
		return m.Term < v.DiskTerm
	}
}

func (w *world) Rename(body any, rename func(string) string) any {
	id := func(id raft.ID) raft.ID { return raft.ID(rename(string(id))) }
	renamed := func(c raft.Configuration) raft.Configuration {
		c.Servers = slices.Clone(c.Servers)
		for i := range c.Servers {
			c.Servers[i].ID = id(c.Servers[i].ID)
		}
		slices.SortFunc(c.Servers, func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
		return c
	}
	m := *body.(*raft.Message)
	m.From, m.To, m.Entries = id(m.From), id(m.To), slices.Clone(m.Entries)
	for i, e := range m.Entries {
		if e.Config != nil {
			m.Entries[i].Config = new(renamed(*e.Config))
		}
	}
	m.Disks = slices.Clone(m.Disks)
	for i := range m.Disks {
		m.Disks[i].ID = id(m.Disks[i].ID)
	}
	slices.SortFunc(m.Disks, func(a, b raft.Reach) int { return cmp.Compare(a.ID, b.ID) })
	if m.Snapshot != nil {
		m.Snapshot = new(*m.Snapshot)
		m.Snapshot.Config = renamed(m.Snapshot.Config)
	}
	return &m
}

func (w *world) Trace(setup, steps string) string {
	quiet := "@" + strings.Join(explore.Lines(w.header+"\n"+setup), "\n@")
	in := rafttest.Interpreter{Unjudged: w.unjudged}
	return in.Golden(quiet + "\n----\n\n" + strings.Join(explore.Lines(steps+"\ncheck"), "\n") + "\n----")
}

// Replay runs a golden trace, and returns it with what it prints now.
func Replay(trace string) string { return rafttest.Golden(trace) }
