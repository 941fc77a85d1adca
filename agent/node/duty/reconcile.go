package duty

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// Pool is the LAN pool. A *swim.Node is one.
type Pool interface {
	Members() []swim.Member
	Member(name string) (swim.Member, bool)
	Prove(now time.Duration, name string) swim.Proof
	AbsenceOf(now time.Duration, name, id string) swim.Absence
	Expect(now time.Duration, nodes []swim.Expected)
}

// Roster knows which members are servers, and which claims of gossip can be trusted.
type Roster interface {
	Describe(swim.Member) Agent
	// Confirmed reports whether the leader may act on gossip's claim about a member.
	Confirmed(swim.Member) bool
	// ReportTwin logs that the second member has the ID of the first.
	ReportTwin(first, second swim.Member)
	// ReconcileServers makes the next change that the Raft configuration needs to match gossip.
	ReconcileServers()
	// SoleVoter reports whether the Raft configuration has no other voter than this server.
	SoleVoter() bool
}

// Agent is what a member's tags say about it.
type Agent struct {
	Server, Client bool
	Version        string
	Stranded       local.Stranded
	Service        *catalog.NodeService // the service "consul", if it is a server of this datacenter
}

// Reconciler brings the catalog in line with gossip. It works in passes. Each pass reads the catalog, and proposes what
// is missing.
type Reconciler struct {
	base
	pool        Pool
	roster      Roster
	foreignPool *ForeignPool

	leading bool
	running bool // a pass reads the catalog
	again   bool // something changed since the pass began
	reaped  reapedIDs
	matched map[string]swim.State // of the match for each folded name, at the last pass
	awaited map[string]bool       // the folded names that live members waited for then
	// refused is when the host at a gossip address last refused a connection.
	refused map[netip.AddrPort]time.Duration
	back    comebacks
	marks   marks
	foreign foreignRecords
	// strandedAt is when a pass looks for checks of stranded services, even if no member names such a service.
	strandedAt time.Duration
}

const (
	// reconcileInterval is the time between two passes without a reason; Consul's.
	reconcileInterval = time.Minute
	// ReconcileDelay gathers a burst of member events into one pass.
	ReconcileDelay = 50 * time.Millisecond
	// repairDelay is how long the catalog may lack a member's record that a client removed. Each pass reads all nodes,
	// so it must not be too short. welcomeDelay is the same in a closed cluster, where each new node waits for the
	// leader to mark it as alive.
	repairDelay  = 3 * time.Second
	welcomeDelay = time.Second
	// reclaimTime is how long a live node may take to claim its name back from a member that failed (swim/namesake.go).
	reclaimTime = 20 * time.Second
	// returnTime is how long a failed member stays healthy if it has sessions, or if only its process has exited. Gossip
	// notices that within a second. But it may only be restarted, and that can take some seconds.
	returnTime = 3 * time.Second
)

func (r *Reconciler) Lead(l Leadership) {
	r.Follow()
	r.at, r.leading, r.reaped, r.marks = l.Now(), true, reapedIDs{}, marks{}
	r.refused, r.foreign = map[netip.AddrPort]time.Duration{}, newForeignRecords(l.Now())
	r.back = comebacks{}
}

func (r *Reconciler) Follow() {
	if r.leading {
		r.pool.Expect(r.s.Now(), nil)
	}
	*r = Reconciler{base: r.idle(), pool: r.pool, roster: r.roster, foreignPool: r.foreignPool}
}

// repair schedules a pass because a client has changed a member's record.
func (r *Reconciler) repair() {
	if r.cfg.Closed {
		r.Within(welcomeDelay)
	} else {
		r.Within(repairDelay)
	}
}

// OnMember schedules a pass because gossip has changed. After a long pause gossip also reaps live members, and those
// must keep their records.
func (r *Reconciler) OnMember(ev swim.Event) {
	if r.leading && ev.Type == swim.EventReap && !ev.Member.State.IsLive() {
		r.reaped.add(ev.Member)
	}
	if r.leading {
		r.back.onMember(r.s.Now(), ev)
	}
	r.Soon()
}

// OnRefused notes that a host runs, though no agent listens at the address.
func (r *Reconciler) OnRefused(addr netip.AddrPort) {
	if r.leading {
		r.refused[addr] = r.s.Now()
	}
}

// mayRestart reports whether a failed member is a client agent whose host still runs, and so probably its services.
func (r *Reconciler) mayRestart(m swim.Member) bool {
	_, refused := r.refused[m.Addr]
	return refused && r.roster.Describe(m).Client
}

// concerns reports whether a change of a node's record needs a pass. In a closed cluster a new member registers itself,
// and may do so after its first pass has read the catalog, but before that pass has listed the members.
func (r *Reconciler) concerns(name string) bool {
	return r.isMatched(name) || r.awaited[name] || r.running && r.cfg.Closed
}

// Soon schedules a pass because something changed.
func (r *Reconciler) Soon() {
	if r.leading {
		r.again = r.running
		r.Within(ReconcileDelay)
	}
}

// Within schedules a pass within a time, unless one comes before.
func (r *Reconciler) Within(d time.Duration) {
	if r.leading {
		r.by(r.s.Now() + d)
	}
}

func (r *Reconciler) Tick(l Leadership) {
	r.at = r.s.Now() + reconcileInterval
	if r.running {
		r.again = true
		return
	}
	r.running = true
	r.marks.forgetDone()
	maps.DeleteFunc(r.refused, func(_ netip.AddrPort, at time.Duration) bool { return l.Now()-at > 2*returnTime })
	r.roster.ReconcileServers()
	r.read(l, newMemberRecords(), reconciled)
}

// reconciled has the catalog's records for a pass.
var reconciled = []catalog.Query{&catalog.NodesQuery{},
	&catalog.StateChecksQuery{State: catalog.HealthAny, OfNodes: true},
	&catalog.ServiceNodesQuery{Service: catalog.ConsulServiceName}, &catalog.SessionsQuery{}}

// same reports whether a member is the node that the catalog has under its name. In a closed cluster the address must
// match, too: only the node itself may change it there, with its token.
func (r *Reconciler) same(node *catalog.Node, m swim.Member) bool {
	return hasID(node, m.ID) && (!r.cfg.Closed || node.Address == m.Addr.Addr().String())
}

// read runs one query after the other, and then finishes the pass.
func (r *Reconciler) read(l Leadership, reg memberRecords, rest []catalog.Query) {
	if len(rest) == 0 {
		r.members(l, reg)
		r.finish()
		return
	}
	l.Read(rest[0], func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			l.Log(Error, "server", "failed to reconcile", "error", resp.Err)
			r.Within(RetryDelay)
			r.finish()
			return
		}
		reg.take(resp.Answer.Value)
		r.read(l, reg, rest[1:])
	})
}

func (r *Reconciler) finish() {
	r.running = false
	if r.again {
		r.again = false
		r.Soon()
	}
}

// members brings the catalog in line with gossip. The live members come last: one may have a new name, and a later
// command about its former name would rename the node back.
func (r *Reconciler) members(l Leadership, reg memberRecords) {
	matches, waiting := r.match(reg)
	var gone []swim.Member // foreign agents
	r.matched = make(map[string]swim.State, len(matches))
	for _, match := range matches {
		m := match.Member
		r.matched[fold(m.Name)] = m.State
		switch {
		case m.State.IsLive():
			if !match.foreign && r.evictNamesake(l, m, reg) {
				r.again = true
			}
		case match.foreign:
			gone = append(gone, m)
		case m.State == swim.StateDead:
			r.onFailed(l, m, reg)
		default:
			r.onLeft(l, m, reg)
		}
	}
	r.reaped.keep(func(name string) bool { return !r.isMatched(name) && reg.node(name) != nil })
	var unknown []*catalog.Node
	for _, name := range slices.Sorted(maps.Keys(reg.checks)) {
		switch node := reg.node(name); {
		case r.isMatched(name) || node == nil:
		case r.isForeign(name, reg):
			gone = append(gone, unmetForeign(node))
		default:
			unknown = append(unknown, node)
			r.onUnknownToGossip(l, node, reg)
		}
	}
	r.expect(l, unknown, matches, reg)
	r.foreignGone(l, gone, reg)
	r.freeNames(l, waiting, reg)
	live := slices.DeleteFunc(matches, func(m poolMember) bool { return !m.State.IsLive() })
	r.liveMembers(l, live, reg)
	r.reviewStranded(l, live, reg)
}

// liveMembers registers live members. Of two with one ID, the one that the catalog has keeps it.
func (r *Reconciler) liveMembers(l Leadership, live []poolMember, reg memberRecords) {
	r.back = r.back.next(l.Now(), live, reg)
	holders := map[string]swim.Member{} // by ID
	for _, m := range live {
		if hasID(reg.node(m.Name), m.ID) {
			holders[m.ID] = m.Member
		}
	}
	for _, m := range live {
		switch other, taken := holders[m.ID]; {
		case taken && other.Name != m.Name:
			r.roster.ReportTwin(other, m.Member)
		case m.foreign:
			r.onForeignAlive(l, m.Member, reg)
		default:
			r.onAlive(l, m.Member, reg)
		}
	}
}

// evictNamesake takes the name of a live member away from a node with another ID, and reports whether there was one.
// The catalog takes such a node for alive, and would keep the name for it (catalog, reserved). But the node is from a
// restored snapshot of another cluster, or is the member's former self before it lost its data. Of two live nodes with
// exactly one name, gossip accepts only one.
func (r *Reconciler) evictNamesake(l Leadership, m swim.Member, reg memberRecords) bool {
	node := reg.node(m.Name)
	if m.State != swim.StateAlive || node == nil || node.ID == "" || r.same(node, m) ||
		reg.check(m.Name) == nil || reg.critical(m.Name) {
		return false
	}
	// A report needs node:write, with which the agent could also deregister the node.
	if !r.roster.Confirmed(m) && !r.hasOwnWord(m) {
		return false
	}
	if c := r.back[m.Name]; c != nil {
		c.synced = false // the agent has yet to replace the node's records
	}
	r.mark(l, reg, r.failure(node), nameTaken, "id", m.ID, "other", node.ID)
	return true
}

func (r *Reconciler) onAlive(l Leadership, m swim.Member, reg memberRecords) {
	cmd := r.missing(m, reg)
	if cmd == nil {
		return
	}
	synced, waited := r.comeback(m)
	synced = synced && reg.has(m)                // an agent also reports while another node has its name
	switch confirmed := r.roster.Confirmed(m); { // another pass follows once the member itself has confirmed its identity
	case confirmed && (synced || waited):
		r.mark(l, reg, cmd, memberJoined)
	case reg.has(m) && r.hasOwnWord(m):
		cmd.Service, cmd.Check.Output = nil, unconfirmedOutput // only gossip says that it is a server
		r.mark(l, reg, cmd, "member does not respond to the servers, but its agent has synced, marking health alive")
	}
}

// missing is the command that adds a live member's missing records to the catalog, nil if there are none. In a closed
// cluster, that is none before the node has registered itself. Gossip then only shows that it is alive.
func (r *Reconciler) missing(m swim.Member, reg memberRecords) *catalog.Register {
	node, check, known := reg.node(m.Name), reg.check(m.Name), reg.has(m)
	if r.cfg.Closed && !known {
		return nil
	}
	addr, agent := m.Addr.Addr().String(), r.roster.Describe(m)
	cmd := &catalog.Register{ID: m.ID, Node: m.Name, Address: addr, Datacenter: r.cfg.Datacenter, NodeID: m.ID,
		NodeMeta: map[string]string{metaVersion: agent.Version},
		Check:    serfCheck(m.Name, catalog.HealthPassing, catalog.SerfAliveOutput)}
	// Metadata and other addresses are the node's own to update. It may have done so since the pass read the catalog.
	cmd.SkipNodeUpdate = known || node == nil
	same := known && check != nil && check.Node == m.Name && check.Status == catalog.HealthPassing &&
		!check.MarksForeign() && check.Output != unconfirmedOutput
	if cmd.Service = agent.Service; cmd.Service != nil {
		have := reg.servers[fold(m.Name)]
		same = same && have != nil && have.ServicePort == cmd.Service.Port && maps.Equal(have.ServiceMeta, cmd.Service.Meta)
	}
	if same {
		return nil
	}
	return cmd
}

func (r *Reconciler) onFailed(l Leadership, m swim.Member, reg memberRecords) {
	node := reg.node(m.Name)
	if node == nil || reg.critical(m.Name) || r.cfg.Closed && node.ID == "" { // such a node has no agent
		return
	}
	if node.ID != "" && !r.same(node, m) {
		r.onNameTakenOver(l, node, m, reg)
		return
	}
	if !r.roster.Confirmed(m) {
		return
	}
	mayReturn := reg.holders[fold(m.Name)] || r.mayRestart(m) || r.maySwitch(m)
	if wait := m.Since + returnTime - r.s.Now(); wait > 0 && mayReturn {
		r.Within(wait)
		return
	}
	r.mark(l, reg, r.failure(node), memberFailed)
}

// onNameTakenOver handles a node whose name another member had when that one failed. If the node is alive, it claims
// its name back. If it does not, it has failed as well.
func (r *Reconciler) onNameTakenOver(l Leadership, node *catalog.Node, m swim.Member, reg memberRecords) {
	if !hasID(node, m.ID) && reg.external(node) {
		return
	}
	if wait := m.Since + reclaimTime - r.s.Now(); wait > 0 {
		r.Within(wait)
		return
	}
	r.mark(l, reg, r.failure(node),
		"another member with this node's name failed, and the node has not reclaimed the name, marking health critical",
		"id", node.ID, "other", m.ID)
}

// onLeft removes a member that left. If others claim that it left from an address where it was never found, it only
// fails: anybody may have made up the claim, and no member may ever have been there to deny it.
func (r *Reconciler) onLeft(l Leadership, m swim.Member, reg memberRecords) {
	node := reg.node(m.Name)
	moved := node != nil && node.Address != m.Addr.Addr().String()
	another := node != nil && (!countsFor(node, m.ID) || r.cfg.Closed && !reg.has(m))
	if another || moved && r.pool.Prove(r.s.Now(), m.Name) != swim.Confirmed {
		r.onFailed(l, m, reg)
		return
	}
	if wait := m.Since + r.cfg.SwitchTime - r.s.Now(); wait > 0 && node != nil && r.maySwitch(m) {
		r.Within(wait)
		return
	}
	r.deregister(l, m.Name, "left", reg)
}

// maySwitch reports whether one of Consul's agents may be about to take the place of a member that is gone.
func (r *Reconciler) maySwitch(m swim.Member) bool {
	return r.foreignPool.On && !r.roster.Describe(m).Server
}

// onUnknownToGossip handles a node that gossip does not know. A server that has just started may lead before it has met
// the live members, and a node behind a partition comes back. So its services stay for as long as those of a failed
// member.
func (r *Reconciler) onUnknownToGossip(l Leadership, node *catalog.Node, reg memberRecords) {
	absence := r.pool.AbsenceOf(l.Now(), node.Node, node.ID)
	switch {
	case absence == swim.Forgotten || absence == swim.Unheard && r.reaped.has(node):
		r.deregister(l, node.Node, "reaped", reg)
	case absence == swim.Unheard && !reg.critical(node.Node):
		const unheard = "member has not been seen since this server started, marking health critical"
		r.mark(l, reg, r.failure(node), unheard)
	}
}

func (r *Reconciler) deregister(l Leadership, name, reason string, reg memberRecords) {
	if reg.node(name) == nil || name == r.cfg.Name || r.pool.Prove(l.Now(), name) == swim.Unproven {
		return
	}
	r.remove(l, reg.node(name), reason)
}

func (r *Reconciler) remove(l Leadership, node *catalog.Node, reason string, args ...any) {
	l.Log(Info, "server", "deregistering member", append([]any{"member", node.Node, "reason", reason}, args...)...)
	r.propose(l, &catalog.Deregister{Datacenter: r.cfg.Datacenter, Node: node.Node, NodeID: node.ID}, node.Node)
}

// failure is the command that marks a node as failed. Like each command of a pass it names the node's ID, because
// another node may have taken the name since the pass read the catalog.
func (r *Reconciler) failure(node *catalog.Node) *catalog.Register {
	check := serfCheck(node.Node, catalog.HealthCritical, catalog.SerfFailedOutput)
	return &catalog.Register{ID: node.ID, Node: node.Node, Address: node.Address, Datacenter: r.cfg.Datacenter,
		SkipNodeUpdate: true, NodeID: node.ID, Check: check}
}

func (r *Reconciler) propose(l Leadership, cmd catalog.Command, member string) {
	l.Propose(cmd, l.still(func(l Leadership, resp *wire.Response) {
		r.marks.end(member)
		err := resp.Err
		if resp.Result != nil {
			err = resp.Result.Err
		}
		if err != "" {
			l.Log(Error, "server", "failed to reconcile member", "member", member, "error", err)
			r.by(l.Now() + RetryDelay)
		} else if r.awaited[fold(member)] { // the name may be free now
			r.Soon()
		}
	}))
}

func serfCheck(node, status, output string) *catalog.HealthCheck {
	return &catalog.HealthCheck{Node: node, CheckID: catalog.SerfCheckID, Name: catalog.SerfCheckName,
		Status: status, Output: output}
}
