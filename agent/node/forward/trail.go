package forward

import (
	"time"

	"concord/agent/wire"
)

// Trail is the trace of a request through this agent, if its client has asked for one. The methods of a nil Trail do
// nothing.
type Trail struct {
	node        string
	begun, last time.Duration // when the request came, and when the last stage ended
	spans       []wire.Span
}

// End notes that a stage ends, and the next one begins.
func (t *Trail) End(stage string, now time.Duration) {
	if t != nil {
		t.span(stage, now)
		t.last = now
	}
}

// Beside notes the end of a stage that runs in parallel with the present one. Only the first such note counts.
func (t *Trail) Beside(stage string, now time.Duration) {
	if t != nil && (len(t.spans) == 0 || t.spans[len(t.spans)-1].Stage != stage) {
		t.span(stage, now)
	}
}

func (t *Trail) span(stage string, now time.Duration) {
	t.spans = append(t.spans, wire.Span{Node: t.node, Stage: stage, Start: t.last - t.begun, Took: now - t.last})
}

// nest notes the path through another node, which began with the present stage and ends now.
func (t *Trail) nest(inner []wire.Span, now time.Duration) {
	if t == nil {
		return
	}
	begun, took := t.last-t.begun, now-t.last
	at := len(t.spans)
	t.spans = append(t.spans, wire.Span{Node: t.node, Stage: "forward", Start: begun, Took: took})
	if len(inner) > 0 {
		var way time.Duration
		t.spans, way = wire.Nest(t.spans, inner, begun, took)
		t.spans[at].Took = way
		t.spans = append(t.spans, wire.Span{Node: t.node, Stage: "answer", Start: now - t.begun - way, Took: way})
	}
	t.last = now
}

// On adds the path to a response, which others may share.
func (t *Trail) On(resp *wire.Response) *wire.Response {
	if t == nil {
		return resp
	}
	r := *resp
	r.Trace = t.spans
	return &r
}
