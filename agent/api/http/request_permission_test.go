package httpapi

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/local"
	"concord/catalog"
	"concord/catalog/userevent"
)

// revoked is an agent whose client loses its permissions after its first question.
type revoked struct {
	fake
	asked atomic.Int64
}

func (f *revoked) As(string) endpoint.Agent { return f }

func (f *revoked) refusal() error {
	if f.asked.Add(1) > 1 {
		return catalog.ErrNoToken
	}
	return nil
}

func (f *revoked) Events(ctx context.Context) ([]userevent.Event, bool, <-chan struct{}, error) {
	return nil, false, nil, f.refusal()
}

func (f *revoked) Service(ctx context.Context, id string) (*local.Service, error) {
	s, _ := f.fake.Service(ctx, id)
	return s, f.refusal()
}

// Clients that have waited in vain are shown only what they may see then.
func TestPermissionsEndWhileAClientWaits(t *testing.T) {
	t.Parallel()
	hash := serve(t, &revoked{}, "GET", "/v1/agent/service/web1", "").Header().Get("X-Consul-Contenthash")
	require.NotEmpty(t, hash)
	for _, path := range []string{"/v1/event/list?index=1&wait=1ms", "/v1/agent/service/web1?wait=1ms&hash=" + hash} {
		f := &revoked{}
		w := serve(t, f, "GET", path, "")
		require.Equal(t, 403, w.Code, path)
		require.Equal(t, "ACL not found", w.Body.String(), path)
		require.EqualValues(t, 2, f.asked.Load(), path)
	}
}
