package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/raft"
)

// A server that crashes replays the end of the upgrade and the restore in one batch. It must free the same locks.
func TestReplayedRestoreFreesTheSameLocks(t *testing.T) {
	t.Parallel()
	const id, locks = "a0000000-0000-4000-8000-000000000000", 50
	for _, behavior := range []string{catalog.BehaviorRelease, catalog.BehaviorDelete} {
		disk := newDisks()
		m := machineOn(t, disk)
		do(t, m, &catalog.Register{Node: "n", Address: "192.0.2.1"})
		do(t, m, &catalog.CreateSession{Session: catalog.Session{ID: id, Node: "n", Behavior: behavior, LockDelay: time.Second}})
		for i := range locks {
			do(t, m, &catalog.KVWrite{Op: catalog.KVLock, Key: fmt.Sprint(i), Session: id})
		}
		commands := [][]byte{wire.AppendLevels(nil, &wire.Levels{Allowed: level.Concord5, Final: true})}
		for _, c := range save(t, m, "s").steps("r", locks/5) {
			commands = append(commands, wire.AppendRestore(nil, &c))
		}
		do(t, m, &catalog.KVWrite{Op: catalog.KVDeleteTree})
		_, err := m.Flush()()
		require.NoError(t, err)
		var log []raft.Entry
		for _, data := range commands {
			log = append(log, command(m, data)...)
			_, err := m.Apply(log[len(log)-1:])
			require.NoError(t, err)
		}
		delays, _, err := m.Read(&catalog.LockDelaysQuery{})
		require.NoError(t, err)
		require.Len(t, delays.Value, locks)
		want := save(t, m, "before")
		m = machineOn(t, disk)
		_, err = m.Apply(log)
		require.NoError(t, err)
		require.Equal(t, want, save(t, m, "after"))
	}
}
