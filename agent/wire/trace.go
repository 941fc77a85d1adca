package wire

import (
	"time"

	"concord/internal/msgpack"
)

// Span is a stage on the path of a request.
type Span struct {
	Node, Stage string
	Start       time.Duration // since the request came to the node that has the list
	Took        time.Duration
}

// maxSpans bounds the stages of a request. The longest path has a dozen; each further attempt adds a few.
const maxSpans = 64

// Nest adds to a list what another part of the path reports, which began at a time and took until the answer was back.
// Clocks differ, so the way there counts as long as the way back.
func Nest(list, inner []Span, begun, took time.Duration) (_ []Span, way time.Duration) {
	var end time.Duration
	for _, s := range inner {
		end = max(end, s.Start+s.Took)
	}
	way = max(0, took-end) / 2
	for _, s := range inner[:min(len(inner), max(0, maxSpans-len(list)))] {
		s.Start += begun + way
		list = append(list, s)
	}
	return list, way
}

func appendSpan(p []byte, s Span) []byte {
	p = msgpack.AppendString(msgpack.AppendString(msgpack.AppendArray(p, 4), s.Node), s.Stage)
	return msgpack.AppendInt(msgpack.AppendInt(p, int64(s.Start)), int64(s.Took))
}

// leastSpan is the least size of an encoded span.
const leastSpan = 5

func readSpan(r *reader) Span {
	more := r.Fields(4)
	s := Span{Node: r.Str(), Stage: r.Str(), Start: time.Duration(r.Int()), Took: time.Duration(r.Int())}
	r.Skip(more)
	return s
}
