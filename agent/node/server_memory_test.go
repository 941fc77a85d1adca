package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// dev configures a server as -dev does.
func dev(cfg *Config) {
	cfg.InMemory, cfg.Expect, cfg.Bootstrap, cfg.AskFirst = true, 0, true, true
}

func (c *cluster) votes(h *host) bool {
	return c.boss() != nil && c.boss().server.config.HasVoter(h.cfg.Raft.ID)
}

func TestServerInMemoryIsNotPromoted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 0)
	inMemory := c.start(true, dev)
	c.pass(time.Minute)
	require.Len(t, c.boss().server.config.Servers, 3)
	require.False(t, c.votes(inMemory))
}

func TestServersInMemoryAllVote(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) {
		dev(cfg)
		cfg.AskFirst = false
	})
	all := []*host{c.hosts[0]}
	for range 2 {
		h := c.start(true, dev)
		c.until("its vote", func() bool { return c.votes(h) })
		c.pass(time.Minute)
		all = append(all, h)
	}
	for _, h := range all {
		require.True(t, c.votes(h), h.cfg.Name)
		require.Empty(t, h.ServersInMemory())
	}
}

// The demotion would leave two working voters of three, so it waits.
func TestVoterInMemoryStaysWhileAnotherIsDown(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 4, 0, func(cfg *Config) {
		cfg.Autopilot = cfg.WithDefaults().Autopilot
		cfg.Autopilot.CleanupDeadServers = false
	})
	var followers []*host
	for _, h := range c.hosts {
		if h != c.boss() {
			followers = append(followers, h)
		}
	}
	failed, inMemory := followers[0], followers[1]
	failed.crash()
	c.pass(time.Second)
	inMemory.cfg.InMemory = true // as if it had been restarted with -dev
	inMemory.restart()
	c.pass(time.Minute)
	require.Equal(t, []string{inMemory.cfg.Name}, c.boss().ServersInMemory())
	require.True(t, c.votes(inMemory))
	failed.restart()
	c.until("the demotion", func() bool { return c.boss() != nil && !c.votes(inMemory) })
	require.Equal(t, 3, c.boss().server.config.Voters())
}

func TestClusterInMemoryOutlastsAStoredServerThatLeaves(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) {
		dev(cfg)
		cfg.AskFirst = false
	})
	founder := c.hosts[0]
	stored := c.start(true, func(cfg *Config) { cfg.InMemory, cfg.Bootstrap, cfg.Expect = false, false, 0 })
	c.until("the demotion", func() bool { return c.votes(stored) && !c.votes(founder) })
	stored.leaves()
	c.until("the founder leads", func() bool { return c.boss() == founder && len(founder.server.config.Servers) == 1 })
}
