package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/disks"
	"concord/agent/wire"
	"concord/catalog"
	"concord/store"
	"concord/store/raftlog/wal"
)

func (h *host) losesLogFiles() {
	require.NoError(h.c.t, h.logs.RemoveAll("log"))
	require.ErrorIs(h.c.t, h.log.Verify(h.c.t.Context(), nil), wal.ErrDamaged)
}

func TestLogIsRepairedWithoutAQuorum(t *testing.T) {
	c, _ := idleAfterWrite(t)
	h := c.boss()
	for _, other := range c.hosts {
		other.down = other != h
	}
	h.ask(&wire.Request{Command: wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "b"})})
	before, tail := h.log.State(), h.server.raft.Unapplied()
	require.NotEmpty(t, tail)
	h.losesLogFiles()
	c.until("it is repaired", func() bool { return h.said("the raft log is whole again") })
	require.NoError(t, h.log.Verify(t.Context(), nil))
	c.losePower(0)
	h.restart()
	require.Equal(t, before.HardState, h.log.State().HardState)
	require.Equal(t, tail, h.server.raft.Unapplied())
}

func TestDamagedLogIsKeptBesideADamagedState(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h := c.boss()
	h.server.repair.StateDamage = func() error { return store.ErrDamaged }
	h.losesLogFiles()
	c.pass(2 * disks.RepairRetry)
	require.Empty(t, h.put("a").Err)
	require.EqualValues(t, 1, h.log.State().FirstIndex)
	h.server.repair.StateDamage = nil
	c.until("it is repaired", func() bool { return h.log.Damage() == nil })
}
