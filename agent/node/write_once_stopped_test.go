package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/transport"
)

// stopFor pauses a machine with both its clocks, as some hypervisors do. Others overwrite the key k meanwhile.
func (h *host) stopFor(minutes int, writer *host) {
	c, stopped := h.c, h.c.now
	h.paused, c.intercept = true, nil
	for range minutes {
		c.pass(time.Minute)
		require.Equal(c.t, wire.OK, writer.ask(setKey("k", "newer")).Code)
	}
	h.paused, h.backlog, h.slept, h.behind = false, nil, c.now-stopped, c.now-stopped
}

// losesConnections tells an agent what it finds after a long stop.
func (h *host) losesConnections() {
	for _, peer := range h.c.hosts {
		if peer != h && peer.server != nil {
			h.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: peer.cfg.RPCAddr})
		}
	}
	h.Drain()
}

// The first agent of a write stops while the response is lost. Its own clocks show no age when it retries.
func TestRetryAfterBothClocksHaveStopped(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		servers     int
		atFollower  bool
		keyed       bool
		minutes     int
		connections bool // stay open
		code        wire.Code
	}{
		"without a key":           {servers: 1, minutes: 3, code: wire.Unknown},
		"on the same connection":  {servers: 1, minutes: 3, connections: true, code: wire.Unknown},
		"at another server":       {servers: 3, minutes: 3, code: wire.Unknown},
		"from a follower":         {servers: 3, atFollower: true, minutes: 3, code: wire.Unknown},
		"while its key is kept":   {servers: 1, keyed: true, minutes: 3, code: wire.OK},
		"after its key's receipt": {servers: 1, keyed: true, minutes: 25, code: wire.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, want.servers, 1)
			leader, agent, req := c.boss(), c.hosts[want.servers], setKey("k", "once")
			if want.atFollower {
				agent = c.follower()
			}
			if want.keyed {
				req = keyed(req, 1, 1)
			}
			agent.put("warm")
			c.loseResponses()
			token := agent.submit(req)
			c.until("the write is applied", func() bool { return leader.entriesWith("once") == 1 })

			if agent.stopFor(want.minutes, leader); !want.connections {
				agent.losesConnections()
			}
			resp := agent.await(token)
			require.Equal(t, "newer", c.valueOf("k"))
			require.Equal(t, want.code, resp.Code, resp.Err)
			require.Equal(t, wire.OK, agent.put("later").Code)
		})
	}
}

// A relay stops with the first attempt of a write, and its agent succeeds at another server. When the relay runs again,
// the attempt still seems to be in time.
func TestRelayDropsAWriteThatItHeldWhileStopped(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	leader, relay, agent := c.boss(), c.follower(), c.hosts[3]
	agent.routes.local.Prefer(relay.cfg.RPCAddr)
	agent.put("warm")

	var attempt *transport.Envelope
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		if from == agent && to == relay && e.Class == transport.RPC && attempt == nil {
			attempt, relay.paused = &e, true
		}
		return attempt == &e
	}
	stopped := c.now
	require.Equal(t, wire.OK, agent.ask(setKey("k", "once")).Code)
	require.NotNil(t, attempt)
	before := c.now - stopped
	relay.stopFor(3, leader)
	relay.slept, relay.behind = relay.slept+before, relay.behind+before

	relay.later(func() { relay.OnMessage(*attempt) })
	c.pass(10 * time.Second)
	require.Equal(t, "newer", c.valueOf("k"))
}

// Both run on one hypervisor. The relay has the wrong wall clock too, and must tell the agent what it hears from others.
func TestRetryAfterAgentAndRelayHaveStopped(t *testing.T) {
	t.Parallel()
	for _, losers := range []string{"none", "relay", "both"} {
		t.Run(losers+" lose connections", func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, 1)
			leader, relay, agent := c.boss(), c.follower(), c.hosts[3]
			agent.routes.local.Prefer(relay.cfg.RPCAddr)
			agent.put("warm")
			c.loseResponses()
			token := agent.submit(setKey("k", "once"))
			c.until("the write is applied", func() bool { return leader.entriesWith("once") == 1 })

			relay.paused = true
			agent.stopFor(3, leader)
			relay.paused, relay.backlog, relay.slept, relay.behind = false, nil, agent.slept, agent.behind
			if losers != "none" {
				relay.losesConnections()
			}
			if losers == "both" {
				agent.losesConnections()
			}
			resp := agent.await(token)
			require.Equal(t, "newer", c.valueOf("k"))
			require.Equal(t, wire.Unknown, resp.Code, resp.Err)
		})
	}
}

// A write that moves to a server whose wall clock is ahead has not become older by that.
func TestRetriesWhileWallClocksDiffer(t *testing.T) {
	t.Parallel()
	for first := range 3 {
		c := newCluster(t, 3, 1)
		for i, h := range c.hosts {
			h.behind = time.Duration(len(c.hosts)-i) * time.Hour
		}
		c.pass(5 * time.Minute)
		agent, silent := c.hosts[3], c.hosts[first]
		agent.routes.local.Prefer(silent.cfg.RPCAddr)
		agent.put("warm")
		lost := 0
		c.intercept = func(from, to *host, e transport.Envelope) bool {
			if from != agent || to != silent || e.Class != transport.RPC {
				return false
			}
			lost++
			return true
		}
		require.Equal(t, wire.OK, agent.ask(setKey("k", "once")).Code)
		require.Positive(t, lost)
	}
}
