package httpapi

import (
	"context"
	"io"
	"net/http"
	"strings"

	"concord/api/admission"
	"concord/wire"
)

// This file connects a request with the agent's limits (api/admission).

var errNoRoom = &status{http.StatusTooManyRequests, admission.NoMemory}

func (q *request) caller() admission.Caller {
	return admission.Caller{Agent: q.origin.Agent, Address: q.origin.Address, Token: q.secret(), Datacenter: q.dc,
		Client: q.conn.client()}
}

func refusalError(refusal *wire.Response) error {
	if refusal == nil {
		return nil
	}
	return responseError(refusal)
}

// admitRead waits until a read that does not block may begin.
func (q *request) admitRead(e *endpoint) error {
	if q.conn == nil {
		return nil
	}
	kind := admission.ReadKind{Route: e.before, Suffix: e.after, Consistency: q.level, Cached: q.has("cached"),
		List: q.has("recurse") || q.has("keys")}
	return refusalError(q.s.limits.AdmitRead(q.r.Context(), &q.held, q.caller(), kind, int(q.conn.of.actives.Load())))
}

// admitBody calls read for the rest of a large body, once that is admitted. The body of a call by one of Consul's agents
// is in memory already, and is charged to its connection.
func (q *request) admitBody(size int64, read func(io.Reader) (size int)) error {
	if q.r.ProtoMajor != 1 {
		read(q.r.Body)
		return nil
	}
	return refusalError(q.s.limits.ReadBody(q.r.Context(), &q.held, q.caller(), q.destination(), int(size), q.r.Body, read))
}

// destination is who will probably have to respond. Once the body is read, its command decides.
func (q *request) destination() admission.Destination {
	switch group, _, _ := strings.Cut(strings.TrimPrefix(q.r.URL.Path, "/v1/"), "/"); {
	case group == "agent" || q.r.Method == http.MethodGet:
		return admission.ToAgent
	case q.dc != "" || group == "config" || group == "acl" || group == "connect":
		return admission.ToRemote
	}
	return admission.ToServers
}

// admitted sends a request to the servers in its turn.
func (q *request) admitted(ctx context.Context, agent servers, req *wire.Request) *wire.Response {
	return q.s.limits.Send(ctx, &q.held, q.caller(), agent, req)
}

// do asks the servers, and charges a large result to the request.
func (q *request) do(req *wire.Request) *wire.Response { return q.doUntil(q.r.Context(), req) }

// doUntil is do with a context that may end before the request's.
func (q *request) doUntil(ctx context.Context, req *wire.Request) *wire.Response {
	return q.s.limits.Fetch(ctx, &q.held, q.caller(), q.r.URL.Path, req, func() *wire.Response { return q.Do(ctx, req) })
}

// hold charges a part of the response to the request; false: there is no memory for it.
func (q *request) hold(value any, size int) bool {
	return q.s.limits.Hold(&q.held, q.caller(), value, size)
}

// release frees all that the request holds.
func (q *request) release() { q.held.Release() }
