package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"concord/agent/wire"
)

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
func (x *exchange) export() func() {
	e := x.in.Route.Resource
	end := x.s.cfg.Tracer.Begin(x.r.Header, x.method(), e.Prefix+e.Suffix)
	if end == nil {
		return func() {}
	}
	seen := &statusRecorder{ResponseWriter: x.w, status: http.StatusOK}
	trace := x.call.StartTrace()
	x.w = seen
	return func() { end(seen.status, trace.Spans()) }
}

// formatTrace returns the value of the header: a list with parameters, as in RFC 8941.
func formatTrace(spans []wire.Span) string {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	stages := make([]string, len(spans))
	for i, s := range spans {
		stages[i] = fmt.Sprintf("%s;node=%+q;start=%.3f;dur=%.3f", s.Stage, s.Node, ms(s.Start), ms(s.Took))
	}
	return strings.Join(stages, ", ")
}
