package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/duty"
	"concord/agent/node/identity"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/raft"
	"concord/swim"
	"concord/transport"
)

// canned runs passes of a reconciler with a node's real gossip, over records that the test chooses.
type canned struct {
	dutyHost
	*duty.Reconciler
	results  []any
	proposed int
}

// records are those of one node. Nil fields are missing.
type records struct {
	node    *catalog.Node
	check   *catalog.HealthCheck
	service *catalog.ServiceNode
}

func newCanned(n *Node) *canned {
	c := &canned{dutyHost: dutyHost{n.server}}
	host := newDutyHost(n.server)
	host.Roster = c
	c.Reconciler = duty.NewSet(n.cfg.duties(), host, false).Reconciler
	c.Lead(duty.Leadership{Server: c, Term: c})
	return c
}

func listOf[T any](record *T) (list []*T) {
	if record != nil {
		list = append(list, record)
	}
	return list
}

// pass reports whether the reconciler proposes anything for a catalog with these records.
func (c *canned) pass(r records) bool {
	c.results, c.proposed = []any{listOf(r.node), listOf(r.check), listOf(r.service), nil}, 0
	c.Tick(duty.Leadership{Server: c, Term: c})
	return c.proposed > 0
}

func (c *canned) Request(_ *wire.Request, done func(*wire.Response)) {
	result := c.results[0]
	c.results = c.results[1:]
	done(&wire.Response{Answer: &catalog.Answer{Value: result}})
}

func (c *canned) Propose(catalog.Command, func(*wire.Response)) { c.proposed++ }
func (*canned) Permits(uint8) bool                              { return true }
func (*canned) Lasts() bool                                     { return true }
func (*canned) ReconcileServers()                               {}

func serfCheck(node, status, output string) *catalog.HealthCheck {
	return &catalog.HealthCheck{Node: node, CheckID: catalog.SerfCheckID, Name: catalog.SerfCheckName,
		Status: status, Output: output}
}

// A server that has just started does not know the live members yet: they keep their services. Members that gossip has
// given up are removed.
func TestAbsentMembersAreKept(t *testing.T) {
	t.Parallel()
	const gone = "server: deregistering member"
	const failed = "server: member has not been seen since this server started, marking health critical"
	w := &obedient{lines: map[string]int{}}
	n := leader(t, w)
	r, reg := newCanned(n), webRegistered()
	r.pass(reg)
	require.Zero(t, w.lines[gone]+w.lines[failed])
	for w.now < 2*time.Minute {
		w.now = min(n.NextDeadline(), w.now+time.Second)
		n.OnTick()
		w.settle(n)
	}
	r.pass(reg)
	require.Zero(t, w.lines[gone])
	require.Equal(t, 1, w.lines[failed])

	web := swim.Member{Update: swim.Update{State: swim.StateAlive, Name: "web"}}
	r.OnMember(swim.Event{Type: swim.EventReap, Member: web})
	r.pass(reg)
	require.Zero(t, w.lines[gone], "a server that slept forgets the living, too")
	web.State = swim.StateDead
	r.OnMember(swim.Event{Type: swim.EventReap, Member: web})
	r.pass(reg)
	require.Equal(t, 1, w.lines[gone])
	r.pass(records{})
	r.pass(reg)
	require.Equal(t, 1, w.lines[gone], "a node that is registered again does not count as reaped")
}

func webRegistered() records {
	return records{node: &catalog.Node{ID: "22222222-0000-4000-8000-000000000002", Node: "web", Address: "10.1.0.7"},
		check: serfCheck("web", catalog.HealthPassing, catalog.SerfAliveOutput)}
}

// A stranger claims that a member has left, from an address where nobody answers. The member stays in the catalog.
func TestLeftElsewhere(t *testing.T) {
	t.Parallel()
	for address, gone := range map[string]int{"10.1.0.7:8301": 1, "10.9.9.9:8301": 0} {
		w := &obedient{lines: map[string]int{}}
		n := leader(t, w)
		r := newCanned(n)
		u := swim.Update{State: swim.StateAlive, Name: "web", Incarnation: 1, From: "web"}
		u.ID, u.Addr = webRegistered().node.ID, netip.MustParseAddrPort(address)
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
			r.pass(webRegistered())
		}
		m, known := n.Member("web")
		require.True(t, known)
		require.Equal(t, swim.StateLeft, m.State)
		require.Equal(t, gone, min(1, w.lines["server: deregistering member"]), address)
	}
}

// The leader writes of a live server what the catalog has wrong or lacks, and nothing else.
func TestWhatTheCatalogLacksOfAServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	r := newCanned(c.boss().Node)
	m, _ := c.boss().Member("n0")
	info, _ := c.boss().cfg.serverOf(m)
	for name, change := range map[string]func(*records){
		"nothing":            func(*records) {},
		"the node":           func(reg *records) { reg.node = nil },
		"its ID":             func(reg *records) { reg.node.ID = "" },
		"its address":        func(reg *records) { reg.node.Address = "10.9.9.9" },
		"its check":          func(reg *records) { reg.check = nil },
		"its health":         func(reg *records) { reg.check.Status = catalog.HealthCritical },
		"its service":        func(reg *records) { reg.service = nil },
		"the port":           func(reg *records) { reg.service.ServicePort = 1 },
		"the server's build": func(reg *records) { reg.service.ServiceMeta = nil },
	} {
		var reg records
		reg.node = &catalog.Node{ID: m.ID, Node: "n0", Address: "10.1.0.1"}
		reg.check = serfCheck("n0", catalog.HealthPassing, "")
		reg.service = &catalog.ServiceNode{Node: "n0", ServicePort: 8300, ServiceMeta: consulService(info).Meta}
		change(&reg)
		if name == "its health" { // the leader first waits for the server's sync
			require.False(t, r.pass(reg))
			c.pass(local.ComebackTime)
		}
		require.Equal(t, name != "nothing", r.pass(reg), name)
	}
}

// A new server with the address of another one takes its place only if the other is gone.
func TestWhoIsAdmitted(t *testing.T) {
	t.Parallel()
	const address = "10.1.0.9:8300"
	old := raft.Server{ID: "old", Address: address, Suffrage: raft.Voter}
	comes := serverInfo{Server: identity.Server{ID: "new", Name: "new", Addr: address, State: swim.StateAlive},
		level: level.Newest}
	for name, x := range map[string]struct {
		servers []raft.Server
		gossip  serverInfo // of the old one
		heard   bool       // over Raft
		change  bool
		of      raft.Server
	}{
		"the address is free": {nil, serverInfo{}, false, true, raft.Server{ID: "new", Address: address}},
		"the old one is gone": {[]raft.Server{old}, serverInfo{}, false, true, old},
		"the old one was there last": {[]raft.Server{old}, serverInfo{Server: identity.Server{Addr: address, State: swim.StateAlive}}, false, true,
			old},
		"the old one has moved, too": {[]raft.Server{old}, serverInfo{Server: identity.Server{Addr: "10.1.0.8:8300", State: swim.StateAlive}}, false,
			false, raft.Server{}},
		"the old one failed there": {[]raft.Server{old}, serverInfo{Server: identity.Server{Addr: "10.1.0.8:8300", State: swim.StateDead}}, false,
			true, old},
		"the old one answers": {[]raft.Server{old}, serverInfo{}, true, false, raft.Server{}},
	} {
		r := membership{newCluster(t, 1, 0).boss().server}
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
	require.Greater(t, boss.server.led.Reconciler.Deadline(), c.now+2*repairDelay)
	client := c.hosts[1].cfg.Name
	write(&catalog.Deregister{Node: client})
	require.LessOrEqual(t, boss.server.led.Reconciler.Deadline(), c.now+repairDelay)
	c.until("the member is back", func() bool { return c.serfHealth()[client] == catalog.HealthPassing })
}

// A stranger may claim that a server has left. The leader does not remove it while it answers Raft.
func TestOnlyAServerItselfLeaves(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	r := membership{c.boss().server}
	for id, s := range r.s.n.roster.servers {
		s.Name, s.State = "claimed-"+s.Name, swim.StateLeft // no member with this name confirms it
		r.s.n.roster.servers[id] = s
	}
	st := r.s.raft.Status()
	_, found := r.nextChange(st)
	require.False(t, found)
	silent, others := st.Followers[0].ID, st.Followers[1:]
	st.Followers = nil
	_, found = r.nextChange(st)
	require.False(t, found, "with both silent, no quorum would remain")
	st.Followers = others
	change, found := r.nextChange(st)
	require.True(t, found)
	require.Equal(t, silent, change.Server.ID)
	require.Equal(t, raft.RemoveServer, change.Type)
}
