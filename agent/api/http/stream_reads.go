package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
)

// formatParameters are parameters that say how one response is given.
var formatParameters = strings.Fields("wait hash raw pretty token since at")

// followed is a read that a stream can follow.
type followed struct {
	query
	datacenter string // that responds with an index; empty: the response has none
}

// namedRead is a read as a client names it.
type namedRead struct {
	followed
	name string
	upTo uint64 // the client has its response up to this index
}

// subscribe begins a stream of reads.
func (x *exchange) subscribe(reads endpoint.Subscription) error {
	all, names := make([]namedRead, len(reads)), map[string]bool{}
	for i, r := range reads {
		var err error
		if all[i], err = x.s.resolve(r.Path); err != nil {
			return endpoint.BadRequest("Cannot follow %q: %v", endpoint.RedactRead(r.Path), err)
		}
		name := cmp.Or(r.Name, r.Path)
		if all[i].name = name; names[name] {
			return endpoint.BadRequest("Two reads have the name %q", endpoint.RedactRead(name))
		}
		names[name] = true
	}
	return x.beginStream(all)
}

// resolve reads the path of a read.
func (s *Server) resolve(text string) (r namedRead, err error) {
	u, err := url.ParseRequestURI(text)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return r, endpoint.BadRequest("it must be a path such as /v1/kv/a")
	}
	params, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return r, err
	}
	for _, name := range formatParameters {
		if params.Has(name) {
			return r, endpoint.BadRequest("the parameter %s is not allowed in a stream", name)
		}
	}
	if index := params.Get("index"); index != "" {
		if r.upTo, err = strconv.ParseUint(index, 10, 64); err != nil {
			return r, endpoint.BadRequest("Invalid index")
		}
	}
	delete(params, "index")
	u.RawQuery = params.Encode() // in one order, so that equal reads are one
	r.url, r.in.Params = u, params
	return r, s.locate(&r.followed)
}

// locate finds the route of a read, and parses its parameters.
func (s *Server) locate(r *followed) error {
	e, arg := endpoint.Find(r.url.Path)
	var route *endpoint.Route
	if e != nil && asWritten(r.url, e) {
		route = e.Route(http.MethodGet)
	}
	switch {
	case shortestPath(r.url) != "":
		return endpoint.BadRequest("the path is not in canonical form")
	case e != nil && e.Route(http.MethodGet) == nil:
		return endpoint.BadRequest("it is not a read endpoint")
	case !route.Is(endpoint.Blocking):
		return endpoint.BadRequest("the endpoint does not support blocking queries")
	case s.api.Blocks(r.url.Path):
		return endpoint.ErrBlocked
	}
	r.in.Route, r.in.Arg, r.in.Node = route, arg, s.cfg.NodeName
	var c call.Call
	s.begin(s.ctx, &c, &r.query, nil)
	if err := s.api.Parse(&c, &r.in); err != nil {
		return err
	}
	if r.options = c.Options; !route.Is(endpoint.Hashed) {
		r.datacenter = c.Datacenter()
	}
	return route.CheckKnown(r.in.Params) // otherwise equal reads would look different
}
