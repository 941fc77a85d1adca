package node

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/swim"
	"concord/wire"
)

// reconciler makes the leader bring the Raft configuration (server_membership.go) and the catalog in line with gossip.
// It works in passes. Each pass reads the catalog, and proposes what is missing.
type reconciler struct {
	timer   // never: this server does not lead
	s       *server
	leading bool
	running bool            // a pass reads the catalog
	again   bool            // something changed since the pass began
	reaped  map[string]bool // members that gossip has given up, until the catalog has
	names   map[string]bool // of members, in lower case, at the last pass
	// refused is when the host at a gossip address last refused a connection.
	refused map[netip.AddrPort]time.Duration
	marks   marks
	foreign foreignRecords
}

const (
	// reconcileInterval is the time between two passes without a reason; Consul's.
	reconcileInterval = time.Minute
	// reconcileDelay gathers a burst of member events into one pass.
	reconcileDelay = 50 * time.Millisecond
	// repairDelay is how long the catalog may lack a member's record that a client removed. Each pass reads all nodes,
	// so it must not be too short. welcomeDelay is the same in a closed cluster, where each new node waits for the
	// leader to say that it lives.
	repairDelay  = 3 * time.Second
	welcomeDelay = time.Second
	// reclaimTime is how long a live node may take to claim its name back from a member that failed (swim/namesake.go).
	reclaimTime = 20 * time.Second
	// returnTime is how long a failed member stays healthy if it has sessions, or if only its process has ended. Gossip
	// notices that within a second. But it may only be restarted, and that can take some seconds.
	returnTime = 3 * time.Second
	// reconcileRetry is the pause after a failed pass.
	reconcileRetry = time.Second
)

func (c *Config) repairDelay() time.Duration {
	if c.Closed {
		return welcomeDelay
	}
	return repairDelay
}

func newReconciler(s *server) *reconciler { return &reconciler{timer: timer{never}, s: s} }

func (r *reconciler) lead(l leadership) {
	*r = reconciler{timer: timer{l.n.now}, s: r.s, leading: true, reaped: map[string]bool{}, marks: marks{},
		refused: map[netip.AddrPort]time.Duration{}, foreign: newForeignRecords(l.n.now)}
	l.n.tellForeign(ForeignTask{Resync: true})
}
func (r *reconciler) follow() { *r = *newReconciler(r.s) }

// onMember asks for a pass because gossip changed. If gossip only forgot a member after a long sleep, that says nothing
// about a live one.
func (r *reconciler) onMember(ev swim.Event) {
	if r.leading && ev.Type == swim.EventReap && !ev.Member.State.IsLive() {
		r.reaped[ev.Member.Name] = true
	}
	r.soon()
}

// onRefused notes that a host runs, though no agent listens at the address.
func (r *reconciler) onRefused(addr netip.AddrPort) {
	if r.leading {
		r.refused[addr] = r.s.n.now
	}
}

// mayRestart tells whether a failed member is a client agent whose host still runs, and so probably its services.
func (r *reconciler) mayRestart(m swim.Member) bool {
	_, refused := r.refused[m.Addr]
	return refused && m.Tags[tagRole] == roleClient
}

// concerns tells whether a change of a node's record needs a pass. In a closed cluster a new member registers itself,
// and may do so after its first pass has read the catalog, but before that pass has listed the members.
func (r *reconciler) concerns(name string) bool {
	return r.names[name] || r.running && r.s.n.cfg.Closed
}

// soon asks for a pass because something changed.
func (r *reconciler) soon() {
	if r.leading {
		r.again = r.running
		r.within(reconcileDelay)
	}
}

// within asks for a pass within a time, unless one comes before.
func (r *reconciler) within(d time.Duration) {
	if r.leading {
		r.by(r.s.n.now + d)
	}
}

func (r *reconciler) tick(l leadership) {
	r.at = r.s.n.now + reconcileInterval
	if r.running {
		r.again = true
		return
	}
	r.running = true
	r.marks.forgetEnded()
	maps.DeleteFunc(r.refused, func(_ netip.AddrPort, at time.Duration) bool { return l.n.now-at > 2*returnTime })
	r.servers()
	r.read(l, newMemberRecords(), reconciled)
}

// reconciled has the catalog's records for a pass.
var reconciled = []catalog.Query{&catalog.NodesQuery{},
	&catalog.StateChecksQuery{State: catalog.HealthAny, OfNodes: true},
	&catalog.ServiceNodesQuery{Service: catalog.ConsulServiceName}, &catalog.SessionsQuery{}}

// memberRecords are the catalog's records of gossip's members, by name.
type memberRecords struct {
	nodes   map[string]*catalog.Node
	checks  map[string]*catalog.HealthCheck // serfHealth
	servers map[string]*catalog.ServiceNode // the consul service
	holders map[string]bool                 // those with sessions, in lower case
}

func newMemberRecords() memberRecords {
	return memberRecords{map[string]*catalog.Node{}, map[string]*catalog.HealthCheck{}, map[string]*catalog.ServiceNode{},
		map[string]bool{}}
}

// take adds the answer to a query.
func (reg memberRecords) take(answer any) {
	switch list := answer.(type) {
	case []*catalog.Node:
		for _, node := range list {
			reg.nodes[node.Node] = node
		}
	case []*catalog.HealthCheck:
		for _, c := range list {
			if c.CheckID == catalog.SerfCheckID {
				reg.checks[c.Node] = c
			}
		}
	case []*catalog.ServiceNode:
		for _, i := range list {
			reg.servers[i.Node] = i
		}
	case []*catalog.Session:
		for _, s := range list {
			reg.holders[strings.ToLower(s.Node)] = true
		}
	}
}

// has tells whether the catalog has a member as gossip has it.
func (reg memberRecords) has(m swim.Member) bool {
	node := reg.nodes[m.Name]
	return node != nil && node.ID == m.ID && node.Address == m.Addr.Addr().String()
}

// same tells whether a member is the node that the catalog has under its name. In a closed cluster the address counts,
// too: only the node itself may change it there, with its token.
func (r *reconciler) same(node *catalog.Node, m swim.Member) bool {
	return node.ID == m.ID && (!r.s.n.cfg.Closed || node.Address == m.Addr.Addr().String())
}

// read asks one query after the other, and then ends the pass.
func (r *reconciler) read(l leadership, reg memberRecords, rest []catalog.Query) {
	if len(rest) == 0 {
		r.members(l, reg)
		r.end()
		return
	}
	l.read(rest[0], func(l leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			l.n.log(Error, "server", "failed to reconcile", "error", resp.Err)
			r.end()
			return
		}
		reg.take(resp.Answer.Value)
		r.read(l, reg, rest[1:])
	})
}

func (r *reconciler) end() {
	r.running = false
	if r.again {
		r.again = false
		r.soon()
	}
}

// members brings the catalog in line with gossip.
func (r *reconciler) members(l leadership, reg memberRecords) {
	s := r.s
	if r.evictNamesakes(l, reg) {
		r.again = true
	}
	own, foreign := r.split(reg)
	members := append(own, foreign...)
	var gone []swim.Member // foreign agents
	seen := map[string]bool{}
	r.names = make(map[string]bool, len(members))
	holders := map[string]swim.Member{} // of the IDs: the live members that the catalog has
	for _, m := range members {
		if node := reg.nodes[m.Name]; node != nil && node.ID == m.ID && m.State.IsLive() {
			holders[m.ID] = m
		}
	}
	for i, m := range members {
		seen[m.Name] = true
		r.names[strings.ToLower(m.Name)] = true
		other, taken := holders[m.ID]
		switch live, isForeign := m.State.IsLive(), i >= len(own); {
		case live && taken && other.Name != m.Name:
			s.n.reportTwin(m.ID, other.Name, other.Addr.String(), m.Name, m.Addr.String())
		case live && isForeign:
			r.onForeignAlive(l, m, reg)
		case isForeign:
			gone = append(gone, m)
		case live:
			r.onAlive(l, m, reg)
		case m.State == swim.StateDead:
			r.onFailed(l, m, reg)
		default:
			r.onLeft(l, m, reg)
		}
	}
	maps.DeleteFunc(r.reaped, func(name string, _ bool) bool { return seen[name] || reg.nodes[name] == nil })
	for _, name := range slices.Sorted(maps.Keys(reg.checks)) {
		switch node := reg.nodes[name]; {
		case seen[name] || node == nil:
		case r.isForeign(name, reg):
			gone = append(gone, unmetForeign(node))
		default:
			r.onUnknownToGossip(l, node, reg)
		}
	}
	r.foreignGone(l, gone, reg)
}

// evictNamesakes takes the names of live members away from nodes with another ID, and tells whether there were any. The
// catalog takes such a node for alive, and would keep the name for it (catalog, reserved). But the node is from a
// restored snapshot of another cluster, or is the member's former self before it lost its data. Of two live nodes with
// one name, gossip believes only one.
func (r *reconciler) evictNamesakes(l leadership, reg memberRecords) (any bool) {
	s := r.s
	for _, m := range s.n.lan.Members() {
		node := reg.nodes[m.Name]
		if m.State != swim.StateAlive || node == nil || node.ID == "" || r.same(node, m) ||
			reg.checks[m.Name] == nil || reg.critical(m.Name) || !s.n.proven(m) {
			continue
		}
		any = true
		r.mark(l, reg, r.failure(node.ID, node.Node, node.Address), nameTaken, "id", m.ID, "other", node.ID)
	}
	return any
}

func (r *reconciler) onAlive(l leadership, m swim.Member, reg memberRecords) {
	cmd := r.missing(m, reg)
	if cmd == nil || !r.s.n.proven(m) {
		return // another pass follows once the member itself has confirmed its identity
	}
	r.mark(l, reg, cmd, memberJoined)
}

// missing is the command that adds a live member's missing records to the catalog, nil if there are none. In a closed
// cluster, that is none before the node has registered itself. Gossip then only says that it lives.
func (r *reconciler) missing(m swim.Member, reg memberRecords) *catalog.Register {
	node, check, known := reg.nodes[m.Name], reg.checks[m.Name], reg.has(m)
	if r.s.n.cfg.Closed && !known {
		return nil
	}
	addr := m.Addr.Addr().String()
	cmd := &catalog.Register{ID: m.ID, Node: m.Name, Address: addr, Datacenter: r.s.n.cfg.Datacenter,
		NodeMeta: map[string]string{"consul-version": Release(m.Tags[tagBuild])},
		Check:    serfCheck(m.Name, catalog.HealthPassing, catalog.SerfAliveOutput)}
	// Metadata and other addresses are the node's own to update. It may have done so since the pass read the catalog.
	cmd.SkipNodeUpdate = known || node == nil
	same := known && check != nil && check.Status == catalog.HealthPassing && !check.MarksForeign()
	if known && check.MarksForeign() && check.Status == catalog.HealthPassing {
		cmd.Check.Notes = catalog.SerfSwitchedNotes
	}
	if info, ok := r.s.n.cfg.serverOf(m); ok {
		cmd.Service = consulService(info)
		have := reg.servers[m.Name]
		same = same && have != nil && have.ServicePort == cmd.Service.Port && maps.Equal(have.ServiceMeta, cmd.Service.Meta)
	}
	if same {
		return nil
	}
	return cmd
}

func (r *reconciler) onFailed(l leadership, m swim.Member, reg memberRecords) {
	node := reg.nodes[m.Name]
	if node == nil || reg.critical(m.Name) || r.s.n.cfg.Closed && node.ID == "" { // such a node has no agent
		return
	}
	if node.ID != "" && !r.same(node, m) {
		r.onNameTakenOver(l, node, m, reg)
		return
	}
	if !r.s.n.proven(m) {
		return
	}
	mayReturn := reg.holders[strings.ToLower(m.Name)] || r.mayRestart(m) || r.maySwitch(m)
	if wait := m.Since + returnTime - r.s.n.now; wait > 0 && mayReturn {
		r.within(wait)
		return
	}
	r.mark(l, reg, r.failure(m.ID, m.Name, m.Addr.Addr().String()), memberFailed)
}

// onNameTakenOver handles a node whose name another member had when that one failed. If the node lives, it claims its
// name back, and gossip takes it for alive. If it does not, it has failed as well.
func (r *reconciler) onNameTakenOver(l leadership, node *catalog.Node, m swim.Member, reg memberRecords) {
	if wait := m.Since + reclaimTime - r.s.n.now; wait > 0 {
		r.within(wait)
		return
	}
	r.mark(l, reg, r.failure(node.ID, node.Node, node.Address),
		"another member with this node's name failed, and the node has not reclaimed the name, marking health critical",
		"id", node.ID, "other", m.ID)
}

// onLeft removes a member that left. If others claim that it left from an address where it was never found, it only
// fails: a stranger may have made up the claim, and no member may ever have been there to deny it.
func (r *reconciler) onLeft(l leadership, m swim.Member, reg memberRecords) {
	node := reg.nodes[m.Name]
	moved := node != nil && node.Address != m.Addr.Addr().String()
	another := node != nil && r.s.n.cfg.Closed && !reg.has(m)
	if another || moved && r.s.n.lan.Prove(r.s.n.now, m.Name) != swim.Confirmed {
		r.onFailed(l, m, reg)
		return
	}
	if wait := m.Since + r.s.n.cfg.SwitchTime - r.s.n.now; wait > 0 && node != nil && r.maySwitch(m) {
		r.within(wait)
		return
	}
	r.deregister(l, m.Name, "left", reg)
}

// maySwitch tells whether one of Consul's agents may be about to take the place of a member that is gone.
func (r *reconciler) maySwitch(m swim.Member) bool {
	return r.s.foreign.on && m.Tags[tagRole] != roleServer
}

// onUnknownToGossip handles a node that gossip does not know. A server that has just started may lead before it has met
// the live members, and a node behind a partition comes back. So its services stay for as long as those of a failed
// member.
func (r *reconciler) onUnknownToGossip(l leadership, node *catalog.Node, reg memberRecords) {
	s := r.s
	absence := s.n.lan.Absence(s.n.now, node.Node)
	switch {
	case absence == swim.Forgotten || absence == swim.Unheard && r.reaped[node.Node]:
		r.deregister(l, node.Node, "reaped", reg)
	case absence == swim.Unheard && !reg.critical(node.Node):
		const unheard = "member has not been seen since this server started, marking health critical"
		r.mark(l, reg, r.failure(node.ID, node.Node, node.Address), unheard)
	}
}

func (r *reconciler) deregister(l leadership, name, reason string, reg memberRecords) {
	n := r.s.n
	if reg.nodes[name] == nil || name == n.cfg.Name || n.lan.Prove(n.now, name) == swim.Unproven {
		return
	}
	n.log(Info, "server", "deregistering member", "member", name, "reason", reason)
	r.propose(l, &catalog.Deregister{Datacenter: n.cfg.Datacenter, Node: name}, name)
}

// critical tells whether the node's check is critical in the catalog.
func (reg memberRecords) critical(name string) bool {
	check := reg.checks[name]
	return check != nil && check.Status == catalog.HealthCritical
}

// failure is the command that tells the catalog that a node failed.
func (r *reconciler) failure(id, name, address string) *catalog.Register {
	check := serfCheck(name, catalog.HealthCritical, catalog.SerfFailedOutput)
	return &catalog.Register{ID: id, Node: name, Address: address, Datacenter: r.s.n.cfg.Datacenter,
		SkipNodeUpdate: true, Check: check}
}

func (r *reconciler) propose(l leadership, cmd catalog.Command, member string) {
	l.propose(cmd, l.still(func(l leadership, resp *wire.Response) {
		r.marks.end(member)
		err := resp.Err
		if resp.Result != nil {
			err = resp.Result.Err
		}
		if err != "" {
			l.n.log(Error, "server", "failed to reconcile member", "member", member, "error", err)
			r.by(l.n.now + reconcileRetry)
		}
	}))
}

func serfCheck(node, status, output string) *catalog.HealthCheck {
	return &catalog.HealthCheck{Node: node, CheckID: catalog.SerfCheckID, Name: catalog.SerfCheckName,
		Status: status, Output: output}
}

// consulService is the service under which a server itself is found.
func consulService(info serverInfo) *catalog.NodeService {
	port := 0
	if a, err := netip.ParseAddrPort(string(info.Addr)); err == nil {
		port = int(a.Port())
	}
	meta := map[string]string{"version": info.Build, "raft_version": "3", "non_voter": "false", "read_replica": "false",
		"serf_protocol_min": "1", "serf_protocol_max": "5", "serf_protocol_current": "2"}
	for name, value := range map[string]string{tagGRPC: info.grpc, tagGRPCTLS: info.grpcTLS} {
		if value != "" {
			meta[name] = value
		}
	}
	return &catalog.NodeService{ID: catalog.ConsulServiceID, Service: catalog.ConsulServiceName, Port: port,
		Tags: []string{}, Meta: meta}
}
