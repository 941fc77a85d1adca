package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"concord/agent/api/admission"
	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/internal/telemetry"
)

// exchange is an HTTP request for a route, with its response.
type exchange struct {
	s    *Server
	w    http.ResponseWriter
	r    *http.Request
	conn *conn // nil for the agent's own watches, and in tests that have none
	in   endpoint.Input
	call call.Call

	badQuery error     // why in.Params is incomplete
	index    [1]string // backs the header X-Consul-Index, which saves an allocation
}

// newExchange begins the call of a request. The route is nil if there is none for its method.
func (s *Server) newExchange(c *conn, w http.ResponseWriter, r *http.Request, route *endpoint.Route,
	arg string) *exchange {
	x := &exchange{s: s, w: w, r: r, conn: c}
	source, _, _ := strings.Cut(firstValue(r.Header, "X-Forwarded-For"), ",")
	x.in = endpoint.Input{Route: route, Arg: arg, Body: requestBody{x}, Accept: firstValue(r.Header, "Accept"),
		Source: strings.TrimSpace(source), Node: s.cfg.NodeName, Strict: s.strictFor(r), Head: r.Method == http.MethodHead}
	if r.URL.RawQuery != "" {
		x.in.Params, x.badQuery = url.ParseQuery(r.URL.RawQuery)
	}
	s.api.Pipeline().Begin(r.Context(), &x.call, r.URL.Path, call.Caller{Secret: secretOf(x.in.Params, r.Header),
		Origin: s.originOf(c, r), Address: r.RemoteAddr, Conn: c.client()})
	return x
}

// end frees what the exchange holds.
func (x *exchange) end() {
	x.conn.stopEncoding()
	x.call.End()
}

// method is that of the route, which is GET for a request with HEAD.
func (x *exchange) method() string {
	if x.in.Route == nil {
		return x.r.Method
	}
	return x.in.Route.Method
}

// serve checks what the configuration allows, and serves the request between its two audit records.
func (s *Server) serve(c *conn, w http.ResponseWriter, r *http.Request, e *endpoint.Resource, arg string) {
	w.Header()["X-Consul-Default-Acl-Policy"] = s.policy // Consul's web UI shows nothing without it
	if s.cfg.ACLs {
		w.Header()["X-Concord-Acls"] = yes // the default policy is also "allow" without ACLs
	}
	route := e.Route(r.Method)
	if r.Method == http.MethodHead && !e.Route(http.MethodGet).Is(endpoint.Streams) {
		route = e.Route(http.MethodGet) // net/http leaves out the body
	}
	x := s.newExchange(c, w, r, route, arg)
	defer x.end()
	switch {
	case s.api.Blocks(r.URL.Path):
		x.refuse(endpoint.ErrBlocked)
		return
	case route == nil:
		x.listMethods(e)
		return
	case !s.mayWrite(r, route):
		x.refuse(call.NewError(http.StatusForbidden, "Access is restricted"))
		return
	}
	defer c.timed(route.Duration, telemetry.Now())
	if s.cfg.Tracer != nil {
		defer x.export()()
	}
	if route.Method != http.MethodGet {
		x.call.Arrive()
	}
	if err := x.chooseKey(); err != nil {
		x.refuse(err)
		return
	}
	x.audited(x.run)
}

// refuse responds with an error that the audit log must have.
func (x *exchange) refuse(err error) { x.audited(func() error { return err }) }

// listMethods responds to OPTIONS, or to a method that a resource lacks.
func (x *exchange) listMethods(e *endpoint.Resource) {
	h := x.w.Header()
	if h.Set("Allow", e.Allow); x.r.Method == http.MethodOptions {
		h["Content-Type"] = typeJSON
		return
	}
	if e.Route(http.MethodGet).Is(endpoint.HidesOptions) {
		h.Set("Allow", strings.TrimPrefix(e.Allow, "OPTIONS,"))
	}
	x.sendError(call.NewError(http.StatusMethodNotAllowed, "method "+x.r.Method+" not allowed"))
}

// run parses and admits the request, and then responds or parks it. After an error it has sent nothing.
func (x *exchange) run() error {
	x.noteKey()
	if err := x.parse(&x.call); err != nil {
		x.setMetaHeaders(&x.call.Meta)
		return err
	}
	if x.method() != http.MethodGet {
		return x.respond()
	}
	if r := x.r; r.Body != http.NoBody {
		if _, err := x.in.Body.ReadAll(endpoint.MaxBody, ""); err != nil { // it means nothing, but its deadline runs
			return err
		}
		r.Body, r.ContentLength = http.NoBody, 0
		x.call.End() // a blocking query would be charged for it while it waits
	}
	if !x.call.Blocks() { // a blocking query takes less memory once it is parked than in a queue
		if err := x.admitRead(&x.call); err != nil {
			return err
		}
	} else if !x.in.Route.Is(endpoint.Streams) { // a stream waits beyond its handler
		return x.block()
	}
	return x.respond()
}

// parse sets the options of a call from the request's headers and parameters.
func (x *exchange) parse(c *call.Call) error {
	err := x.in.Route.CheckHeaders(x.r.Header)
	if err == nil && x.r.Header["Cache-Control"] != nil && x.method() == http.MethodGet {
		c.Freshness, err = parseFreshness(x.r.Header)
	}
	if err != nil {
		return err
	}
	if x.badQuery != nil {
		return endpoint.BadRequest("Invalid query: %v", x.badQuery)
	}
	c.Paged = true
	return x.s.api.Parse(c, &x.in)
}

// admitRead waits until a read that does not block may begin.
func (x *exchange) admitRead(c *call.Call) error {
	if x.conn == nil {
		return nil
	}
	e := x.in.Route.Resource
	return c.AdmitRead(admission.ReadKind{Route: e.Prefix, Suffix: e.Suffix, Consistency: c.Consistency,
		Cached: c.Cached,
		List:   x.in.Params.Has("recurse") || x.in.Params.Has("keys")}, int(x.conn.of.actives.Load()))
}
