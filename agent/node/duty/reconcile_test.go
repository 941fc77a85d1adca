package duty

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

var n1 = swim.Member{Update: swim.Update{State: swim.StateAlive, Name: "n1", ID: "22222222-0000-4000-8000-000000000002",
	Addr: netip.MustParseAddrPort("10.1.0.2:8301")}}

// reconciling returns a leader whose pool has the member n1.
func reconciling(cfg Config) (*fake, Leadership) {
	f, l := newFake(cfg)
	f.members = []swim.Member{n1}
	f.Reconciler.Lead(l)
	return f, l
}

// The leader adds a member that it did not find in the catalog. Meanwhile the member may have registered itself, and
// the leader must not undo that.
func TestReconcileLeavesWhatANodeSaysOfItself(t *testing.T) {
	t.Parallel()
	f, _ := reconciling(Config{})
	m := n1
	stored := &catalog.Node{ID: m.ID, Node: m.Name, Address: "10.1.0.2"}
	moved := &catalog.Node{ID: m.ID, Node: m.Name, Address: "10.1.0.8"}
	for name, c := range map[string]struct {
		node *catalog.Node
		skip bool
	}{"unknown": {nil, true}, "known": {stored, true}, "elsewhere": {moved, false}} {
		reg := memberRecords{nodes: map[string]*catalog.Node{}}
		if c.node != nil {
			reg.nodes[m.Name] = c.node
		}
		require.Equal(t, c.skip, f.Reconciler.missing(m, reg).SkipNodeUpdate, name)
	}
}

// A member takes its name from a node that the catalog still believes to live, and from no other.
func TestWhoGivesWay(t *testing.T) {
	t.Parallel()
	f, l := reconciling(Config{})
	r, m := f.Reconciler, n1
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
		require.Equal(t, c.want, r.evictNamesake(l, m, reg), name)
	}
}

// In a closed cluster gossip only says whether a node lives at the address that the node itself has registered.
func TestGossipMovesNoNode(t *testing.T) {
	t.Parallel()
	f, l := reconciling(Config{Closed: true})
	r, m := f.Reconciler, n1
	at := func(id, address string) *catalog.Node { return &catalog.Node{ID: id, Node: "n1", Address: address} }
	for name, x := range map[string]struct {
		node           *catalog.Node
		lives, another bool
	}{
		"the node itself": {at(m.ID, "10.1.0.2"), true, false}, "unknown": {nil, false, false},
		"another address": {at(m.ID, "10.9.9.9"), false, true}, "another node": {at("other", "10.1.0.2"), false, true},
		"a node without agent": {at("", "10.1.0.2"), false, false},
	} {
		reg := newMemberRecords()
		if x.node != nil {
			reg.nodes["n1"] = x.node
		}
		require.Equal(t, x.lives, r.missing(m, reg) != nil, name)
		reg.checks["n1"] = serfCheck("n1", catalog.HealthPassing, "")
		require.Equal(t, x.another, r.evictNamesake(l, m, reg), name)
	}
}

// A command that the catalog refuses is retried after a pause.
func TestReconcileTriesAgain(t *testing.T) {
	t.Parallel()
	f, l := reconciling(Config{})
	r := f.Reconciler
	r.at = never
	r.propose(l, &catalog.Register{Node: "n1"}, "n1")
	f.proposals[0].done(&wire.Response{Result: &catalog.Result{Err: "refused"}})
	require.Equal(t, []string{"failed to reconcile member [member n1 error refused]"}, f.lines)
	require.Equal(t, f.now+RetryDelay, r.Deadline())
}
