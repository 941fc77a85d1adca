package grpcapi

import (
	"context"
	"strings"
	"testing"

	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// refusing is an agent with ACLs whose servers refuse every login.
type refusing struct{ Backend }

func (refusing) Client(context.Context, string) (string, error) { return catalog.AnonymousID, nil }

func (refusing) Do(context.Context, string, *wire.Request) *wire.Response {
	return &wire.Response{Code: wire.Refused, Err: "the servers were asked"}
}

func TestBearerTokensAreBounded(t *testing.T) {
	t.Parallel()
	login := func(size int) error {
		s := services{&Server{backend: refusing{}}}
		_, err := s.Login(t.Context(), &pbacl.LoginRequest{BearerToken: strings.Repeat("a", size)})
		return err
	}
	require.ErrorContains(t, login(maxBearer), "the servers were asked")
	require.ErrorContains(t, login(maxBearer+1), "has more than 65536 bytes")
}
