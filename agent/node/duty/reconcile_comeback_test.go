package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/swim"
)

// returned has n1 back in gossip with incarnation 7, after a pass that has found its node critical.
func returned(t *testing.T, names string) *scene {
	s := newScene(swim.StateAlive).with("critical " + names)
	s.members[0].Incarnation, s.checks[0].CreateIndex, s.checks[0].ModifyIndex = 7, 1, 2
	require.Equal(t, "again in 4s", s.pass())
	return s
}

var n1Synced = wire.Synced{Node: "n1", ID: n1.ID, Incarnation: 7}

func TestFailedNodeNeedsTwoGroundsToTurnHealthy(t *testing.T) {
	t.Parallel()
	s := returned(t, "")
	require.Equal(t, "n1 passing", s.pass(), "confirmed, after the wait")

	s = returned(t, "")
	start := s.now
	require.Equal(t, wire.OK, s.Reconciler.OnSynced(n1Synced).Code)
	require.Contains(t, s.pass(), "n1 passing", "confirmed and synced")
	require.Equal(t, ReconcileDelay, s.now-start)

	s = returned(t, "unconfirmed")
	s.Reconciler.OnSynced(n1Synced)
	require.Equal(t, "again in 3.95s", s.pass(), "only synced")
	require.Equal(t, "n1 passing", s.pass(), "synced, after the wait")

	require.Empty(t, returned(t, "unconfirmed").pass(), "only the wait")
}

func TestConsulAgentHasTimeToSync(t *testing.T) {
	t.Parallel()
	s := newScene(0).with("critical foreign-pool foreign-record foreign-alive")
	require.Equal(t, "again in 4s", s.pass())
	require.Equal(t, "n1 passing", s.pass())
}

func TestReportCountsOnlyForThePresentLife(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*scene, *wire.Synced){
		"it was delayed":        func(_ *scene, r *wire.Synced) { r.Incarnation-- },
		"it is another node's":  func(_ *scene, r *wire.Synced) { r.ID = "other" },
		"it names no member":    func(_ *scene, r *wire.Synced) { r.Node = "n2" },
		"the member has failed": func(s *scene, _ *wire.Synced) { s.members[0].State = swim.StateDead },
	} {
		s, report := returned(t, "unconfirmed"), n1Synced
		spoil(s, &report)
		require.Equal(t, wire.Refused, s.Reconciler.OnSynced(report).Code, name)
		s.members[0].State = swim.StateAlive
		require.Empty(t, s.pass(), name)
	}

	s := returned(t, "")
	s.Reconciler.OnSynced(n1Synced)
	s.Reconciler.OnMember(swim.Event{Type: swim.EventJoin, Member: n1})
	require.Equal(t, "again in 3.95s", s.pass(), "it has failed and returned between two passes")

	s = returned(t, "unconfirmed moved")
	s.Reconciler.OnSynced(n1Synced)
	s.pass()
	require.Empty(t, s.pass(), "only gossip has that address")
}

// reported has the agent of n1 report a sync, after a pass that could not confirm it.
func reported(t *testing.T, names string) *scene {
	s := newScene(swim.StateAlive).with("unconfirmed " + names)
	s.members[0].Incarnation = 7
	require.Empty(t, s.pass())
	require.Equal(t, wire.OK, s.Reconciler.OnSynced(n1Synced).Code)
	return s
}

func TestOwnWordGivesAnUnconfirmedNodeItsHealth(t *testing.T) {
	t.Parallel()
	s := reported(t, "no-check")
	require.Equal(t, "again in 3.95s", s.pass())
	require.Equal(t, "n1 passing", s.pass())

	require.Equal(t, "n1 passing", newScene(swim.StateAlive).with("no-check").pass(), "a confirmed node does not wait")
}

func TestOwnWordFailsTheFormerHolderOfAName(t *testing.T) {
	t.Parallel()
	s := reported(t, "other-id")
	require.Equal(t, "again in 3.95s", s.pass())
	require.Equal(t, "n1 critical, again in 50ms", s.pass())
	require.Empty(t, s.with("critical").pass(), "the instances of the former agent must not turn healthy")
}
