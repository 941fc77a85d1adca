package node

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/store/memstore"
)

// image returns a function that starts a server again from the log that it has now, which is not compacted yet.
func (h *host) image() (revert func()) {
	logs := vfs.NewMem()
	_, err := vfs.Clone(h.logs, logs, "log", "log")
	require.NoError(h.c.t, err)
	return func() {
		h.logs, h.state = logs, &states{current: memstore.NewDisk()}
		h.restart()
	}
}

// witness makes a write, and waits until all servers know that the others have it.
func (c *cluster) witness() {
	require.True(c.t, c.boss().put("witnessed").Result.OK)
	c.pass(2 * time.Second)
}

func TestARolledBackServerIsAdmittedAgain(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			c, h := idleAfterWrite(t)
			if role == "leader" {
				h = c.boss()
			}
			revert := h.image()
			c.witness()
			h.crash()
			revert()
			c.until("it learns of the rollback", func() bool { return h.server.raft.Status().RolledBack })
			require.True(t, h.said("this server's disk was rolled back"))
			h.crash()
			h.restart()
			require.True(t, h.server.raft.Status().RolledBack, "after a restart")

			c.until("it is a voter again", func() bool {
				st := h.server.raft.Status()
				return !st.RolledBack && st.CatchUpTo == 0 && st.Config.HasVoter(st.ID)
			})
			require.True(t, h.hasKey("witnessed"))
			require.True(t, h.server.servesStale())
		})
	}
}

func TestRolledBackFollowersElectNobody(t *testing.T) {
	c, _ := idleAfterWrite(t)
	leader, followers := c.boss(), c.besides(c.boss())
	reverts := []func(){followers[0].image(), followers[1].image()}
	c.witness()
	c.losePower(time.Hour) // the testimony is on the disk
	leader.restart()
	for _, revert := range reverts {
		revert()
	}
	c.requireNoLeaderFor(time.Minute)
	for _, h := range c.hosts {
		require.Equal(t, RolledBack, h.Blocker().Kind)
	}
	stale := leader.ask(&wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "witnessed"}, Consistency: wire.Stale}})
	require.NotNil(t, stale.Answer.Value.(*catalog.DirEntry))

	c.recoverWith(leader)
	c.awaitWrites()
	require.True(t, leader.hasKey("witnessed"))
}

func TestALaggingWitnessWaitsForTheLeader(t *testing.T) {
	c, lagging := idleAfterWrite(t)
	leader := c.boss()
	reverted := c.besides(leader)[0]
	if reverted == lagging {
		reverted = c.besides(leader)[1]
	}
	revert := reverted.image()
	c.witness()
	lagging.crash()
	require.True(t, leader.put("last").Result.OK)
	c.losePower(0)
	lagging.restart()
	revert()
	c.requireNoLeaderFor(time.Minute)

	leader.restart()
	c.awaitWrites()
	c.until("all have the last write", func() bool { return lagging.hasKey("last") && reverted.hasKey("last") })
}
