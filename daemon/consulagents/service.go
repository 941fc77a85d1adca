package consulagents

import (
	"context"

	"concord/daemon/consulagents/pool"
	"concord/daemon/consulagents/rpc"
	"concord/daemon/consulagents/storm"
	"concord/daemon/consulagents/subscribe"
)

// service is all that exists only while the switch is on.
type service struct {
	ctx   context.Context // ends when the switch is turned off
	close context.CancelFunc
	pool  *pool.Pool
	calls *rpc.Server
}

func openService(a Agent) (*service, error) {
	calls := rpc.Config{Relay: a.NewRelay(), Certs: a.Certs(), Log: a.Logger(), Guests: a.Enrolls(), Signer: a,
		HandshakeTimeout: a.HandshakeTimeout(), Order: storm.New(storm.Reads, storm.Writes)}
	streams := subscribe.New(a, calls.Relay, calls.Order, a.Logger())
	calls.GRPC = streams.Serve
	s := &service{calls: rpc.New(calls)}
	s.ctx, s.close = context.WithCancel(a.Context())
	context.AfterFunc(s.ctx, streams.Close)
	return s, nil
}
