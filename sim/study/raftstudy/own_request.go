package raftstudy

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"concord/protocol"
)

const linearizability = "linearizability"

// checkResponses gives a run its verdict. Only a read can show that a write is lost. Linearizability is local, so each key has
// a history of its own.
func (c *cluster) checkResponses() {
	c.histories = map[int]*history{}
	c.result.Checked = linearizability
}

// ownRequest is a protocol.Access at a node.
type ownRequest struct {
	*request
	op operation
}

func (o *ownNode) request(r *request) (serve func()) {
	o.h.c.beginCall(r)
	return func() { o.node.Running().OnRequest(r.call) }
}

// beginCall gives a request its call, and adds it to the history.
func (c *cluster) beginCall(r *request) {
	q := &ownRequest{r, operation{request: r.id, client: int32(r.id), host: int32(r.at.index), read: r.read}}
	if r.by != nil {
		q.op.client = int32(r.by.number)
	}
	access := c.access(r)
	if access.Writes {
		q.op.value, access.Value = access.Value, c.padded(access.Value)
	}
	if c.histories[r.key] == nil {
		c.histories[r.key] = newHistory()
	}
	c.histories[r.key].begin(&q.op)
	r.call = &protocol.Call{Request: access.String(), Responder: q}
}

// access returns a request without the padding of its value, which is the request's number.
func (s *setup) access(r *request) protocol.Access {
	a := protocol.Access{Writes: !r.read}
	if s.keyed() {
		a.Key = "k" + strconv.Itoa(r.key)
	}
	if a.Writes {
		a.Value = strconv.FormatUint(r.id, 10)
	}
	return a
}

// padded fills a value up to write-bytes.
func (s *setup) padded(value string) string {
	return value + strings.Repeat(".", max(0, s.Load.WriteBytes-len(value)))
}

// valueIn returns what a read has returned, without the padding. A response of another form equals no written value.
func (s *setup) valueIn(response string) string {
	value := strings.TrimRight(response, ".")
	if _, err := strconv.ParseUint(value, 10, 64); err == nil && response == s.padded(value) {
		return strings.Clone(value) // so that the history does not keep the padding
	} else if response == "" {
		return initialValue
	}
	return fmt.Sprintf("%.40q (%d bytes)", response, len(response))
}

// Finish implements protocol.Responder.
func (q *ownRequest) Finish(response any, refusal error) {
	if p, ok := response.([]byte); ok {
		response = string(p)
	}
	h, text, valueBytes := q.at, fmt.Sprint(response), 0
	if q.response = text; q.read && refusal == nil {
		q.response, valueBytes = h.c.valueIn(text), len(text)
	}
	h.reply(q.request, refusal == nil, valueBytes, func() {
		if h.c.result.Violation == nil {
			q.check(refusal != nil)
		}
	})
}

func (q *ownRequest) check(refused bool) {
	c, holds := q.at.c, true
	history := c.histories[q.key]
	switch {
	case refused:
		holds = q.read || history.refuse(q.op)
	case q.read:
		q.op.value = q.response
		holds = history.end(q.op)
	case q.response == "ok":
		holds = history.end(q.op)
	default:
		c.violate(linearizability, fmt.Sprintf(`The response to the write [%s] is %.40q, and not "ok".`, q.op.source(), q.response),
			evidence{[]string{q.at.name}, []uint64{q.id}})
	}
	if holds {
		return
	}
	text, culprits := history.explain(cmp.Or(c.access(q.request).Key, "register"))
	var shown evidence
	for _, op := range culprits {
		shown.requests = append(shown.requests, op.request)
		if server := nameOf(int(op.host)); !slices.Contains(shown.servers, server) {
			shown.servers = append(shown.servers, server)
		}
	}
	c.violate(linearizability, text, shown)
}
