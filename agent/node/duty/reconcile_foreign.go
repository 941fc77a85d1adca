package duty

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/swim"
)

// Foreign agents are Consul's own client agents, which have a gossip pool of their own. A leader that is cut off from
// that pool sees all its members fail, one after the other, or never meets them. So its own view only raises a
// suspicion. It then asks witnesses and the agent itself, and the method confirms decides.

// TagAgent is "consul" for a foreign agent, in tags and in log lines.
const TagAgent = "agent"

// ForeignPool is a server's view of the foreign agents. The server keeps it up to date.
type ForeignPool struct {
	On      bool          // this server is a member
	Since   time.Duration // when it became one
	Members map[string]swim.Member
	// Rehearsal is set if this server stays out, because the agents still belong to Consul.
	Rehearsal bool
	// Ask requests a Testimony about agents that seem to be gone.
	Ask func([]swim.Member)
}

// Sorted lists the members by name.
func (p *ForeignPool) Sorted() []swim.Member {
	return slices.SortedFunc(maps.Values(p.Members), func(a, b swim.Member) int { return cmp.Compare(a.Name, b.Name) })
}

// Testimony is what witnesses report about some foreign agents.
type Testimony struct {
	// Agent and Server are set if a live foreign agent, and another server, have reported which members are alive.
	Agent, Server bool
	// Findings has an entry for each name that was asked for.
	Findings map[string]Finding
}

// Finding is what was found out about one agent.
type Finding uint8

const (
	// Vouched: the agent itself, or a witness, reports that it is alive in this pool.
	Vouched Finding = iota + 1
	// Silent: no witness does, and nothing at its address gives a response that this server can read.
	Silent
	// Ended: no witness does, and its machine responds without it.
	Ended
)

// Visit is what a server has found at the gossip address of a member of the foreign pool.
type Visit struct {
	// Responded is set if the machine has responded, perhaps by refusing the connection. Unreadable is set if the
	// response has another gossip key.
	Responded, Unreadable bool
	// Listed is set if the response is a member list in which the name is alive in this datacenter, there with ID.
	Listed bool
	ID     string
	// OtherCluster is set if that list has a live server of another cluster, and no live server of this cluster.
	OtherCluster bool
	// InTouch is set if that list has a second live member of this pool.
	InTouch bool
}

// Finding decides whether a visit has found this pool's member m. If another foreign agent has responded as a witness,
// this server's gossip key is right. Otherwise it may be wrong, and then all agents would seem to be gone.
func (v Visit) Finding(m swim.Member, witnessed bool) Finding {
	left, sameID := m.State == swim.StateLeft, m.ID == "" || v.ID == "" || strings.EqualFold(m.ID, v.ID)
	switch {
	case v.Listed && sameID && !v.OtherCluster && (!left || v.InTouch), v.Unreadable && !left && !witnessed:
		return Vouched
	case v.Unreadable || !v.Responded:
		return Silent
	}
	return Ended
}

const (
	// meetTime is how long an agent of the catalog may be unknown to the pool before the leader asks for it.
	meetTime = 10 * time.Second
	// askSoon is the time between two requests while a suspicion is younger than youngSuspicion, askLater afterwards.
	askSoon, askLater, youngSuspicion = time.Second, 10 * time.Second, 20 * time.Second
	// askTimeout is how long the leader waits for a Testimony, and testimonyAge how long one is valid.
	askTimeout, testimonyAge = 15 * time.Second, 5 * time.Second
	// maxAsked bounds the agents in one request.
	maxAsked = 128
	// lastResort is how long a suspicion lasts that only servers share. Then one in slowShare agents fails per slowPace.
	lastResort, slowPace, slowShare = 5 * time.Minute, time.Minute, 10
)

// foreignRecords is the part of the reconciler for foreign agents.
type foreignRecords struct {
	suspects map[string]*suspect
	reaped   reapedIDs
	asked    time.Duration // when the last request was
	waits    bool          // for its response
	heard    *Testimony    // the response, until a pass has used it
	// slowLeft is how many more agents may fail as a last resort until slowUntil.
	slowLeft  int
	slowUntil time.Duration
}

func newForeignRecords(now time.Duration) foreignRecords {
	return foreignRecords{suspects: map[string]*suspect{}, reaped: reapedIDs{}, asked: now - askLater}
}

// suspect is an agent that the catalog takes for alive, and this server does not.
type suspect struct {
	member swim.Member // without a state if the pool does not know it
	since  time.Duration
	asked  time.Duration // when the last request about it was; 0: there was none
}

func (d *suspect) unmet() bool { return d.member.State == 0 }

// due is when the leader begins to ask.
func (d *suspect) due(switchTime time.Duration) time.Duration {
	switch {
	case d.unmet():
		return d.since + meetTime
	case d.member.State == swim.StateLeft:
		return d.member.Since + switchTime
	}
	return d.since
}

// OnTestimony takes the response to ForeignPool.Ask.
func (r *Reconciler) OnTestimony(t *Testimony) {
	if r.foreign.waits {
		r.foreign.waits, r.foreign.heard = false, t
		r.Soon()
	}
}

// OnForeignJoin drops all suspicions, because this server has only just joined the foreign pool.
func (r *Reconciler) OnForeignJoin() { r.foreign = newForeignRecords(r.s.Now()) }

// OnForeignReap notes that the foreign pool has given up a member.
func (r *Reconciler) OnForeignReap(m swim.Member) {
	if r.leading {
		r.foreign.reaped.add(m)
	}
}

// isForeign reports whether the catalog has a node as that of a foreign agent. A closed cluster has none.
func (r *Reconciler) isForeign(name string, reg memberRecords) bool {
	return reg.check(name).MarksForeign() && reg.node(name) != nil && !r.cfg.Closed
}

// split gives each name to one pool. A host that changes its agent is in both for a while. The pool in which it is
// alive takes precedence. If there is none, the one that the catalog names does.
func (r *Reconciler) split(reg memberRecords) (own, foreign []swim.Member) {
	heard, taken := r.foreignPool.Members, map[string]bool{}
	own = slices.DeleteFunc(r.pool.Members(), func(m swim.Member) bool {
		other, both := heard[m.Name]
		marked := r.isForeign(m.Name, reg)
		server := r.roster.Describe(m).Server && m.State != swim.StateLeft
		yields := !server && m.State != swim.StateAlive && (marked || !m.State.IsLive() && other.State.IsLive())
		if both && !yields {
			taken[m.Name] = true
		}
		return yields
	})
	for _, m := range r.foreignPool.Sorted() {
		if !taken[m.Name] && (m.State.IsLive() || reg.check(m.Name) == nil || r.isForeign(m.Name, reg)) {
			foreign = append(foreign, m)
		}
	}
	return own, foreign
}

// onForeignAlive marks a live foreign agent as such, and as alive. The rest of its node is its own to write, unless the
// name has gone to another ID.
func (r *Reconciler) onForeignAlive(l Leadership, m swim.Member, reg memberRecords) {
	node, check := reg.node(m.Name), reg.check(m.Name)
	known := node != nil && (hasID(node, m.ID) && node.Node == m.Name || m.ID == "")
	if known && check.MarksForeign() && check.Status == catalog.HealthPassing {
		return
	}
	if _, waited := r.comeback(m); !waited { // Consul's agents do not report their syncs
		return
	}
	cmd := &catalog.Register{ID: m.ID, Node: m.Name, Address: m.Addr.Addr().String(), Datacenter: r.cfg.Datacenter,
		SkipNodeUpdate: known || node == nil, NodeID: m.ID,
		Check: foreignCheck(m.Name, catalog.HealthPassing, catalog.SerfAliveOutput)}
	if node != nil && node.Address == cmd.Address {
		cmd.TaggedAddresses, cmd.NodeMeta, cmd.Locality = node.TaggedAddresses, node.Meta, node.Locality
	}
	if node != nil && !countsFor(node, m.ID) && check != nil && !reg.critical(m.Name) {
		r.mark(l, reg, r.foreignFailure(node), nameTaken, "id", m.ID, "other", node.ID)
	}
	r.mark(l, reg, cmd, memberJoined, TagAgent, "consul")
}

// foreignGone handles the foreign agents that do not seem to be alive. One without a state is unknown to the pool.
func (r *Reconciler) foreignGone(l Leadership, gone []swim.Member, reg memberRecords) {
	f, pool, now := &r.foreign, r.foreignPool, l.Now()
	before := f.suspects
	f.suspects = map[string]*suspect{}
	f.reaped.keep(func(name string) bool { return !r.isMatched(name) && reg.critical(name) })
	for _, m := range gone {
		node, d := reg.node(m.Name), before[m.Name]
		if d == nil || d.member.State != m.State {
			d = &suspect{since: now}
		}
		d.member = m
		switch {
		case node == nil || m.ID != "" && !hasID(node, m.ID) && !r.isForeign(m.Name, reg): // it is none of this agent's
		case !reg.critical(m.Name):
			f.suspects[m.Name] = d
		case m.State == swim.StateLeft && countsFor(node, m.ID):
			r.removeForeign(l, node, "left")
		case d.unmet() && pool.On && (f.reaped.has(node) || now-pool.Since >= r.cfg.ReconnectTimeout):
			r.removeForeign(l, node, "reaped")
		}
	}
	if pool.On {
		r.judge(l, reg)
		r.ask(l)
	} else if len(f.suspects) > 0 && now-f.asked >= reconcileInterval {
		f.asked = now
		l.Log(Warn, "server", "this leader is not in the gossip pool of the Consul agents, "+
			"so their nodes' health is not updated: see consul_agents, or deregister them", "nodes", len(f.suspects))
	}
}

// judge acts on the last testimony.
func (r *Reconciler) judge(l Leadership, reg memberRecords) {
	f := &r.foreign
	t := f.heard
	if f.heard = nil; t == nil || l.Now()-f.asked > testimonyAge {
		return
	}
	c := census{servers: t.Server || r.roster.SoleVoter()}
	for name := range reg.checks {
		if r.isForeign(name, reg) && !reg.critical(name) {
			c.passing++
		}
	}
	for _, d := range f.suspects {
		if d.unmet() {
			c.unmet++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Findings)) {
		d := f.suspects[name]
		if d == nil || d.asked != f.asked || !f.confirms(l.Now(), d, t, c) {
			continue
		}
		delete(f.suspects, name)
		node := reg.node(name)
		if d.member.State == swim.StateLeft && countsFor(node, d.member.ID) {
			r.removeForeign(l, node, "left")
			continue
		}
		r.mark(l, reg, r.foreignFailure(node), memberFailed, TagAgent, "consul")
	}
}

// census counts the foreign agents that are alive in the catalog, and those of them that the pool does not know.
type census struct {
	passing, unmet int
	servers        bool // another server is a witness, or there is no other
}

// confirms reports whether an agent is gone. A server that is cut off from the pool alone never concludes that:
// either it has no witness, or that one vouches for the agent.
func (f *foreignRecords) confirms(now time.Duration, d *suspect, t *Testimony, c census) bool {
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

// ask asks for the agents whose suspicions are due, first for those that have waited longest.
func (r *Reconciler) ask(l Leadership) {
	f, now := &r.foreign, l.Now()
	var due []*suspect
	pause := askLater
	for _, d := range f.suspects {
		at := d.due(r.cfg.SwitchTime)
		if at > now {
			r.by(at)
			continue
		}
		if due = append(due, d); d.asked == 0 || now-at < youngSuspicion {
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
		l.Log(Warn, "server", "Consul agents appear to have failed, but no other agent confirms it, so their "+
			"services are kept for now: check that this server can reach their LAN gossip port", "nodes", len(due))
	}
	slices.SortFunc(due, func(a, b *suspect) int {
		return cmp.Or(cmp.Compare(a.asked, b.asked), cmp.Compare(a.member.Name, b.member.Name))
	})
	var members []swim.Member
	for _, d := range due[:min(len(due), maxAsked)] {
		d.asked, members = now, append(members, d.member)
	}
	f.asked, f.waits = now, true
	r.by(now + askTimeout)
	r.foreignPool.Ask(members)
}

// unmetForeign is a node of the catalog as a member that the pool does not know.
func unmetForeign(node *catalog.Node) swim.Member {
	ip, _ := netip.ParseAddr(node.Address) // if it is none, only witnesses can be asked
	return swim.Member{Update: swim.Update{Name: node.Node, ID: node.ID, Addr: netip.AddrPortFrom(ip, 0)}}
}

func (r *Reconciler) foreignFailure(node *catalog.Node) *catalog.Register {
	cmd := r.failure(node)
	cmd.Check = foreignCheck(node.Node, catalog.HealthCritical, catalog.SerfFailedOutput)
	return cmd
}

func (r *Reconciler) removeForeign(l Leadership, node *catalog.Node, reason string) {
	r.remove(l, node, reason, TagAgent, "consul")
}

func foreignCheck(node, status, output string) *catalog.HealthCheck {
	c := serfCheck(node, status, output)
	c.Notes = catalog.SerfForeignNotes
	return c
}
