// Package httpapi is the HTTP front door: Consul's API (https://developer.hashicorp.com/consul/api-docs), with its
// paths, parameters, JSON shapes, status codes and error texts.
package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"concord/catalog"
	"concord/wire"
)

// Backend is a running agent. The front door reaches it only for a client, so it cannot forget to ask for permissions.
type Backend interface {
	// As returns the agent as far as a token allows, by its secret; empty: the client has none.
	As(secret string) Agent
}

// Agent is the part of a running agent that the front door needs. Its methods return a *catalog.Denied if the client
// lacks a permission. Each part is declared beside the endpoints that use it.
type Agent interface {
	servers
	clients
	// Token is the catalog.Fingerprint of the client's token, or of the one that the agent has for clients without any.
	Token() string
	// Rights are what this agent knows of the client's token.
	Rights(ctx context.Context) (*catalog.Rights, error)
	// Sees tells apart clients that may see different things.
	Sees(ctx context.Context) (string, error)
	keyrings
	loads
	events
	self
	pools
	localServices
	certificates
	tracers
	nameServer
}

// Attributed is an Agent that tells the servers which client it asks for.
type Attributed interface {
	From(client wire.Origin)
}

// agent is this agent for the client of the request.
func (q *request) agent() Agent { return q.agentWith(q.secret()) }

// agentWith is agent for a token that need not be the client's.
func (q *request) agentWith(secret string) Agent {
	agent := q.s.backend.As(secret)
	if a, ok := agent.(Attributed); ok {
		a.From(q.origin)
	}
	return agent
}

// originOf describes the client of a request.
func (s *Server) originOf(c *conn, r *http.Request) wire.Origin {
	o := wire.Origin{}
	if said := r.Header["User-Agent"]; len(said) > 0 {
		o.UserAgent = said[0]
		o = o.Bounded()
	}
	if o.Agent = s.cfg.NodeName; c != nil {
		o.Address = cmp.Or(c.host, wire.UnixAddress)
	}
	return o
}

// partial sets the header that tells that the client may not see everything.
func (q *request) partial(is bool) {
	if is {
		q.w.Header()["X-Consul-Results-Filtered-By-Acls"] = filtered
	}
}
