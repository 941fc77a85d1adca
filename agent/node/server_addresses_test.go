package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/transport"
)

// clone starts an empty server with the name and the ID of another, at a new address.
func (c *cluster) clone(of *host) *host {
	return c.start(true, func(cfg *Config) { cfg.ID, cfg.Name = of.cfg.ID, of.cfg.Name })
}

// cutGossip leaves a server only its server port.
func (c *cluster) cutGossip(h *host) {
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return (from == h || to == h) && e.Class != transport.Raft && e.Class != transport.RPC
	}
}

// addressOf is the address to which this server sends Raft's messages for another.
func (h *host) addressOf(other *host) transport.Addr { return h.server.addrs[raft.ID(other.cfg.ID)] }

// Gossip takes a server for failed, and so admits its clone. If Raft followed gossip, both would hold one vote.
func TestCloneDoesNotReplaceARespondingServer(t *testing.T) {
	t.Parallel()
	for role, pick := range map[string]func(*cluster) (original, peer *host){
		"follower": func(c *cluster) (*host, *host) { return c.follower(), c.boss() },
		"leader":   func(c *cluster) (*host, *host) { return c.boss(), c.follower() },
	} {
		t.Run(role, func(t *testing.T) {
			c := newCluster(t, 3, 0)
			original, peer := pick(c)
			leader := c.boss()
			want := leader.server.config
			c.cutGossip(original)
			c.until("gossip gives the original up", func() bool { return !peer.roster.server(original.cfg.ID).State.IsLive() })
			clone := c.clone(original)
			c.until("gossip has the clone", func() bool { return peer.roster.server(original.cfg.ID).Addr == clone.cfg.RPCAddr })

			for range 60 {
				c.pass(500 * time.Millisecond)
				require.Equal(t, original.cfg.RPCAddr, peer.addressOf(original))
				require.Equal(t, want, leader.server.config)
			}
			require.Same(t, leader, c.boss())
			require.Zero(t, clone.server.raft.Status().LastIndex)
			require.True(t, peer.said("two members have the same node ID"))

			// The original's host vanishes, and refuses nothing.
			c.intercept = func(from, to *host, _ transport.Envelope) bool { return from == original || to == original }
			c.until("the clone votes in its place", func() bool {
				v, _ := clone.server.config.Server(raft.ID(clone.cfg.ID))
				return v.Address == string(clone.cfg.RPCAddr) && v.Suffrage == raft.Voter
			})
		})
	}
}

// Followers exchange no messages, so one follows gossip to a clone. It must find the original once the clone is gone.
func TestFailedCloneLeavesNoAddress(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader, original := c.boss(), c.follower()
	other := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != leader && h != original })]
	c.cutGossip(original)
	c.until("gossip gives the original up", func() bool { return !other.roster.server(original.cfg.ID).State.IsLive() })
	clone := c.clone(original)
	c.until("gossip has the clone", func() bool { return other.addressOf(original) == clone.cfg.RPCAddr })
	clone.crash()
	leader.crash()
	c.until("the survivors elect a leader", func() bool { return c.boss() != nil })
}
