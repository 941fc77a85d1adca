package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/transport"
)

// An agent's machine is suspended while the response to a write is lost. Its timeouts do not count that time, so it
// retries the write, whose receipt may have expired.
func TestRetryAfterASuspension(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		keyed   bool
		minutes int           // with other writes
		quiet   time.Duration // after them
		code    wire.Code
	}{
		"without a key":           {false, 5, 0, wire.Unknown},
		"beyond the highest age":  {false, 5, time.Hour, wire.Unknown},
		"while its key is kept":   {true, 5, 0, wire.OK},
		"after its key's receipt": {true, 25, 0, wire.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1, 1)
			leader, agent, req := c.hosts[0], c.hosts[1], setKey("k", "once")
			if want.keyed {
				req = keyed(req, 1, 1)
			}
			agent.put("warm")
			c.loseResponses()
			token := agent.submit(req)
			c.until("the write is applied", func() bool { return leader.entriesWith("once") == 1 })

			suspended := c.now
			agent.paused = true
			for range want.minutes {
				c.pass(time.Minute)
				require.Equal(t, wire.OK, leader.ask(setKey("k", "newer")).Code)
			}
			c.pass(want.quiet)
			agent.paused, agent.backlog, agent.slept, c.intercept = false, nil, c.now-suspended, nil
			agent.OnPeerEvent(transport.Event{Type: transport.Unreachable, Class: transport.RPC, Peer: leader.cfg.RPCAddr})

			resp := agent.await(token)
			require.Equal(t, "newer", c.valueOf("k"))
			require.Equal(t, want.code, resp.Code, resp.Err)
		})
	}
}

// A write whose first attempt was lost is still applied if its key's receipt could not have expired yet.
func TestOldRetryOfAKeyIsApplied(t *testing.T) {
	t.Parallel()
	h := newCluster(t, 1, 0).boss()
	for range 5 {
		h.c.pass(time.Minute)
		h.put("other")
	}
	req := keyed(setKey("k", "once"), 1, 1)
	req.Write.Age = 5 * time.Minute
	require.Equal(t, wire.OK, h.ask(req).Code)
	require.Equal(t, 1, h.entriesWith("once"))
}
