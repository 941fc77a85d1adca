package call

import (
	"context"
	"time"

	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/catalog"
)

// A request passes these stages in order. Each is one function of this file, and calls the next.
//
//	1 Write          validates and encodes a command
//	2 SendOnce       gives a write the ID of its idempotency key
//	3 Send           charges a large result to the budget of responses
//	4 Do             counts the clients that the servers do not see
//	5 throughCache   serves a read from the agent's cache
//	6 traced         records the path of the request
//	7 admitted       takes a slot for a write, and hands the request to the node
//
// A read enters at stage 3, after SendRead has applied its bound on staleness.
//
// A write can wait in three places:
//
//   - ReadBody, before stage 1: a body over 16 KiB waits for its write's slot, and then for memory.
//   - Stage 7: any other write waits for a slot, while 4 MiB of writes of its kind are under way.
//   - Agent.Do, after stage 7: the node waits for a leader, and for the commit.
//
// All three share one deadline: limits.rpc_client_timeout (60 s by default) from Arrive, without the time of the
// upload. While there is no leader, or all writes ahead of it fail, it waits only for performance.rpc_hold_timeout
// (7 s). A write that times out in the first two places gets 429, and was not applied. Before all that, a new
// HTTP connection may wait 2 s at the limit of its address. A slow upload may be cut off if others need its memory.
//
// A read can wait in AdmitRead for a processor (up to an hour), at stage 3 for memory (15 s), and in Agent.Do or the
// cache for the servers, as a write does. A blocking query also waits there for a change (Options.Wait).

// Write applies a command, and returns its result.
func (c *Call) Write(cmd catalog.Command) (*catalog.Result, error) {
	if t := writeTimer(cmd); t != nil {
		defer t.Since(telemetry.Now())
	}
	if c.observer != nil {
		c.observer.NoteCommand(cmd)
	}
	if err := catalog.Prepare(cmd); err != nil {
		return nil, NewError(statusInternalServerError, err.Error()) // as in Consul, although the client is at fault
	}
	return ResultOf(c.SendOnce(&wire.Request{Command: wire.AppendCommand(nil, cmd), Asked: cmd}))
}

// SendOnce sends a write, which the leader applies once for each idempotency key. An empty request only asks for the
// first result.
func (c *Call) SendOnce(req *wire.Request) *wire.Response {
	if c.key != nil {
		var valid bool
		if req.Write, valid = c.keyedWrite(); !valid {
			return invalidKey
		}
	}
	resp := c.Send(req)
	if c.key != nil {
		c.noteKeyStatus(resp)
	}
	if c.observer != nil {
		c.observer.NoteResult(resp.Result)
	}
	return resp
}

// Send sends any request, and charges a large result to the call until End.
func (c *Call) Send(req *wire.Request) *wire.Response { return c.sendUntil(c.ctx, req) }

// sendUntil is Send with a context that may end before the call's.
func (c *Call) sendUntil(ctx context.Context, req *wire.Request) *wire.Response {
	return c.pipeline.cfg.Limits.Fetch(ctx, &c.held, c.account(), c.name, req,
		func(req *wire.Request) *wire.Response { return c.Do(ctx, req) })
}

// Do sends a request whose result is not kept, such as a page of a snapshot. It implements Servers.
func (c *Call) Do(ctx context.Context, req *wire.Request) *wire.Response {
	req.Datacenter, req.Agent = c.RemoteDC, c.Caller.CertifiedNode
	agent := c.agent()
	counts := c.pipeline.cfg.Tally != nil && (c.Caller.Audience != nil || c.UsesCache())
	if counts {
		c.beginCount(agent, req)
	}
	resp, hit := c.throughCache(ctx, agent, req)
	if counts {
		c.count(req, resp, hit)
	}
	return resp
}

// throughCache also tells whether the cache had the response. After a miss, the cache asks the servers itself.
func (c *Call) throughCache(ctx context.Context, agent Agent, req *wire.Request) (_ *wire.Response, hit bool) {
	if c.UsesCache() {
		return c.readCache(ctx, agent, req)
	}
	return c.traced(ctx, agent, req), false
}

func (c *Call) traced(ctx context.Context, agent Agent, req *wire.Request) *wire.Response {
	if c.trace == nil {
		return c.admitted(ctx, agent, req)
	}
	req.Trace = true
	begun := time.Since(c.trace.begun)
	resp := c.admitted(ctx, agent, req)
	c.trace.add(c.pipeline.cfg.NodeName, begun, resp.Trace)
	return resp
}

func (c *Call) admitted(ctx context.Context, agent Agent, req *wire.Request) *wire.Response {
	resp := c.pipeline.cfg.Limits.Send(ctx, &c.held, c.account(), agent, req)
	if c.observer != nil {
		c.observer.NoteResponse(req, resp)
	}
	return resp
}
