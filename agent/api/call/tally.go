package call

import (
	"sync/atomic"

	"concord/agent/wire"
)

// Tally counts the clients of a server. Requests pass it on their way, so a call adds only those that share a request,
// or that the cache serves.
type Tally interface {
	// Count counts a request and its response once for each client.
	Count(req *wire.Request, resp *wire.Response, clients ...*wire.Origin)
}

// Audience is the clients that share a call, such as equal blocking queries or the streams that follow one read.
type Audience struct {
	Clients func() []*wire.Origin
	Last    atomic.Pointer[wire.Request] // that was sent for them; nil: there was none
}

// beginCount prepares a request that may be for several clients, or may not reach the servers.
func (c *Call) beginCount(agent Agent, req *wire.Request) {
	req.Token = agent.Token()
	if a := c.Caller.Audience; a != nil {
		req.Counted = true
		a.Last.Store(&wire.Request{Token: req.Token, Read: req.Read, Procedure: req.Procedure})
	}
}

// count counts such a request, unless the server has done that.
func (c *Call) count(req *wire.Request, resp *wire.Response, cacheHit bool) {
	if a := c.Caller.Audience; a != nil && resp.Code != wire.Busy { // a limit refuses only the client that asked
		c.pipeline.cfg.Tally.Count(req, resp, a.Clients()...)
	} else if cacheHit || req.Counted {
		c.pipeline.cfg.Tally.Count(req, resp, &c.Caller.Origin)
	}
}
