package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft/autopilot"
)

func withDeadThird(t *testing.T) (c *cluster, dead *host) {
	c = newClusterOf(t, 3, 0, func(cfg *Config) { cfg.Autopilot = autopilot.DefaultConfig() })
	dead = c.besides(c.boss())[0]
	dead.crash()
	c.pass(2 * time.Minute)
	require.Equal(t, 3, c.boss().server.config.Voters())
	return c, dead
}

func TestAServerThatWasAwayVotesAtOnce(t *testing.T) {
	t.Parallel()
	c, dead := withDeadThird(t)
	c.boss().crash()
	dead.restart()
	c.until("a leader", func() bool { return c.boss() != nil })
	require.Empty(t, c.boss().put("k").Err)
}

func TestForceLeaveRemovesTheThirdVoter(t *testing.T) {
	t.Parallel()
	for _, prune := range []bool{false, true} {
		c, dead := withDeadThird(t)
		require.NoError(t, c.boss().ForceLeave(dead.cfg.Name, false, prune))
		c.until("the removal", func() bool { return c.boss().server.config.Voters() == 2 })
	}
}
