package grpcapi

import (
	"context"

	"github.com/google/uuid"
	"github.com/hashicorp/consul/proto-public/pbacl"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"concord/agent/wire"
	"concord/catalog"
)

// withACLs returns nil if there are ACL tokens at all.
func (s services) withACLs(ctx context.Context) error {
	if accessor, err := s.backend.Client(ctx, ""); err == nil && accessor == "" {
		return status.Error(codes.FailedPrecondition, "ACL support disabled")
	}
	return nil
}

// maxBearer is the longest bearer token, as over HTTP. Servers parse its header before they can verify it.
const maxBearer = 64 << 10

// Login exchanges a proof of identity for an ACL token.
func (s services) Login(ctx context.Context, r *pbacl.LoginRequest) (*pbacl.LoginResponse, error) {
	if err := s.withACLs(ctx); err != nil {
		return nil, err
	}
	if err := catalog.ValidateMeta(r.Meta); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if len(r.BearerToken) > maxBearer {
		return nil, status.Errorf(codes.InvalidArgument, "the bearer token has more than %d bytes", maxBearer)
	}
	proof := &wire.Proof{AuthMethod: r.AuthMethod, Bearer: r.BearerToken, Meta: r.Meta, AccessorID: uuid.NewString(),
		SecretID: uuid.NewString()}
	resp := s.backend.Do(ctx, "", &wire.Request{Datacenter: r.Datacenter, Procedure: &wire.Login{Proof: proof}})
	if resp.Code == wire.Refused {
		return nil, status.Error(codes.Unauthenticated, resp.Err)
	}
	if err := failure(resp); err != nil {
		return nil, err
	}
	t := resp.Result.Record.Value.([]*catalog.Token)[0]
	return &pbacl.LoginResponse{Token: &pbacl.LoginToken{AccessorId: t.AccessorID, SecretId: t.SecretID}}, nil
}

// Logout deletes the token of a login. It is no error if the token is gone already.
func (s services) Logout(ctx context.Context, r *pbacl.LogoutRequest) (*pbacl.LogoutResponse, error) {
	if err := s.withACLs(ctx); err != nil {
		return nil, err
	}
	if r.Token == "" {
		return nil, status.Error(codes.InvalidArgument, "token is required")
	}
	resp := s.backend.Do(ctx, r.Token, &wire.Request{Datacenter: r.Datacenter,
		Command: wire.AppendCommand(nil, &catalog.Logout{})})
	err := failure(resp)
	if err == nil && resp.Result.Err != "" {
		err = status.Error(codes.FailedPrecondition, resp.Result.Err)
	}
	if err != nil && status.Code(err) != codes.Unauthenticated {
		return nil, err
	}
	return &pbacl.LogoutResponse{}, nil
}
