package grpcapi

import (
	"context"

	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"concord/agent/node/blocking"
	"concord/agent/wire"
	"concord/catalog"
)

// services has the methods of Consul's services. Their messages are those of Consul's own module.
type services struct{ *Server }

// failure is the status of a request that the agent has not carried out.
func failure(resp *wire.Response) error {
	code := codes.Unavailable // the client goes to another server
	switch resp.Code {
	case wire.OK:
		return nil
	case wire.Refused:
		code = codes.InvalidArgument
	case wire.Denied:
		if code = codes.PermissionDenied; resp.Why() == wire.ReasonUnknownToken {
			code = codes.Unauthenticated
		}
	case wire.Busy, wire.Overloaded:
		code = codes.ResourceExhausted
	case wire.Failed:
		code = codes.Internal
	case wire.NoLeader:
		return status.Error(code, "No cluster leader")
	}
	return status.Error(code, resp.Err)
}

var errAnonymous = status.Error(codes.Unauthenticated,
	"An ACL token must be provided (via the `x-consul-token` metadata field) to call this endpoint")

// known returns nil if the client has any ACL token, or if there are no ACLs.
func (s services) known(ctx context.Context) error {
	accessor, err := s.backend.Client(ctx, secretOf(ctx))
	switch {
	case err != nil:
		return refused(err)
	case accessor == catalog.AnonymousID:
		return errAnonymous
	}
	return nil
}

// read asks for something that each client with a token may know.
func (s services) read(ctx context.Context, r *wire.Read) (*catalog.Answer, error) {
	resp := s.backend.Own(ctx, &wire.Request{Read: r})
	return resp.Answer, failure(resp)
}

// watch sends what message makes of the answers to a query: the present one, and those that differ from the last. It
// goes on when the servers do not answer for a while.
func watch[M proto.Message](s services, stream grpc.ServerStream, q catalog.Query, message func(any) M) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer context.AfterFunc(s.ctx, cancel)()
	defer cancel()
	var denied error
	// Without a leader the client needs the answer most: it looks for servers.
	query := blocking.Query{Do: s.backend.Own, Read: wire.Read{Query: q, Wait: watchWait, Consistency: wire.Stale},
		Retry: watchRetry, Before: func() bool { denied = s.known(ctx); return denied == nil }}
	var last proto.Message
	for resp := range query.Responses(ctx) {
		switch err := failure(resp); status.Code(err) {
		case codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument:
			return err
		case codes.OK:
			if next := message(resp.Answer.Value); last == nil || !proto.Equal(next, last) {
				if err := stream.SendMsg(next); err != nil {
					return err
				}
				last = next
			}
		}
	}
	if ctx.Err() == nil {
		return denied
	}
	return status.Error(codes.Unavailable, "this agent is shutting down")
}

// Query answers DNS.
func (s services) Query(ctx context.Context, r *pbdns.QueryRequest) (*pbdns.QueryResponse, error) {
	answer, err := s.backend.Lookup(secretOf(ctx), r.Msg, clientOf(ctx), r.Protocol == pbdns.Protocol_PROTOCOL_TCP)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &pbdns.QueryResponse{Msg: answer}, nil
}

// WatchServers sends the healthy servers, and again when they change.
func (s services) WatchServers(r *pbserverdiscovery.WatchServersRequest,
	stream grpc.ServerStreamingServer[pbserverdiscovery.WatchServersResponse]) error {
	q := &catalog.HealthServiceQuery{Service: catalog.ConsulServiceName, PassingOnly: true}
	return watch(s, stream, q, func(v any) *pbserverdiscovery.WatchServersResponse {
		out := &pbserverdiscovery.WatchServersResponse{}
		for _, i := range v.([]*catalog.CheckServiceNode) {
			address := i.Node.Address
			if a := i.Node.TaggedAddresses["wan"]; r.Wan && a != "" {
				address = a
			}
			out.Servers = append(out.Servers, &pbserverdiscovery.Server{Id: i.Node.ID, Address: address,
				Version: i.Service.Meta["version"]})
		}
		return out
	})
}
