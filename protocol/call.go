package protocol

import (
	"context"
	"sync"
	"time"
)

// Caller passes requests to a node, and waits for their responses.
type Caller interface {
	// Call returns the response, the node's error, or the context's error. A request whose context is done may still
	// take effect.
	Call(ctx context.Context, request any) (any, error)
}

// Responder is the host's side of a Call.
type Responder interface {
	Finish(response any, err error)
}

// Call is a request that waits for its response.
type Call struct {
	// Request is what the client passed. The lab and the console pass a string.
	Request any
	// Responder is set by the host.
	Responder Responder
	// Deadline is when the client will give up, by the node's clock. It is 0 if the host knows of no deadline.
	Deadline time.Duration

	mu    sync.Mutex
	ended bool
}

// Respond ends the call with a response. It does nothing if the call has ended.
func (c *Call) Respond(response any) { c.finish(response, nil) }

// Refuse ends the call with an error. It promises that the request had no effect, and will have none. A node that
// cannot promise this must leave the call without a response.
func (c *Call) Refuse(err error) { c.finish(nil, err) }

func (c *Call) finish(response any, err error) {
	if c.Abandon() {
		c.Responder.Finish(response, err)
	}
}

// Waiting reports whether the client still waits. If so, Waiting calls f, unless f is nil, and the client cannot give
// up until f returns. So f may use the client's memory. f must not call Respond or Refuse.
func (c *Call) Waiting(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended && f != nil {
		f()
	}
	return !c.ended
}

// Abandon ends the call without a response, and reports whether the call was still open. The host calls Abandon when
// the client gives up.
func (c *Call) Abandon() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	open := !c.ended
	c.ended = true
	return open
}
