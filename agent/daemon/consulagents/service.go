package consulagents

import (
	"context"

	"concord/agent/daemon/consulagents/pool"
	"concord/agent/daemon/consulagents/redirect"
	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/daemon/consulagents/subscribe"
)

// service is all that exists only while the switch is on.
type service struct {
	ctx   context.Context // ends when the switch is turned off
	close context.CancelFunc
	pool  *pool.Pool
	calls *rpc.Server

	redirects *redirect.Table
}

func openService(a Agent) (*service, error) {
	calls := rpc.Config{Relay: a.Relay(), Certs: a.Certs(), Log: a.Logger(), Guests: a.Enrolls(), Signer: a,
		HandshakeTimeout: a.HandshakeTimeout(), Budgets: a.Budgets(), Redirects: redirect.New()}
	streams := subscribe.New(a, calls.Relay, calls.Budgets, calls.Redirects, a.Logger())
	calls.GRPC = streams.Serve
	s := &service{redirects: calls.Redirects}
	calls.Pool = func() rpc.Pool { return s.pool } // calls come after it has opened
	s.calls = rpc.New(calls)
	s.ctx, s.close = context.WithCancel(a.Context())
	context.AfterFunc(s.ctx, streams.Close)
	return s, nil
}
