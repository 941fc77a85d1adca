package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/raft"
	"concord/swim"
	"concord/transport"
	"concord/wire"
)

// The leader adds a member that it did not find in the catalog. Meanwhile the member may have registered itself, and
// the leader must not undo that.
func TestReconcileLeavesWhatANodeSaysOfItself(t *testing.T) {
	t.Parallel()
	n, _ := border(t, 0)
	m := swim.Member{Update: swim.Update{State: swim.StateAlive, Name: "web", ID: "22222222-0000-4000-8000-000000000002", Addr: netip.MustParseAddrPort("10.1.0.7:8301")}}
	stored := &catalog.Node{ID: m.ID, Node: m.Name, Address: "10.1.0.7"}
	moved := &catalog.Node{ID: m.ID, Node: m.Name, Address: "10.1.0.8"}
	for name, c := range map[string]struct {
		node *catalog.Node
		skip bool
	}{"unknown": {nil, true}, "known": {stored, true}, "elsewhere": {moved, false}} {
		reg := memberRecords{nodes: map[string]*catalog.Node{}}
		if c.node != nil {
			reg.nodes[m.Name] = c.node
		}
		require.Equal(t, c.skip, n.server.reconcile.missing(m, reg).SkipNodeUpdate, name)
	}
}

// A server that has just started does not know the live members yet: they keep their services. Members that gossip has
// given up are removed.
func TestAbsentMembersAreKept(t *testing.T) {
	t.Parallel()
	const gone = "server: deregistering member"
	const failed = "server: member has not been seen since this server started, marking health critical"
	w := &obedient{lines: map[string]int{}}
	n := leader(t, w)
	reg := webRegistered()
	n.server.reconcile.members(leadershipOf(n), reg)
	require.Zero(t, w.lines[gone]+w.lines[failed])
	for w.now < 2*time.Minute {
		w.now = min(n.NextDeadline(), w.now+time.Second)
		n.OnTick()
		w.settle(n)
	}
	n.server.reconcile.members(leadershipOf(n), reg)
	require.Zero(t, w.lines[gone])
	require.Equal(t, 1, w.lines[failed])

	web := swim.Member{Update: swim.Update{State: swim.StateAlive, Name: "web"}}
	n.server.reconcile.onMember(swim.Event{Type: swim.EventReap, Member: web})
	n.server.reconcile.members(leadershipOf(n), reg)
	require.Zero(t, w.lines[gone], "a server that slept forgets the living, too")
	web.State = swim.StateDead
	n.server.reconcile.onMember(swim.Event{Type: swim.EventReap, Member: web})
	n.server.reconcile.members(leadershipOf(n), reg)
	require.Equal(t, 1, w.lines[gone])
	n.server.reconcile.members(leadershipOf(n), memberRecords{})
	require.Empty(t, n.server.reconcile.reaped)
}

func webRegistered() memberRecords {
	node := &catalog.Node{ID: "22222222-0000-4000-8000-000000000002", Node: "web", Address: "10.1.0.7"}
	check := serfCheck("web", catalog.HealthPassing, catalog.SerfAliveOutput)
	return memberRecords{nodes: map[string]*catalog.Node{"web": node},
		checks: map[string]*catalog.HealthCheck{"web": check}}
}

// A stranger claims that a member has left, from an address where nobody answers. The member stays in the catalog.
func TestLeftElsewhere(t *testing.T) {
	t.Parallel()
	for address, gone := range map[string]int{"10.1.0.7:8301": 1, "10.9.9.9:8301": 0} {
		w := &obedient{lines: map[string]int{}}
		n := leader(t, w)
		u := swim.Update{State: swim.StateAlive, Name: "web", Incarnation: 1, From: "web"}
		u.ID, u.Addr = webRegistered().nodes["web"].ID, netip.MustParseAddrPort(address)
		hear := func() {
			p := swim.Packet{Message: swim.Message{Type: swim.MsgGossip, From: "web"}, Updates: []*swim.Update{&u}}
			payload := wire.AppendPacket(nil, &p)
			n.OnMessage(transport.Envelope{From: transport.Addr(address), Class: transport.Gossip, Payload: payload})
		}
		hear()
		u.State, u.Incarnation = swim.StateLeft, 2
		hear()
		for end := w.now + 30*time.Second; w.now < end; {
			w.now = min(n.NextDeadline(), w.now+time.Second)
			n.OnTick()
			w.settle(n)
			n.server.reconcile.members(leadershipOf(n), webRegistered())
		}
		m, known := n.Member("web")
		require.True(t, known)
		require.Equal(t, swim.StateLeft, m.State)
		require.Equal(t, gone, min(1, w.lines["server: deregistering member"]), address)
	}
}

// A member takes its name from a node that the catalog still believes to live, and from no other.
func TestWhoGivesWay(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	r, l := c.boss().server.reconcile, leadershipOf(c.boss().Node)
	m, _ := c.boss().Member("n1")
	live, dead := serfCheck("n1", catalog.HealthPassing, ""), serfCheck("n1", catalog.HealthCritical, "")
	other := &catalog.Node{ID: "99999999-0000-4000-8000-000000000001", Node: "n1"}
	for name, c := range map[string]struct {
		node  *catalog.Node
		check *catalog.HealthCheck
		want  bool
	}{
		"another node": {other, live, true}, "one that failed": {other, dead, false}, "one without a check": {other, nil, false},
		"the member itself": {&catalog.Node{ID: m.ID, Node: "n1"}, live, false}, "no ID": {&catalog.Node{Node: "n1"}, live, false},
		"unknown": {nil, nil, false},
	} {
		reg := newMemberRecords()
		if c.node != nil {
			reg.nodes["n1"] = c.node
		}
		if c.check != nil {
			reg.checks["n1"] = c.check
		}
		require.Equal(t, c.want, r.evictNamesakes(l, reg), name)
	}
}

// The leader writes of a live server what the catalog has wrong or lacks, and nothing else.
func TestWhatTheCatalogLacksOfAServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	r := c.boss().server.reconcile
	m, _ := c.boss().Member("n0")
	info, _ := r.s.n.cfg.serverOf(m)
	for name, change := range map[string]func(*memberRecords){
		"nothing":            func(*memberRecords) {},
		"the node":           func(reg *memberRecords) { delete(reg.nodes, "n0") },
		"its ID":             func(reg *memberRecords) { reg.nodes["n0"].ID = "" },
		"its address":        func(reg *memberRecords) { reg.nodes["n0"].Address = "10.9.9.9" },
		"its check":          func(reg *memberRecords) { delete(reg.checks, "n0") },
		"its health":         func(reg *memberRecords) { reg.checks["n0"].Status = catalog.HealthCritical },
		"its service":        func(reg *memberRecords) { delete(reg.servers, "n0") },
		"the port":           func(reg *memberRecords) { reg.servers["n0"].ServicePort = 1 },
		"the server's build": func(reg *memberRecords) { reg.servers["n0"].ServiceMeta = nil },
	} {
		reg := newMemberRecords()
		reg.nodes["n0"] = &catalog.Node{ID: m.ID, Node: "n0", Address: "10.1.0.1"}
		reg.checks["n0"] = serfCheck("n0", catalog.HealthPassing, "")
		reg.servers["n0"] = &catalog.ServiceNode{Node: "n0", ServicePort: 8300, ServiceMeta: consulService(info).Meta}
		change(&reg)
		require.Equal(t, name != "nothing", r.missing(m, reg) != nil, name)
	}
}

// A new server with the address of another one takes its place only if the other is gone.
func TestWhoIsAdmitted(t *testing.T) {
	t.Parallel()
	const address = "10.1.0.9:8300"
	old := raft.Server{ID: "old", Address: address, Suffrage: raft.Voter}
	comes := serverInfo{ID: "new", Name: "new", Addr: address, State: swim.StateAlive}
	for name, x := range map[string]struct {
		servers []raft.Server
		gossip  serverInfo // of the old one
		heard   bool       // over Raft
		change  bool
		of      raft.Server
	}{
		"the address is free": {nil, serverInfo{}, false, true, raft.Server{ID: "new", Address: address}},
		"the old one is gone": {[]raft.Server{old}, serverInfo{}, false, true, old},
		"the old one was there last": {[]raft.Server{old}, serverInfo{Addr: address, State: swim.StateAlive}, false, true,
			old},
		"the old one has moved, too": {[]raft.Server{old}, serverInfo{Addr: "10.1.0.8:8300", State: swim.StateAlive}, false,
			false, raft.Server{}},
		"the old one failed there": {[]raft.Server{old}, serverInfo{Addr: "10.1.0.8:8300", State: swim.StateDead}, false,
			true, old},
		"the old one answers": {[]raft.Server{old}, serverInfo{}, true, false, raft.Server{}},
	} {
		r := newCluster(t, 1, 0).boss().server.reconcile
		x.gossip.ID = "old"
		r.s.n.roster.servers["old"] = x.gossip
		st := raft.Status{Config: raft.Configuration{Servers: x.servers}}
		if x.heard {
			st.Followers = []raft.FollowerStatus{{ID: "old", LastContact: r.s.n.now}}
		}
		change, ok := r.admit(st, comes)
		require.Equal(t, x.change, ok, name)
		require.Equal(t, x.of, change.Server, name)
	}
}

// What the catalog refuses is tried again after a pause.
func TestReconcileTriesAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	own := c.boss()
	c.pass(time.Minute)
	r, begun := own.server.reconcile, own.now
	r.at = never
	check := &catalog.HealthCheck{Node: "n0", CheckID: "a", ServiceID: "unknown", Status: catalog.HealthPassing}
	r.propose(leadershipOf(own.Node), &catalog.Register{Node: "n0", SkipNodeUpdate: true, Check: check}, "n0")
	own.Drain()
	c.pass(reconcileRetry / 2)
	require.True(t, own.said("failed to reconcile member"))
	require.GreaterOrEqual(t, r.at, begun+reconcileRetry)
	require.Less(t, r.at, begun+2*reconcileRetry)
}

// A pass reads the whole catalog. Nodes that are no members may register as often as they like without one.
func TestOnlyMembersNeedAPass(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	c.until("both are there", func() bool { return c.boss() != nil && len(c.passing()) == 2 })
	c.pass(2 * repairDelay)
	boss := c.boss()
	write := func(cmd catalog.Command) {
		require.Empty(t, boss.ask(&wire.Request{Command: wire.AppendCommand(nil, cmd)}).Result.Err)
	}
	write(&catalog.Register{Node: "outside", Address: "192.0.2.1"})
	require.Greater(t, boss.server.reconcile.at, c.now+2*repairDelay)
	client := c.hosts[1].cfg.Name
	write(&catalog.Deregister{Node: client})
	require.LessOrEqual(t, boss.server.reconcile.at, c.now+repairDelay)
	c.until("the member is back", func() bool { return c.serfHealth()[client] == catalog.HealthPassing })
}

// A stranger may claim that a server has left. The leader does not remove it while it answers Raft.
func TestOnlyAServerItselfLeaves(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	r := c.boss().server.reconcile
	for id, s := range r.s.n.roster.servers {
		s.Name, s.State = "claimed-"+s.Name, swim.StateLeft // no member with this name confirms it
		r.s.n.roster.servers[id] = s
	}
	st := r.s.raft.Status()
	_, found := r.nextChange(st)
	require.False(t, found)
	st.Followers = nil
	change, found := r.nextChange(st)
	require.True(t, found)
	require.Equal(t, raft.RemoveServer, change.Type)
}
