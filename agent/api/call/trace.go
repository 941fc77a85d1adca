package call

import (
	"sync"
	"time"

	"concord/agent/wire"
)

// Trace is the path of a call through the cluster.
type Trace struct {
	// Requested tells that the client has asked for it, and may see it.
	Requested bool

	begun time.Time
	mu    sync.Mutex // a restore sends several requests at a time
	spans []wire.Span
}

// StartTrace traces the call from now on, unless it is traced already.
func (c *Call) StartTrace() *Trace {
	if c.trace == nil {
		c.trace = &Trace{begun: time.Now()}
	}
	return c.trace
}

// Trace returns nil if the call is not traced.
func (c *Call) Trace() *Trace { return c.trace }

// Spans returns the path so far.
func (t *Trace) Spans() []wire.Span {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.spans
}

// add adds the path of a request that has just ended, and the time that the agent took before it began.
func (t *Trace) add(node string, begun time.Duration, path []wire.Span) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var last time.Duration
	for _, s := range t.spans {
		last = min(max(last, s.Start+s.Took), begun)
	}
	t.spans = append(t.spans, wire.Span{Node: node, Stage: "agent", Start: last, Took: begun - last})
	t.spans, _ = wire.Nest(t.spans, path, begun, time.Since(t.begun)-begun)
}
