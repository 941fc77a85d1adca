package node

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The log has each new reason at once, and not only with the next reminder.
func TestBlockerFollowsTheMembers(t *testing.T) {
	t.Parallel()
	c := unformed(t, 1, nil)
	own := c.hosts[0]
	c.until("it says that it is alone", func() bool { return own.said("no known peers") })
	began := c.now
	odd := c.start(true, func(cfg *Config) { cfg.Expect = 5 })
	c.until("it names the conflict", func() bool { return own.said("conflicting expect value") })
	require.Less(t, c.now-began, quorumWarning/2)
	require.Equal(t, "member has a conflicting expect value (bootstrap_expect: 3; servers: 2; conflicting: 5 on n1)",
		own.Blocker().String())
	odd.crash()
	c.until("it is alone again", func() bool { return strings.HasPrefix(own.Blocker().Cause, "no known peers") })
	for range 2 {
		c.start(true, func(cfg *Config) { cfg.Expect = 3 })
	}
	c.until("it has a leader", func() bool { return own.LeaderAddr() != "" })
	require.Zero(t, own.Blocker())
}

func TestBlockerOfAClientAgent(t *testing.T) {
	t.Parallel()
	c := &cluster{t: t, now: time.Hour}
	client := c.start(false, func(*Config) {})
	require.Equal(t, NoServer, client.Blocker().Kind)
	server := c.start(true, func(cfg *Config) { cfg.Expect, cfg.AskFirst = 1, true })
	require.Contains(t, server.Blocker().Cause, "asks the addresses in retry_join")
	server.FormCluster()
	c.until("both are in the catalog", func() bool { return c.boss() != nil && len(c.passing()) == 2 })
	require.Zero(t, client.Blocker())
	require.False(t, client.said("knows no server"), "every start passes through that")
	server.crash()
	c.until("it says so", func() bool { return client.said("all servers have failed") })
	require.Equal(t, QuorumLost, client.Blocker().Kind)
}
