package raftstudy

import (
	"fmt"
	"strconv"
	"strings"

	"concord/protocol"
)

const linearizability = "linearizability"

// checkResponses gives a run its verdict. Only a read can show that a write is lost.
func (c *cluster) checkResponses() {
	c.history = newHistory()
	c.result.Checked = linearizability
}

// ownRequest is a request of lab.Register at a node.
type ownRequest struct {
	*request
	start int    // in the history
	value string // of a write
}

func (o *ownNode) request(r *request) (serve func()) {
	o.h.c.beginCall(r)
	return func() { o.node.Running().OnRequest(r.call) }
}

// beginCall gives a request its call, and adds it to the history.
func (c *cluster) beginCall(r *request) {
	q := &ownRequest{request: r, start: c.history.tick()}
	r.call = &protocol.Call{Request: "read", Responder: q}
	if !r.read {
		q.value = strconv.FormatUint(r.id, 10)
		c.history.offer(q.value)
		r.call.Request = "write " + c.padded(q.value)
	}
}

// padded fills a value up to write-bytes.
func (s *setup) padded(value string) string {
	return value + strings.Repeat(".", max(0, s.Load.WriteBytes-len(value)))
}

// Finish implements protocol.Responder.
func (q *ownRequest) Finish(response any, refusal error) {
	if p, ok := response.([]byte); ok {
		response = string(p)
	}
	h, text, valueBytes := q.at, fmt.Sprint(response), 0
	if q.read && refusal == nil {
		valueBytes = len(text)
	}
	h.reply(q.request, refusal == nil, valueBytes, func() {
		if h.c.result.Violation != nil {
			return
		}
		if err := q.check(text, refusal != nil); err != nil {
			h.c.violate(linearizability, fmt.Sprintf("At %s, %v.", h.name, err), h.name)
		}
	})
}

func (q *ownRequest) check(response string, refused bool) error {
	c := q.at.c
	switch value := strings.TrimRight(response, "."); {
	case refused && q.read:
		return nil
	case refused:
		return c.history.refuse(q.value)
	case !q.read && response != "ok":
		return fmt.Errorf(`the response to a write is %.40q, and lab.Register has "ok"`, response)
	case !q.read:
		return c.history.end(q.start, q.value)
	case response != "" && (value == "" || response != c.padded(value)):
		return errUnwritten(response)
	default:
		return c.history.end(q.start, value)
	}
}
