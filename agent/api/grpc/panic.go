package grpcapi

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"concord/agent/wire"
)

// survive is deferred around a handler, and turns its panic into an error. The library would let it end the process.
func (s *Server) survive(method string, err *error) {
	if why := recover(); why != nil {
		s.rare.Panicked("grpc: panic in a handler: please report this bug", why, "method", method)
		*err = status.Error(codes.Internal, wire.Panicked().Err)
	}
}

func (s *Server) guardCall(ctx context.Context, req any, info *grpc.UnaryServerInfo,
	handle grpc.UnaryHandler) (_ any, err error) {
	defer s.survive(info.FullMethod, &err)
	return handle(ctx, req)
}

func (s *Server) guardStream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo,
	handle grpc.StreamHandler) (err error) {
	defer s.survive(info.FullMethod, &err)
	return handle(service, stream)
}
