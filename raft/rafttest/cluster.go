// Package rafttest runs raft.Nodes in memory, for tests. It has a network whose messages wait to be delivered, disks
// whose writes wait to be durable, and a state machine that checks itself. An interpreter runs golden traces over them.
// Each step happens only when the test asks for it, so each run can be repeated.
package rafttest

import (
	"fmt"
	"slices"
	"time"

	"concord/prng"
	"concord/raft"
	"concord/spec"
)

// Cluster is a set of servers and the messages in flight between them.
type Cluster struct {
	// Now is the time that all servers are told. It only moves when a caller moves it.
	Now time.Duration
	// Servers are ordered by ID.
	Servers []*Server
	// Network holds the messages on the way, oldest first.
	Network []raft.Message
	// Trace, if set, is called with a line for each thing that happens.
	Trace func(format string, args ...any)
	// Lazy, if set, is called after each input. If it returns true, the server leaves its Readys for later, like a
	// driver that batches inputs.
	Lazy func() bool
	// Observe, if set before the first server is added, is called for every Event. It must not change the cluster.
	Observe func(Event)
	// SnapshotChunks is how many chunks a snapshot is sent in. 0 means three.
	SnapshotChunks int
	// Unjudged, if set before the first server is added, runs the servers without a Judge. A bug then shows only when
	// it violates a safety property.
	Unjudged bool
	// Tally, if set before the first server is added, counts which parts of the specification the judged steps
	// exercise.
	Tally *spec.Tally
	// Waived, if set before the first server is added, lists the rules of the specification whose violations each Judge
	// ignores. The safety properties of the Raft paper's figure 3 are still checked.
	Waived spec.Waivers
	// Configure, if set, changes the configuration of a server at each of its starts. The ID in the configuration tells
	// which server is starting.
	Configure func(*raft.Config)

	cfg     raft.Config
	rand    *prng.Rand
	cut     map[[2]raft.ID]bool
	history history
	sent    uint64   // messages, if they are observed
	numbers []uint64 // of the messages in Network
	// stepwise: each input is one step without chance, and a server does all its work that is not held at once.
	stepwise bool
	// only, if set, is the one server that runs here. The caller plays the others.
	only raft.ID
}

// New returns a cluster without servers. Their configuration is cfg, except for the ID.
func New(cfg raft.Config, seed uint64) *Cluster {
	return &Cluster{cfg: cfg, rand: prng.New(seed), cut: map[[2]raft.ID]bool{}, history: history{{}}}
}

// Add adds a server whose disks hold st, and starts it.
func (c *Cluster) Add(id raft.ID, st raft.InitialState) *Server {
	if c.only != "" && id != c.only {
		return nil
	}
	s := &Server{ID: id, c: c, after: map[uint64]uint64{}, disk: disk{
		hs: st.HardState, first: max(st.FirstIndex, 1), entries: slices.Clone(st.Entries),
		base: st.Snapshot, stateless: st.Stateless,
		state: state{index: st.Applied, term: st.AppliedTerm, config: st.Config, configIndex: st.ConfigIndex},
	}}
	s.disk.testimony, s.Judge = st.Testimony, c.newJudge(s)
	i, _ := slices.BinarySearchFunc(c.Servers, id, func(s *Server, id raft.ID) int {
		return compare(s.ID, id)
	})
	c.Servers = slices.Insert(c.Servers, i, s)
	s.Start()
	return s
}

func (c *Cluster) newJudge(s *Server) *Judge {
	if c.Unjudged {
		return nil
	}
	j := NewJudge(s.ID)
	j.Tally, j.Waived = c.Tally, c.Waived
	j.Excused = func(v *spec.Violation) { c.observe(Event{Kind: Excused, Server: s, Text: v.Error(), Err: v}) }
	return j
}

func compare(a, b raft.ID) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	default:
		return 0
	}
}

// Bootstrap adds voters and nonvoters as the servers of a new cluster.
func (c *Cluster) Bootstrap(voters, nonvoters []raft.ID) error {
	var cfg raft.Configuration
	for _, id := range voters {
		cfg.Servers = append(cfg.Servers, raft.Server{ID: id, Suffrage: raft.Voter})
	}
	for _, id := range nonvoters {
		cfg.Servers = append(cfg.Servers, raft.Server{ID: id, Suffrage: raft.Nonvoter})
	}
	slices.SortFunc(cfg.Servers, func(a, b raft.Server) int { return compare(a.ID, b.ID) })
	st, err := raft.Bootstrap(cfg)
	if err != nil {
		return err
	}
	for _, s := range cfg.Servers {
		c.Add(s.ID, st)
	}
	return nil
}

// Server returns the server with the given ID, or nil.
func (c *Cluster) Server(id raft.ID) *Server {
	for _, s := range c.Servers {
		if s.ID == id {
			return s
		}
	}
	return nil
}

// Leader returns the running leader with the highest term, or nil.
func (c *Cluster) Leader() *Server {
	var leader *Server
	for _, s := range c.Servers {
		if s.Node != nil && s.Node.Status().Role == raft.Leader && (leader == nil || s.Node.Status().Term > leader.Node.Status().Term) {
			leader = s
		}
	}
	return leader
}

// Cut blocks the link from one server to another, in that direction only. Messages that are already in flight on it are
// lost too.
func (c *Cluster) Cut(from, to raft.ID) { c.cut[[2]raft.ID{from, to}] = true }

// Heal lets all messages pass again.
func (c *Cluster) Heal() { clear(c.cut) }

// Deliver takes the i-th message off the network and delivers it.
func (c *Cluster) Deliver(i int) {
	m, number := c.take(i)
	s := c.Server(m.To)
	if s == nil || s.Node == nil || c.cut[[2]raft.ID{m.From, m.To}] {
		c.trace("lost     %s", Describe(&m))
		why := "the link is cut"
		if s == nil || s.Node == nil {
			why = "the receiver is down"
		}
		c.observe(Event{Kind: Dropped, Message: &m, Number: number, Text: why})
		return
	}
	if c.Trace != nil {
		c.trace("deliver  %s", Describe(&m))
	}
	c.observe(Event{Kind: Delivered, Message: &m, Number: number})
	s.Node.Step(s.Now(), clone(m))
	s.pump()
}

// clone keeps the receiver from sharing memory with the sender, as a wire would.
func clone(m raft.Message) raft.Message {
	m.Entries = slices.Clone(m.Entries)
	for i := range m.Entries {
		if cfg := m.Entries[i].Config; cfg != nil {
			m.Entries[i].Config = &raft.Configuration{Servers: slices.Clone(cfg.Servers), Cluster: cfg.Cluster}
		}
	}
	return m
}

// Settle delivers all messages and completes all work, in order, until nothing is left. It skips the work that
// Server.HoldDisk, HoldApply or HoldReads holds back, and no time passes. It returns an error if the cluster is still
// busy after 100,000 rounds.
func (c *Cluster) Settle() error {
	for range 100_000 {
		busy := false
		for _, s := range c.Servers {
			busy = s.work() || busy
		}
		if len(c.Network) > 0 {
			c.Deliver(0)
			busy = true
		}
		if !busy {
			return nil
		}
	}
	return fmt.Errorf("cluster does not settle; %d messages on the way", len(c.Network))
}

// Run lets time pass: servers tick at their deadlines, messages and work take no time.
func (c *Cluster) Run(d time.Duration) error {
	end := c.Now + d
	for {
		if err := c.Settle(); err != nil {
			return err
		}
		next, due := end, (*Server)(nil)
		for _, s := range c.Servers {
			if s.Node != nil && s.Deadline() < next {
				next, due = s.Deadline(), s
			}
		}
		c.Now = max(c.Now, next)
		if due == nil {
			return nil
		}
		due.Tick()
	}
}

func (c *Cluster) trace(format string, args ...any) {
	if c.Trace != nil {
		c.Trace(format, args...)
	}
}
