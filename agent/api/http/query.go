package httpapi

import (
	"context"
	"net/url"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
)

// query is a parsed read that is invoked after its request, by a cohort or a feed. It refers to no connection.
type query struct {
	url     *url.URL
	in      endpoint.Input
	caller  call.Caller
	options call.Options
}

// query returns the read of a parsed request.
func (x *exchange) query() query {
	read := query{x.r.URL, x.in, x.call.Caller, x.call.Options}
	read.in.Body, read.caller.Conn = nil, nil
	return read
}

// begin begins a call for the read, on behalf of an audience.
func (s *Server) begin(ctx context.Context, c *call.Call, read *query, of *call.Audience) {
	s.api.Pipeline().Begin(ctx, c, read.url.Path, read.caller)
	c.Options, c.Caller.Audience = read.options, of
}
