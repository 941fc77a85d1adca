package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
)

// What a revert does depends on the format level of the data.
func TestDryRunOfRevertKnowsTheFormatLevel(t *testing.T) {
	t.Parallel()
	const session = "aaaaaaaa-1111-1111-1111-111111111111"
	for stored, want := range map[uint8]string{level.Concord7 - 1: "create", level.Concord7: "skip"} {
		m := machineOn(t, newDisks())
		_, err := m.Apply(command(m, wire.AppendLevels(nil, &wire.Levels{Allowed: stored, Final: true})))
		require.NoError(t, err)
		do(t, m, &catalog.TendHistory{Found: true})
		do(t, m, &catalog.Register{Node: "n", Address: "192.0.2.1"})
		do(t, m, &catalog.CreateSession{Session: catalog.Session{ID: session, Node: "n", Behavior: catalog.BehaviorDelete}})
		do(t, m, &catalog.KVWrite{Op: catalog.KVLock, Key: "app/worker", Session: session})
		revert := catalog.RevertKeys{Scope: catalog.KeyScope{Key: "app/", Prefix: true}, At: catalog.Moment{Index: m.Index()}}
		do(t, m, &catalog.DestroySession{ID: session})
		dry, _, err := m.Read(&catalog.RevertQuery{Revert: revert})
		require.NoError(t, err)
		keys := []catalog.RevertedKey{{Key: "app/worker", Op: want}}
		require.Equal(t, keys, dry.Value.(*catalog.Reverted).Keys)
		require.Equal(t, keys, do(t, m, &revert).Record.Value.(*catalog.Reverted).Keys)
	}
}
