package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/transport"
)

// applyUnheard has a write of the key k applied, whose response is lost.
func (h *host) applyUnheard() (token uint64) {
	h.put("warm")
	h.c.loseResponses()
	token = h.submit(setKey("k", "once"))
	h.c.until("the write is applied", func() bool { return h.c.boss().entriesWith("once") == 1 })
	return token
}

// onWrites shows each attempt of a write to a function, which may have it lost.
func (c *cluster) onWrites(lose func(from, to *host, req *wire.Request) bool) {
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		if e.Class != transport.RPC || e.Payload[0] != rpcRequest {
			return false
		}
		req, err := wire.DecodeRequest(e.Payload[1:])
		require.NoError(c.t, err)
		return req.Write.HasID() && lose(from, to, &req)
	}
}

// idle lets the receipts of all earlier writes expire.
func (h *host) idle() {
	for range 3 {
		h.c.pass(time.Minute)
		h.put("other")
	}
}

// No response tells this server how long it was stopped, and it retries its write as the leader.
func TestStoppedServerIsElected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader, server := c.boss(), c.follower()
	token := server.applyUnheard()
	for range 2 { // it catches up in one batch, after which it still has the receipt
		missed := server.slept
		server.stopFor(2, leader)
		server.slept, server.behind = server.slept+missed, server.behind+missed
		c.intercept = func(from, to *host, e transport.Envelope) bool {
			return e.Class == transport.RPC && (from == server || to == server)
		}
		server.losesConnections()
		c.until("it has caught up", func() bool { return server.server.applied >= leader.server.applied })
	}
	require.NoError(t, leader.server.raft.TransferLeadership(leader.now, server.cfg.Raft.ID))
	leader.Drain()
	resp := server.await(token)
	require.Equal(t, server, c.boss())
	require.Equal(t, "newer", c.valueOf("k"))
	require.Equal(t, wire.Unknown, resp.Code, resp.Err)
	require.Equal(t, wire.OK, server.put("later").Code)
}

// The wall clocks of the servers agree with the agent that no time has passed.
func TestServersRestartWithClocksSetBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	server, agent := c.hosts[0], c.hosts[1]
	token := agent.applyUnheard()
	agent.stopFor(3, server)
	agent.paused = true
	server.crash()
	require.NoError(t, server.machine.Close())
	server.behind = agent.behind
	server.restart()
	agent.paused = false
	agent.losesConnections()
	resp := agent.await(token)
	require.Equal(t, "newer", c.valueOf("k"))
	require.Equal(t, wire.Unknown, resp.Code, resp.Err)
	require.Equal(t, wire.OK, agent.put("later").Code)
}

// The agent concludes that it was stopped for an hour, but the log shows that its write is recent.
func TestRetryAfterAWallClockWasSetForward(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1)
	server, agent := c.hosts[0], c.hosts[1]
	server.idle()
	agent.put("warm")
	c.onWrites(func(_, _ *host, req *wire.Request) bool { return req.Write.Age == 0 })
	token := agent.submit(setKey("k", "once"))
	server.behind = -time.Hour
	resp := agent.await(token)
	require.Equal(t, wire.OK, resp.Code, resp.Err)
}

// The last position that an idle agent has heard is older than the receipts. It needs two attempts to learn the
// server's clock, and no more for a position. If the first one is lost, the write still succeeds.
func TestWriteOfAnIdleAgent(t *testing.T) {
	t.Parallel()
	for _, lost := range []int{0, 1, 2} {
		c := newCluster(t, 3, 1)
		agent, attempts := c.hosts[3], 0
		agent.use(c.follower())
		agent.put("warm")
		c.boss().idle()
		c.onWrites(func(from, _ *host, _ *wire.Request) bool {
			if from == agent {
				attempts++
			}
			return from == agent && attempts == lost
		})
		resp := agent.ask(setKey("k", "once"))
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.LessOrEqual(t, attempts, 2+lost)

		attempts, lost = 0, 0
		require.Equal(t, wire.OK, agent.put("next").Code)
		require.Equal(t, 1, attempts)
	}
}

// The agent of a secondary datacenter does not know that its write belongs in the primary.
func TestStoppedAgentOfASecondary(t *testing.T) {
	t.Parallel()
	f := newFederation(t, true)
	write := func(value string) *wire.Request {
		cmd := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "service-defaults", Name: "db",
			Text: `{"Kind":"service-defaults","Name":"db","Meta":{"value":"` + value + `"}}`}}
		require.NoError(t, catalog.Prepare(cmd))
		return &wire.Request{Token: catalog.Fingerprint(loginRoot), Command: wire.AppendCommand(nil, cmd)}
	}
	agent, primary := f.in["dc2"][3], f.leader("dc1")
	f.intercept = func(_, to *host, e transport.Envelope) bool {
		return to == agent && e.Class == transport.RPC && primary.entriesWith("once") == 1
	}
	token := agent.submit(write("once"))
	f.until("the primary has it", func() bool { return primary.entriesWith("once") == 1 })
	stopped := f.now
	agent.paused = true
	for range 3 {
		f.pass(time.Minute)
		require.Equal(t, wire.OK, primary.ask(write("newer")).Code)
	}
	agent.paused, agent.backlog, agent.slept, agent.behind, f.intercept = false, nil, f.now-stopped, f.now-stopped, nil
	require.Equal(t, wire.Unknown, agent.await(token).Code)
	require.Equal(t, 1, primary.entriesWith("once"))
	require.Equal(t, wire.OK, agent.ask(write("later")).Code)
}

// What a leader makes of a retry without a receipt.
func TestDatingOfARetry(t *testing.T) {
	t.Parallel()
	const young, old = time.Second, 10 * time.Minute
	recent := func(*wire.Position) {}
	for name, want := range map[string]struct {
		level  uint8
		age    time.Duration
		change func(*wire.Position) // nil: it has no position
		code   wire.Code
	}{
		"recent":                 {level.Concord8, old, recent, wire.OK},
		"before the receipts":    {level.Concord8, young, func(p *wire.Position) { p.Index = 1 }, wire.Unknown},
		"of a former cluster":    {level.Concord8, young, func(p *wire.Position) { p.Cluster++ }, wire.Unknown},
		"of another datacenter":  {level.Concord8, young, func(p *wire.Position) { p.Datacenter = "far" }, wire.Late},
		"added, young":           {level.Concord8, young, func(p *wire.Position) { p.Added = true }, wire.OK},
		"added, old":             {level.Concord8, old, func(p *wire.Position) { p.Added = true }, wire.Unknown},
		"of concord.7, young":    {level.Concord8, young, nil, wire.OK},
		"of concord.7, old":      {level.Concord8, old, nil, wire.Unknown},
		"before a finish, young": {level.Concord7, young, func(p *wire.Position) { p.Index = 0 }, wire.OK},
		"before a finish, old":   {level.Concord7, old, recent, wire.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newClusterOf(t, 1, 0, func(cfg *Config) { cfg.Level = want.level }).boss()
			h.idle()
			req := setKey("k", "once")
			req.Write = wire.Write{ID: wire.WriteID{1}, Age: want.age}
			if want.change != nil {
				req.Write.After = []wire.Position{h.server.position()}
				want.change(&req.Write.After[0])
			}
			var resp *wire.Response
			h.start(&call{Req: req, Origin: Origin{Peer: "agent"}, Done: func(r *wire.Response) { resp = r }})
			h.Drain()
			h.c.until("there is a response", func() bool { return resp != nil })
			require.Equal(t, want.code, resp.Code, resp.Err)
		})
	}
}
