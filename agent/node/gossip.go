package node

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/gossip"
	"concord/swim"
	"concord/transport"
)

// Tags that members carry, as Consul's operators know them from `members -detailed`.
const (
	// TagCluster is the ID of a server's cluster, once it has one.
	TagCluster = "cluster"
	// TagPool is what other agents have instead: that ID if they know it, or else its root.
	TagPool = "pool"
	// TagRestored is the root of the cluster whose snapshot a server's cluster has restored.
	TagRestored = "restored"
	// TagReplaces is the cluster that an operator has given up in favour of a server's.
	TagReplaces = "replaces"
	// TagLevel is the format level of a server's release. It may be out of date, so it can refuse but not permit.
	TagLevel = "commands"

	tagRole       = "role" // roleServer or roleClient
	tagDatacenter = "dc"
	tagID         = "id"
	tagPort       = "port" // of the server RPC
	tagBuild      = "build"
	tagExpect     = "expect"
	tagBootstrap  = "bootstrap"
	tagWANPort    = "wan_join_port"
	tagGRPC       = "grpc_port"
	tagGRPCTLS    = "grpc_tls_port"
	tagRanges     = "vip"
	tagTokens     = "tokens" // set if a server of a secondary datacenter is configured to replicate tokens
	tagMemory     = "memory" // set if a server has no data directory: "1", or memoryFounder
	memoryFounder = "founder"
	roleServer    = "consul"
	roleClient    = "node"
)

// InternalTags are those that Consul's members lack, and that its clients are not shown.
var InternalTags = []string{TagCluster, TagPool, TagRestored, TagReplaces, TagLevel, tagTokens, tagMemory}

// tags describes the node to the others.
func (c Config) tags() map[string]string {
	acls := "0"
	if c.ACL.Enabled {
		acls = "1"
	}
	t := map[string]string{tagRole: roleClient, tagDatacenter: c.Datacenter, tagID: c.ID, tagBuild: c.Build,
		"acls": acls, "segment": "", "vsn": "2", "vsn_min": "2", "vsn_max": "3"}
	if !c.Server {
		if c.Patience > 0 {
			t[swim.TagPatience] = c.Patience.String()
		}
		return t
	}
	t[tagRole], t["raft_vsn"] = roleServer, "3"
	t["ft_fs"], t["ft_si"] = "1", "1" // features that all servers of Consul 1.22 name
	t[TagLevel] = strconv.Itoa(int(c.Level))
	if ranges := rangesTag(c.VirtualRanges); ranges != "" {
		t[tagRanges] = ranges
	}
	if c.copiesACLs() && c.ACL.CopyTokens {
		t[tagTokens] = "1"
	}
	if c.InMemory {
		t[tagMemory] = "1"
	}
	if c.hasWAN() {
		t[tagWANPort] = strconv.Itoa(int(c.WAN.Swim.Addr.Port()))
	}
	if i := strings.LastIndexByte(string(c.RPCAddr), ':'); i >= 0 {
		t[tagPort] = string(c.RPCAddr[i+1:])
	}
	for tag, port := range map[string]int{tagGRPC: c.GRPCPort, tagGRPCTLS: c.GRPCTLSPort} {
		if port > 0 {
			t[tag] = strconv.Itoa(port)
		}
	}
	switch {
	case c.Bootstrap || c.Expect == 1:
		t[tagBootstrap] = "1"
	case c.Expect > 1:
		t[tagExpect] = strconv.Itoa(c.Expect)
	}
	return t
}

// serverInfo has the facts in a server's tags.
type serverInfo struct {
	identity.Server
	Build  string // the version
	Expect int
	since  time.Duration // when it appeared, as far as this node knows

	grpc, grpcTLS string // the ports of its gRPC API; empty: none
	level         uint8  // see TagLevel
	alone         bool   // it was told to form a cluster alone
	inMemory      bool   // see tagMemory
	founder       bool   // it is in memory, and has formed its cluster
}

// serverOf reads a member's tags, if it is a server of this datacenter.
func (c Config) serverOf(m swim.Member) (serverInfo, bool) {
	if m.Tags[tagDatacenter] != c.Datacenter {
		return serverInfo{}, false
	}
	return serverAt(m)
}

// serverAt reads a member's tags, if it is a server.
func serverAt(m swim.Member) (serverInfo, bool) {
	if m.Tags[tagRole] != roleServer {
		return serverInfo{}, false
	}
	port, err := strconv.ParseUint(m.Tags[tagPort], 10, 16)
	if err != nil || m.Tags[tagID] == "" {
		return serverInfo{}, false
	}
	expect, _ := strconv.Atoi(m.Tags[tagExpect]) // absent: it does not bootstrap by number
	return serverInfo{
		Server: identity.Server{ID: m.Tags[tagID], Name: m.Name, State: m.State, Gossip: m.Addr,
			Addr:    transport.Addr(netip.AddrPortFrom(m.Addr.Addr(), uint16(port)).String()),
			Cluster: clusterid.ID(m.Tags[TagCluster]), Replaces: clusterid.ID(m.Tags[TagReplaces]),
			Restored: m.Tags[TagRestored]},
		Build: Release(m.Tags[tagBuild]), Expect: expect, level: levelOfTag(m.Tags[TagLevel]),
		alone: m.Tags[tagBootstrap] != "", grpc: m.Tags[tagGRPC], grpcTLS: m.Tags[tagGRPCTLS],
		inMemory: m.Tags[tagMemory] != "", founder: m.Tags[tagMemory] == memoryFounder,
	}, true
}

// PeerAddresses are where other clusters may reach the live servers, at their ports for gRPC with TLS: first the
// addresses in the WAN pool, then those in the LAN pool. An address that is in both occurs twice.
func (n *Node) PeerAddresses() []string {
	var far, near []string
	wan := n.WANMembers()
	for _, m := range n.Members() {
		s, ok := n.cfg.serverOf(m)
		port, err := strconv.ParseUint(s.grpcTLS, 10, 16)
		if !ok || err != nil || !m.State.IsLive() {
			continue
		}
		near = append(near, netip.AddrPortFrom(m.Addr.Addr(), uint16(port)).String())
		name := m.Name + "." + n.cfg.Datacenter
		if i := slices.IndexFunc(wan, func(w swim.Member) bool { return w.Name == name && w.State.IsLive() }); i >= 0 {
			far = append(far, netip.AddrPortFrom(wan[i].Addr.Addr(), uint16(port)).String())
		}
	}
	return append(far, near...)
}

// Members lists the members of the LAN pool by name.
func (n *Node) Members() []swim.Member { return n.lan.Members() }

// WANMembers lists the members of the WAN pool by name; nil where there is none.
func (n *Node) WANMembers() []swim.Member { return n.wan.members() }

// Member is the member of the LAN pool of that name.
func (n *Node) Member(name string) (swim.Member, bool) { return n.lan.Member(name) }

// GossipStats are the counters of the LAN pool.
func (n *Node) GossipStats() gossip.Stats { return n.lan.Stats() }

// WANStats are the counters of the WAN pool, and whether there is one.
func (n *Node) WANStats() (gossip.Stats, bool) {
	if n.wan == nil {
		return gossip.Stats{}, false
	}
	return n.wan.Stats(), true
}

// Join asks the members at the addresses to let this node into their pool. It calls done with the result, once for each
// address.
func (n *Node) Join(addrs []netip.AddrPort, done func(swim.JoinResult)) {
	n.begin()
	n.lan.join(n.now, addrs, done)
}

// ErrNoWAN is the error of calls about the WAN pool on an agent that has none.
var ErrNoWAN = errors.New("Must be a server to join WAN cluster, with ports.serf_wan other than -1")

// JoinWAN is Join for the WAN pool. It fails with ErrNoWAN where there is none.
func (n *Node) JoinWAN(addrs []netip.AddrPort, done func(swim.JoinResult)) error {
	n.begin()
	if n.wan == nil {
		return ErrNoWAN
	}
	n.wan.join(n.now, addrs, done)
	return nil
}

// ForceLeave turns a failed member into one that has left; with prune it is also forgotten. A server is a member of
// both pools. Its name in the WAN pool ends in its datacenter, and only the WAN pool knows servers of other
// datacenters. With wan only that pool is meant.
func (n *Node) ForceLeave(name string, wan, prune bool) error {
	n.begin()
	if wan {
		if n.wan == nil {
			return ErrNoWAN
		}
		return n.wan.ForceLeave(n.now, name, prune)
	}
	err := n.lan.ForceLeave(n.now, name, prune)
	if n.server != nil && !errors.Is(err, swim.ErrSelf) && n.server.bootstrap.giveUp(name) {
		err = nil
	}
	if n.wan == nil {
		return err
	}
	inWAN := name
	if err == nil {
		inWAN = wanName(name, n.cfg.Datacenter)
	}
	if errWAN := n.wan.ForceLeave(n.now, inWAN, prune); err != nil && errors.Is(err, swim.ErrUnknownMember) {
		return errWAN
	}
	return err
}

func (n *Node) gossipUnreachable(p *pool, ev *transport.Event) {
	a, err := netip.ParseAddrPort(string(ev.Peer))
	switch {
	case err != nil || p == nil:
	case ev.Type == transport.Refused:
		if p == n.lan && n.server != nil {
			n.server.led.Reconciler.OnRefused(a)
		}
		p.StreamRefused(n.now, a)
	default:
		p.StreamFailed(n.now, a)
	}
}

// poolOf is the pool that messages of a class belong to, nil if this node is in none.
func (n *Node) poolOf(c transport.Class) *pool {
	if c == transport.WANGossip || c == transport.WANGossipStream {
		return n.wan
	}
	return n.lan
}

// drainGossip carries out the pools' output, and tells whether that may lead to more.
func (n *Node) drainGossip() (again bool) {
	for _, p := range n.pools {
		again = n.drainPool(p) || again
	}
	again = n.identity.drain() || again
	return n.federation.drain() || again
}

// tellMembers tells the prober, and clients that follow the members of the pools, that there is something new.
func (n *Node) tellMembers() {
	changes := uint64(0)
	for _, p := range n.pools {
		changes += p.Changes()
	}
	if changes != n.toldMembers {
		n.toldMembers = changes
		n.routes.noteSuspects()
		if n.server != nil {
			n.server.rollCall.soon()
		}
		n.env.Agent(AgentTask{MembersChanged: true})
	}
}

var noticeLevels = map[swim.NoticeLevel]Level{swim.Debug: Debug, swim.Info: Info, swim.Warn: Warn, swim.Error: Error}

var eventNames = map[swim.EventType]string{
	swim.EventJoin: "EventMemberJoin", swim.EventLeave: "EventMemberLeave", swim.EventFailed: "EventMemberFailed",
	swim.EventUpdate: "EventMemberUpdate", swim.EventReap: "EventMemberReap",
}

func (n *Node) onMember(p *pool, ev swim.Event) {
	n.log(Info, p.component, eventNames[ev.Type]+": "+ev.Member.Name+" "+ev.Member.Addr.Addr().String())
	if p == n.lan && n.server != nil {
		n.server.led.Reconciler.OnMember(ev)
		n.server.bootstrap.onMember(ev)
		n.server.autopilot.onMember(ev)
	}
	if what := strings.ToLower(strings.TrimPrefix(eventNames[ev.Type], "EventMember")); p == n.wan {
		n.log(Info, "server", "Handled event for server in area", "event", "member-"+what, "server", ev.Member.Name, "area", "wan")
	}
}

// gossipChanged passes on the new state of a pool.
func (n *Node) gossipChanged(p *pool) {
	p.savePeers()
	if p == n.lan {
		n.roster.update(n.now, n.Cluster())
		n.identity.onRoster()
		n.local.SetClusterSize(n.lan.NumAlive())
		if n.routes.update(p, n.roster.routes()) {
			n.local.ServerUp(n.now) // its syncs were refused meanwhile
		}
		if n.server != nil {
			n.server.bootstrap.saveOthers()
			n.server.gossipChanged()
			n.server.unconfirmed.onGossip()
		}
		n.logBlocker(false)
	}
	if p == n.wan {
		n.routes.update(p, n.cfg.remoteRoutes(n.federation.routable()))
		n.server.led.Primary.OnGossip()
	}
	n.flood.join(n.now, n.leave.phase != staying)
	n.calls.Wake()
}

// Taken tells whether a new client agent may not have a name. A member that lives has it, or a server that has not
// left.
func (n *Node) Taken(name string) bool {
	return slices.ContainsFunc(n.Members(), func(m swim.Member) bool {
		return strings.EqualFold(m.Name, name) && !nameIsFree(&m)
	})
}

// nameIsFree tells whether a member needs its name no more.
func nameIsFree(m *swim.Member) bool {
	return m.State == swim.StateLeft || m.State == swim.StateDead && m.Tags[tagRole] != roleServer
}

// Release is the version in a member's tag, which may have a revision behind a colon.
func Release(build string) string {
	version, _, _ := strings.Cut(build, ":")
	return version
}
