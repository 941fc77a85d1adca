package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// eachForwarded runs a test for each procedure that agents forward, in a cluster of three servers and a client agent.
func eachForwarded(t *testing.T, which func(*wire.Request) bool, test func(*testing.T, *cluster, *wire.Request)) {
	for _, p := range wire.Procedures() {
		if keys, is := p.(*wire.ChangeAllKeys); is {
			keys.Sealed = []byte("operation")
		}
		if copies, is := p.(*wire.Copies); is {
			copies.Action = wire.DeleteCopy
		}
		req := &wire.Request{Procedure: p, Token: "watched", Timeout: time.Minute}
		if procedureOf(req).at != atReceiver && which(req) {
			t.Run(fmt.Sprintf("%T", p), func(t *testing.T) {
				c := newCluster(t, 3, 1)
				c.hosts[3].use(c.boss())
				require.Equal(t, wire.OK, c.hosts[3].put("learn the clock").Code)
				test(t, c, req)
			})
		}
	}
}

// watchedIn returns the request of eachForwarded in a message, or nil.
func watchedIn(e transport.Envelope) *wire.Request {
	if e.Class == transport.RPC && e.Payload[0] == rpcRequest {
		if req, _ := wire.DecodeRequest(e.Payload[1:]); req.Token == "watched" {
			return &req
		}
	}
	return nil
}

func changeOfCA() *wire.Request {
	return &wire.Request{Procedure: &wire.ConfigureAuthority{}, Token: "watched", Timeout: time.Minute}
}

// Each attempt arrives, and then its connection breaks.
func TestProceduresWhoseResponsesAreLost(t *testing.T) {
	t.Parallel()
	eachForwarded(t, func(*wire.Request) bool { return true }, func(t *testing.T, c *cluster, req *wire.Request) {
		agent, ids := c.hosts[3], []wire.WriteID{}
		c.intercept = func(from, to *host, e transport.Envelope) bool {
			if attempt := watchedIn(e); attempt != nil && from == agent {
				ids = append(ids, attempt.Write.ID)
				agent.later(func() { agent.OnPeerEvent(transport.Event{Type: transport.Refused, Class: e.Class, Peer: e.To}) })
			}
			return to == agent && e.Class == transport.RPC
		}
		req.Timeout = time.Second
		resp, effect := agent.ask(req), wire.EffectOf(req.Procedure)
		require.Equal(t, effect != wire.ReadOnly, resp.Code == wire.Unknown, resp.Err)
		require.Equal(t, effect == wire.SentOnce, len(ids) == 1, "%d attempts", len(ids))
		require.Equal(t, effect == wire.Recognized, ids[0] != wire.WriteID{})
		require.Len(t, slices.Compact(ids), 1)
	})
}

func TestProceduresAtAPausedLeader(t *testing.T) {
	t.Parallel()
	sentOnce := func(req *wire.Request) bool { return wire.EffectOf(req.Procedure) == wire.SentOnce }
	eachForwarded(t, sentOnce, func(t *testing.T, c *cluster, req *wire.Request) {
		agent, former, began := c.hosts[3], c.boss(), c.now
		var attempts []uint64
		var codes []wire.Code
		c.intercept = func(_, _ *host, e transport.Envelope) bool {
			if attempt := watchedIn(e); attempt != nil {
				attempts = append(attempts, attempt.ID)
			} else if resp, _ := wire.DecodeResponse(e.Payload[1:]); slices.Contains(attempts, resp.ID) {
				codes = append(codes, resp.Code)
			}
			return false
		}
		former.paused = true
		require.Equal(t, wire.Unknown, agent.ask(req).Code)
		require.Less(t, c.now-began, 2*agent.cfg.HoldTimeout)
		former.resume()
		c.pass(time.Second)
		require.Len(t, attempts, 1)
		require.Equal(t, []wire.Code{wire.Late}, codes)
	})
}

// beginTask has the leader pass a change of the CA to its driver. It returns a command of that task.
func (c *cluster) beginTask(at *host, token uint64) *wire.Request {
	leader, write := c.boss(), setKey("ca", "changed")
	leader.certify = func(t CertifyTask) { write.Task = t.Number }
	at.OnRequest(token, changeOfCA())
	at.Drain()
	c.until("the driver has the task", func() bool { return write.Task != 0 })
	return write
}

func TestASlowProcedureCompletesThroughAFollower(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	agent, leader := c.hosts[3], c.boss()
	agent.use(c.follower())
	write := c.beginTask(agent, 100)
	c.pass(3 * agent.cfg.HoldTimeout)
	leader.OnDone(&CertifyDone{write.Task, leader.ask(write)})
	c.until("there is a response", func() bool { return agent.answers[100] != nil })
	require.Equal(t, wire.OK, agent.answers[100].Code)
}

func TestTheCommandOfAProcedureDoesNotOutliveIt(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(c *cluster, leader *host, task uint64){
		"another server leads": func(c *cluster, leader *host, _ uint64) {
			leader.paused = true
			c.until("there is another leader", func() bool { return c.boss() != nil })
			leader.resume()
		},
		"the client has left": func(_ *cluster, leader *host, _ uint64) { leader.OnCancel(100) },
		"its time is over":    func(c *cluster, leader *host, _ uint64) { c.pass(changeOfCA().Timeout) },
		"it has failed":       func(_ *cluster, leader *host, task uint64) { leader.OnDone(&CertifyDone{task, busy()}) },
	} {
		c := newCluster(t, 3, 0)
		leader := c.boss()
		write := c.beginTask(leader, 100)
		meanwhile(c, leader, write.Task)
		require.NotEqual(t, wire.OK, leader.ask(write).Code, name)
		c.pass(time.Second)
		require.Nil(t, leader.ask(reading(&catalog.KVGetQuery{Key: "ca"})).Answer.Value, name)
	}
}

func TestAProcedureExpiresWhileItWaitsForItsPermission(t *testing.T) {
	t.Parallel()
	leader := loginCluster(t, 1).boss()
	begun := 0
	leader.certify = func(CertifyTask) { begun++ }
	leader.OnRequest(100, &wire.Request{Procedure: &wire.ConfigureAuthority{}})
	leader.OnRequest(101, &wire.Request{Procedure: &wire.ConfigureAuthority{}})
	leader.OnCancel(100)
	leader.c.pass(time.Second)
	require.Equal(t, 1, begun)
}

func TestAProcedureGoesAroundABrokenLink(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	follower := c.follower()
	c.cut(c.boss(), follower)
	c.until("it notices", follower.server.contact.cutOff)
	require.Equal(t, wire.OK, follower.ask(changeOfCA()).Code)
}
