package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"concord/wire"
)

// tracers say who may know the path of requests.
type tracers interface {
	// MayTrace returns an error if the client may not know the path of its requests through the cluster.
	MayTrace(ctx context.Context) error
}

// headerTrace has the stages on the path of a request with the parameter trace. Each has its node, when it began, and
// how long it took, in milliseconds.
const headerTrace = "X-Concord-Trace"

// Tracer sends the paths of some requests to where operators look at them.
type Tracer interface {
	// Begin takes the header of a request, its method and its route. The function that it returns takes the status and
	// the path; nil: nobody wants to know this one.
	Begin(h http.Header, method, route string) (end func(status int, path []wire.Span))
}

// export begins the trace of a request if the tracer wants it. The returned function ends it.
func (q *request) export(e *endpoint, m *method) func() {
	end := q.s.cfg.Tracer.Begin(q.r.Header, m.name, e.before+e.after)
	if end == nil {
		return func() {}
	}
	seen := &statusRecorder{ResponseWriter: q.w, status: http.StatusOK}
	q.w, q.trace = seen, &trace{begun: time.Now()}
	return func() { end(seen.status, q.trace.spans) }
}

// trace is the path of a request.
type trace struct {
	begun time.Time
	mu    sync.Mutex // a restore sends several requests at a time
	spans []wire.Span
	shown bool // to the client
}

// wantsTrace begins the trace that the parameter asks for.
func (q *request) wantsTrace() error {
	wanted, err := q.flag("trace")
	if err != nil || !wanted {
		return err
	}
	if err := q.agent().MayTrace(q.r.Context()); err != nil {
		return err
	}
	if q.trace == nil {
		q.trace = &trace{begun: time.Now()}
	}
	q.trace.shown = true
	return nil
}

// traced sends a request to the servers, and adds its path to the trace.
func (q *request) traced(ctx context.Context, agent servers, req *wire.Request) *wire.Response {
	t := q.trace
	req.Trace = true
	begun := time.Since(t.begun)
	resp := q.admitted(ctx, agent, req)
	t.mu.Lock()
	defer t.mu.Unlock()
	var last time.Duration
	for _, s := range t.spans {
		last = min(max(last, s.Start+s.Took), begun)
	}
	t.spans = append(t.spans, wire.Span{Node: q.s.cfg.NodeName, Stage: "agent", Start: last, Took: begun - last})
	t.spans, _ = wire.Nest(t.spans, resp.Trace, begun, time.Since(t.begun)-begun)
	if t.shown {
		q.w.Header()[headerTrace] = []string{t.String()}
	}
	return resp
}

// String is the value of the header: a list with parameters, as in RFC 8941.
func (t *trace) String() string {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	stages := make([]string, len(t.spans))
	for i, s := range t.spans {
		stages[i] = fmt.Sprintf("%s;node=%+q;start=%.3f;dur=%.3f", s.Stage, s.Node, ms(s.Start), ms(s.Took))
	}
	return strings.Join(stages, ", ")
}
