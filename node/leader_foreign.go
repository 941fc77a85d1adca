package node

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/catalog"
	"concord/swim"
)

// A leader that does not hear the foreign pool sees all its members fail, one after the other, or never meets them. So
// its own view only raises a doubt. It then asks others, and the agent itself, and believes decides.

// Testimony answers ForeignTask.Ask.
type Testimony struct {
	// Agent and Server tell whether a live foreign agent, and another server, have said which members live.
	Agent, Server bool
	// Findings has an entry for each name that was asked for.
	Findings map[string]Finding
}

// Finding is what was found out about one agent.
type Finding uint8

const (
	// Vouched: the agent itself, or a witness, says that it lives.
	Vouched Finding = iota + 1
	// Silent: no witness says so, and nothing answers at its address.
	Silent
	// Ended: the same, but its machine answers.
	Ended
)

const (
	// meetTime is how long an agent of the catalog may be unknown to the pool before the leader asks for it.
	meetTime = 10 * time.Second
	// askSoon is the time between two questions while a doubt is younger than youngDoubt, askLater that afterwards.
	askSoon, askLater, youngDoubt = time.Second, 10 * time.Second, 20 * time.Second
	// askTimeout is how long the leader waits for a Testimony, and testimonyAge how long one counts.
	askTimeout, testimonyAge = 15 * time.Second, 5 * time.Second
	// maxAsked bounds the agents in one question.
	maxAsked = 128
	// lastResort is how long a doubt lasts that only servers share. Then one of slowShare agents fails in each slowPace.
	lastResort, slowPace, slowShare = 5 * time.Minute, time.Minute, 10
)

// foreignRecords is the part of the reconciler for foreign agents.
type foreignRecords struct {
	doubts map[string]*doubted
	reaped map[string]bool // members that the pool has given up, until the catalog has
	asked  time.Duration   // when the last question was
	waits  bool            // for its answer
	heard  *Testimony      // the answer, until a pass has used it
	// slowLeft is how many more agents may fail as a last resort until slowUntil.
	slowLeft  int
	slowUntil time.Duration
}

func newForeignRecords(now time.Duration) foreignRecords {
	return foreignRecords{doubts: map[string]*doubted{}, reaped: map[string]bool{}, asked: now - askLater}
}

// doubted is an agent that the catalog takes for alive, and this server does not.
type doubted struct {
	member swim.Member // without a state if the pool does not know it
	since  time.Duration
	asked  time.Duration // when the last question for it was; 0: there was none
}

func (d *doubted) unmet() bool { return d.member.State == 0 }

// due is when the leader begins to ask.
func (d *doubted) due(switchTime time.Duration) time.Duration {
	switch {
	case d.unmet():
		return d.since + meetTime
	case d.member.State == swim.StateLeft:
		return d.member.Since + switchTime
	}
	return d.since
}

func (t *Testimony) tell(n *Node) {
	if r := n.server.reconcile; r.foreign.waits {
		r.foreign.waits, r.foreign.heard = false, t
		r.soon()
	}
}

// isForeign tells whether the catalog has a node as that of a foreign agent. A closed cluster has none.
func (r *reconciler) isForeign(name string, reg memberRecords) bool {
	return reg.checks[name].MarksForeign() && reg.nodes[name] != nil && !r.s.n.cfg.Closed
}

// split gives each name to one pool. A host that changes its agent is in both for a while. The pool in which it lives
// counts. If there is none, the one that the catalog names does.
func (r *reconciler) split(reg memberRecords) (own, foreign []swim.Member) {
	heard, taken := r.s.foreign.members, map[string]bool{}
	own = slices.DeleteFunc(r.s.n.lan.Members(), func(m swim.Member) bool {
		other, both := heard[m.Name]
		marked := r.isForeign(m.Name, reg)
		server := m.Tags[tagRole] == roleServer && m.State != swim.StateLeft
		yields := !server && m.State != swim.StateAlive && (marked || !m.State.IsLive() && other.State.IsLive())
		if both && !yields {
			taken[m.Name] = true
		}
		return yields
	})
	for _, m := range r.s.n.ForeignMembers() {
		if !taken[m.Name] && (m.State.IsLive() || reg.checks[m.Name] == nil || r.isForeign(m.Name, reg)) {
			foreign = append(foreign, m)
		}
	}
	return own, foreign
}

// onForeignAlive marks a live foreign agent as such, and as alive. The rest of its node is its own to write, unless the
// name has gone to another ID.
func (r *reconciler) onForeignAlive(l leadership, m swim.Member, reg memberRecords) {
	node, check := reg.nodes[m.Name], reg.checks[m.Name]
	known := node != nil && (node.ID == m.ID || m.ID == "")
	if known && check.MarksForeign() && check.Status == catalog.HealthPassing {
		return
	}
	cmd := &catalog.Register{ID: m.ID, Node: m.Name, Address: m.Addr.Addr().String(), Datacenter: l.n.cfg.Datacenter,
		SkipNodeUpdate: known || node == nil, Check: foreignCheck(m.Name, catalog.HealthPassing, catalog.SerfAliveOutput)}
	if node != nil && node.Address == cmd.Address {
		cmd.TaggedAddresses, cmd.NodeMeta, cmd.Locality = node.TaggedAddresses, node.Meta, node.Locality
	}
	if !cmd.SkipNodeUpdate && node.ID != "" && check != nil && !reg.critical(m.Name) {
		r.mark(l, reg, r.foreignFailure(node), nameTaken, "id", m.ID, "other", node.ID)
	}
	r.mark(l, reg, cmd, memberJoined, TagAgent, "consul")
}

// foreignGone handles the foreign agents that do not seem to live. One without a state is unknown to the pool.
func (r *reconciler) foreignGone(l leadership, gone []swim.Member, reg memberRecords) {
	f, pool, now := &r.foreign, &r.s.foreign, l.n.now
	before := f.doubts
	f.doubts = map[string]*doubted{}
	maps.DeleteFunc(f.reaped, func(name string, _ bool) bool {
		return pool.members[name].Name != "" || !reg.critical(name)
	})
	for _, m := range gone {
		node, d := reg.nodes[m.Name], before[m.Name]
		if d == nil || d.member.State != m.State {
			d = &doubted{since: now}
		}
		d.member = m
		switch {
		case node == nil || m.ID != "" && node.ID != m.ID && !r.isForeign(m.Name, reg): // it is none of this agent's
		case !reg.critical(m.Name):
			f.doubts[m.Name] = d
		case m.State == swim.StateLeft:
			r.removeForeign(l, m.Name, "left")
		case d.unmet() && pool.on && (f.reaped[m.Name] || now-pool.since >= l.n.cfg.LAN.Swim.ReconnectTimeout):
			r.removeForeign(l, m.Name, "reaped")
		}
	}
	if pool.on {
		r.judge(l, reg)
		r.ask(l)
	} else if len(f.doubts) > 0 && now-f.asked >= reconcileInterval {
		f.asked = now
		l.n.log(Warn, "server", "this leader is not in the gossip pool of the Consul agents, "+
			"so their nodes' health is not updated: see consul_agents, or deregister them", "nodes", len(f.doubts))
	}
}

// judge acts on the last testimony.
func (r *reconciler) judge(l leadership, reg memberRecords) {
	f := &r.foreign
	t := f.heard
	if f.heard = nil; t == nil || l.n.now-f.asked > testimonyAge {
		return
	}
	c := census{servers: t.Server || r.s.otherVoters() == 0}
	for name := range reg.checks {
		if r.isForeign(name, reg) && !reg.critical(name) {
			c.passing++
		}
		if d := f.doubts[name]; d != nil && d.unmet() {
			c.unmet++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Findings)) {
		d := f.doubts[name]
		if d == nil || d.asked != f.asked || !f.believes(l.n.now, d, t, c) {
			continue
		}
		delete(f.doubts, name)
		if d.member.State == swim.StateLeft {
			r.removeForeign(l, name, "left")
			continue
		}
		r.mark(l, reg, r.foreignFailure(reg.nodes[name]), memberFailed, TagAgent, "consul")
	}
}

// census counts the foreign agents that are alive in the catalog, and those of them that the pool does not know.
type census struct {
	passing, unmet int
	servers        bool // another server is a witness, or there is no other
}

// believes tells whether an agent is gone. A server that is cut off from the pool alone never thinks so: either it has
// no witness, or that one vouches for the agent.
func (f *foreignRecords) believes(now time.Duration, d *doubted, t *Testimony, c census) bool {
	found := t.Findings[d.member.Name]
	switch {
	case found == Vouched || !t.Agent && !c.servers:
		return false
	case d.unmet(): // if most are, this server and its witness may be in a pool of their own
		if t.Agent && 2*c.unmet <= c.passing {
			return true
		}
	case t.Agent || found == Ended || d.member.State == swim.StateLeft || c.passing <= 1:
		return true
	}
	// All these agents are gone, or no server hears them. Nobody can tell, so there is time for an operator to look.
	if now-d.since < lastResort || !c.servers {
		return false
	}
	if now >= f.slowUntil {
		f.slowLeft, f.slowUntil = max(1, c.passing/slowShare), now+slowPace
	}
	f.slowLeft--
	return f.slowLeft >= 0
}

// ask asks for the agents whose doubts are due, first for those that have waited longest.
func (r *reconciler) ask(l leadership) {
	f, now := &r.foreign, l.n.now
	var due []*doubted
	pause := askLater
	for _, d := range f.doubts {
		at := d.due(l.n.cfg.SwitchTime)
		if at > now {
			r.by(at)
			continue
		}
		if due = append(due, d); d.asked == 0 || now-at < youngDoubt {
			pause = askSoon
		}
	}
	if f.waits {
		pause = askTimeout
	}
	if len(due) == 0 {
		return
	}
	if now < f.asked+pause {
		r.by(f.asked + pause)
		return
	}
	if pause != askSoon {
		l.n.log(Warn, "server", "Consul agents appear to have failed, but no other agent confirms it, so their "+
			"services are kept for now: check that this server can reach their LAN gossip port", "nodes", len(due))
	}
	slices.SortFunc(due, func(a, b *doubted) int {
		return cmp.Or(cmp.Compare(a.asked, b.asked), cmp.Compare(a.member.Name, b.member.Name))
	})
	var members []swim.Member
	for _, d := range due[:min(len(due), maxAsked)] {
		d.asked, members = now, append(members, d.member)
	}
	f.asked, f.waits = now, true
	r.by(now + askTimeout)
	l.n.env.Foreign(ForeignTask{Ask: members})
}

// unmetForeign is a node of the catalog as a member that the pool does not know.
func unmetForeign(node *catalog.Node) swim.Member {
	ip, _ := netip.ParseAddr(node.Address) // if it is none, only witnesses can be asked
	return swim.Member{Update: swim.Update{Name: node.Node, ID: node.ID, Addr: netip.AddrPortFrom(ip, 0)}}
}

func (r *reconciler) foreignFailure(node *catalog.Node) *catalog.Register {
	cmd := r.failure(node.ID, node.Node, node.Address)
	cmd.Check = foreignCheck(node.Node, catalog.HealthCritical, catalog.SerfFailedOutput)
	return cmd
}

func (r *reconciler) removeForeign(l leadership, name, reason string) {
	l.n.log(Info, "server", "deregistering member", "member", name, "reason", reason, TagAgent, "consul")
	r.propose(l, &catalog.Deregister{Datacenter: l.n.cfg.Datacenter, Node: name}, name)
}

func foreignCheck(node, status, output string) *catalog.HealthCheck {
	c := serfCheck(node, status, output)
	c.Notes = catalog.SerfForeignNotes
	return c
}
