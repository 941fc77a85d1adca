package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog/level"
	"concord/raft"
)

// upgraded has one server, which the former release has founded and which now runs this release.
func upgraded(t *testing.T) *Upgrade {
	u := NewUpgrade(level.Concord5)
	u.Installed("a", level.Newest)
	config := &raft.Configuration{Servers: []raft.Server{{ID: "a"}}}
	require.NoError(t, u.Committed(&raft.Entry{Index: 1, Type: raft.EntryConfig, Config: config}))
	return u
}

func finishing() *raft.Entry {
	record := &wire.Levels{Allowed: level.Newest, Final: true}
	return &raft.Entry{Index: 2, Type: raft.EntryCommand, Data: wire.AppendLevels(nil, record)}
}

func TestAFailedFinishMustChangeNothing(t *testing.T) {
	u := upgraded(t)
	u.FinishAsked()
	require.NoError(t, u.FinishRefused())
	require.ErrorContains(t, u.Committed(finishing()), "was refused")

	u = upgraded(t)
	u.FinishAsked()
	require.NoError(t, u.Committed(finishing()))
	require.ErrorContains(t, u.FinishRefused(), "was refused")
}

func TestAFinishIsAcknowledgedOnlyOnceCommitted(t *testing.T) {
	u := upgraded(t)
	u.FinishAsked()
	require.ErrorContains(t, u.FinishAcknowledged(), "no committed entry")
	require.NoError(t, u.Committed(finishing()))
	require.NoError(t, u.FinishAcknowledged())
	require.ErrorContains(t, u.Promised("a", level.Concord5, u.Stored()), "promises a rollback to concord.5")
}

func TestAServerThatJoinsMustReadTheWholeLog(t *testing.T) {
	u := upgraded(t)
	u.FinishAsked()
	require.NoError(t, u.Committed(finishing()))
	u.Installed("b", level.Concord5)
	config := &raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b", Suffrage: raft.Nonvoter}}}
	err := u.Committed(&raft.Entry{Index: 3, Type: raft.EntryConfig, Config: config})
	require.ErrorContains(t, err, "has concord.5")
}
