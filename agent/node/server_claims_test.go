package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/swim"
)

// In a closed cluster a member is a server only if it proves that where it says that it is.
func TestServersProveWhoTheyAre(t *testing.T) {
	t.Parallel()
	closed := func(cfg *Config) { cfg.Closed = true }
	c := newClusterOf(t, 3, 1, closed)
	rogue := c.start(true, closed)
	rogue.bare = true
	c.until("all have met it", func() bool {
		for _, h := range c.hosts[:4] {
			if m, known := h.Member(rogue.cfg.Name); !known || m.State != swim.StateAlive {
				return false
			}
		}
		return c.boss().said("has not authenticated with a server certificate")
	})
	c.pass(time.Minute)
	in := func() bool {
		st, _ := c.boss().RaftStatus()
		_, in := st.Config.Server(raft.ID(rogue.cfg.ID))
		return in
	}
	require.False(t, in())
	require.NotContains(t, c.passing(), rogue.cfg.Name)
	require.Len(t, c.boss().servers(), 3)

	rogue.bare = false // it has got its certificate
	c.until("it is a server", func() bool { return in() && len(c.passing()) == 5 })
}

// Members make up servers without end. Each claim is asked about once in a while, and the memory has a bound.
func TestClaimsOfServersAreBounded(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.Closed = true })
	v := c.boss().server.claims
	for i := range 2 * maxClaims {
		require.Equal(t, unproven, v.of(serverClaim{id: string(rune('a' + i)), addr: "10.9.9.9:8300"}))
	}
	require.Len(t, v.claims, maxClaims)
	c.pass(2 * claimRetry)
	require.Empty(t, v.claims)
}
