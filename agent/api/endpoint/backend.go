package endpoint

import (
	"context"

	"concord/agent/api/call"
	"concord/catalog"
)

// Backend is a running agent. Handlers reach it only for a client, so they cannot forget to ask for permissions.
type Backend interface {
	// As returns the agent as far as a token allows, by its secret; empty: the client has none.
	As(secret string) Agent
}

// Agent is the part of a running agent that the handlers need. Its methods return a *catalog.Denied if the client
// lacks a permission. Each part is declared beside the endpoints that use it.
type Agent interface {
	call.Agent
	clients
	// Rights are what this agent knows of the client's token.
	Rights(ctx context.Context) (*catalog.Rights, error)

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

// Agent returns the agent as far as a caller's token allows.
func (a *API) Agent(by *call.Caller) Agent {
	agent := a.backend.As(by.Secret)
	by.Attribute(agent)
	return agent
}

func (q *request) agent() Agent { return q.api.Agent(&q.call.Caller) }

// clients tells who asks.
type clients interface {
	// Accessor is that of the client's token; empty: there is no such token, or permissions do not matter here.
	Accessor(ctx context.Context) string
}
