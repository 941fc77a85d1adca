package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// A server that kept a change which Raft has dropped would, as the next leader, take that change for done.
func TestDroppedChangeIsForgotten(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	old, demoted := c.boss(), c.follower().cfg.Raft.ID
	c.onRaftMessage(func(to *host, m *raft.Message, _ func()) bool { return to == old || m.From == old.cfg.Raft.ID })
	old.later(func() { old.server.quorum.onLost(demoted) })
	c.until("the leader has appended the demotion", func() bool { return !old.server.config.HasVoter(demoted) })
	c.until("another server leads", func() bool { return c.boss() != nil && c.boss() != old })
	c.intercept = nil
	c.until("the demotion is dropped", func() bool { return old.server.raft.Status().Config.HasVoter(demoted) })
	require.True(t, old.server.config.HasVoter(demoted))
}
