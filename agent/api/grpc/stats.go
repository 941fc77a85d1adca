package grpcapi

import (
	"context"

	"google.golang.org/grpc/stats"

	"concord/agent/internal/telemetry"
)

var (
	requests    = telemetry.NewCounter("grpc.server.request.count", "Requests to the gRPC API, streams included.")
	connections = telemetry.NewCounter("grpc.server.connection.count", "Connections to the gRPC API since the start.")
)

// counter counts what the gRPC API does (stats.Handler).
type counter struct{}

func (counter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

func (counter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

func (counter) HandleRPC(_ context.Context, s stats.RPCStats) {
	if _, begins := s.(*stats.Begin); begins {
		requests.Add(1)
	}
}

func (counter) HandleConn(_ context.Context, s stats.ConnStats) {
	if _, begins := s.(*stats.ConnBegin); begins {
		connections.Add(1)
	}
}
