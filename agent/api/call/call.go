package call

import (
	"context"

	"concord/agent/api/admission"
	"concord/agent/wire"
	"concord/catalog"
)

// Caller is who makes a call.
type Caller struct {
	Secret  string // of the token; empty: the client has none
	Origin  wire.Origin
	Address string // of an HTTP client, as "host:port"
	// Conn lets admission control notice a slow client, and disconnect it; nil: the call has no connection of its own.
	Conn admission.Client
	// Audience is all clients that share the call; nil: it is for this one alone.
	Audience *Audience
	// Relayed tells that another agent forwards the request of its client. CertifiedNode is the node that its
	// certificate names, as NAME.DATACENTER, if it has one.
	Relayed       bool
	CertifiedNode string
}

// Attribute tells an agent for which client it asks, if it keeps track of that.
func (by *Caller) Attribute(agent Agent) {
	if a, ok := agent.(Attributed); ok {
		a.From(by.Origin)
	}
}

// Call is one request of a client, which may need several requests to the servers. One goroutine uses it.
type Call struct {
	Caller Caller
	Options
	Meta Meta

	pipeline *Pipeline
	ctx      context.Context
	name     string
	held     admission.Request
	reads    readState
	key      *idempotency // nil: the client has sent no key
	trace    *Trace       // nil: the call is not traced
	observer Observer     // may be nil
}

// Begin initializes a call, which its transport allocates with its own state. Calls with one name, such as a URL's
// path, are expected to have responses of similar sizes.
func (p *Pipeline) Begin(ctx context.Context, c *Call, name string, by Caller) {
	*c = Call{Caller: by, pipeline: p, ctx: ctx, name: name}
}

// End frees all that the call is charged for, and stops the clock that Arrive has started. The transport calls it when
// it has sent the response. The call can still be used afterwards.
func (c *Call) End() { c.held.Release() }

// Reset ends the call, and begins another for the same caller.
func (c *Call) Reset(o Options) {
	c.End()
	c.pipeline.Begin(c.ctx, c, c.name, c.Caller)
	c.Options = o
}

// Context ends when the caller no longer waits.
func (c *Call) Context() context.Context { return c.ctx }

// SetContext replaces the context.
func (c *Call) SetContext(ctx context.Context) { c.ctx = ctx }

func (c *Call) agent() Agent {
	agent := c.pipeline.cfg.Agent(c.Caller.Secret)
	c.Caller.Attribute(agent)
	return agent
}

// Observer sees the writes of a call, for the audit log.
type Observer interface {
	// NoteCommand gets each command before it is validated.
	NoteCommand(catalog.Command)
	// NoteResponse gets each response of the servers. Several goroutines may call it at once.
	NoteResponse(*wire.Request, *wire.Response)
	// NoteResult gets the result of each write; nil: it has none.
	NoteResult(*catalog.Result)
}

// Observe replaces the observer, which may be nil.
func (c *Call) Observe(o Observer) (previous Observer) {
	previous, c.observer = c.observer, o
	return previous
}
