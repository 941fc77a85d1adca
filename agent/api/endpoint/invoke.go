package endpoint

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"concord/agent/api/call"
	"concord/agent/wire"
)

// Input is what a client asks of a route. Invoke does not change it, so one without a body can be used many times.
type Input struct {
	Route  *Route
	Arg    string // the variable part of the route's path
	Params url.Values
	Body   Body // may be nil if the route takes none

	Accept string // the media types that the client prefers
	Source string // the IP address of the client, if a proxy or another agent has forwarded its request
	Node   string // of the agent that the client asked
	Strict bool   // the client does not see the fields that Consul lacks
	Head   bool   // the client gets no body
	Trail  *Trail // collects the audit record of a write; may be nil
}

// Body is the body of a request. The transport reads it on demand, so a handler can refuse the request first.
type Body interface {
	// Empty tells whether the client has announced that it sends none.
	Empty() bool
	// ReadAll returns a body of at most limit bytes. setting is the configuration key of the limit, if it has one.
	ReadAll(limit int64, setting string) ([]byte, error)
	// Open returns a body of any size, unless authorize fails. The client's deadline is paused while that runs.
	Open(authorize func() error) (io.Reader, error)
}

// Invoke validates an input, and runs the handler of its route. It is the only caller of handlers. The metadata and
// the headers of the result also apply after an error. The caller ends the call when it has sent the response.
func (a *API) Invoke(c *call.Call, in *Input) (Result, error) {
	q := &request{Input: in, api: a, call: c, result: Result{Meta: &c.Meta}}
	if in.Trail != nil {
		c.Observe(in.Trail)
	}
	var body any
	var err error
	// Consul's agents expect an empty result for an unknown name. Their registrations are checked when they are
	// decoded.
	if refusal := q.checkUTF8(); refusal != nil && !c.Caller.Relayed {
		body, err = q.runIfStored(in.Route, refusal)
	} else {
		body, err = q.run(in.Route)
	}
	if err == nil {
		in.Trail.noteOutput(body)
		q.result.Body = body
	}
	return q.result, err
}

// run runs a handler. When the agent shuts down, a blocking query of its own clients returns the present state, as if
// it had timed out. Other agents retry at another server.
func (q *request) run(r *Route) (any, error) {
	if !q.call.Blocks() || q.call.Caller.Relayed {
		return q.runRecovering(r)
	}
	whole := q.ctx()
	ctx, cancel := context.WithCancel(whole)
	defer cancel()
	defer context.AfterFunc(q.api.ctx, cancel)()
	q.call.SetContext(ctx)
	body, err := q.runRecovering(r)
	if q.call.SetContext(whole); err == nil || q.api.ctx.Err() == nil || whole.Err() != nil {
		return body, err
	}
	q.call.StopBlocking()
	return q.runRecovering(r)
}

// ErrPanic is the error of a request whose handler has panicked.
var ErrPanic = call.NewError(http.StatusInternalServerError, wire.Panicked().Err)

// runRecovering turns a panic into an error. A handler sends nothing itself, so the response cannot have begun.
func (q *request) runRecovering(r *Route) (body any, err error) {
	defer func() {
		if why := recover(); why != nil {
			q.api.LogPanic(r.Method, &url.URL{Path: r.Resource.Prefix + q.Arg + r.Resource.Suffix,
				RawQuery: q.Params.Encode()}, why)
			body, err = nil, ErrPanic
		}
	}()
	return r.handle(q)
}

// LogPanic logs what recover has returned during a request, with the stack.
func (a *API) LogPanic(method string, u *url.URL, why any) {
	a.limited.Panicked("http: panic in a handler: please report this bug", why, "method", method, "url", RedactURL(u))
}
