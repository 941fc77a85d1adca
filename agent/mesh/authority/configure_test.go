package authority

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
)

// firstCommand passes the first command to a function, and all other requests to the cluster.
type firstCommand struct {
	Servers
	do func(*wire.Request) *wire.Response
}

func (f *firstCommand) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if do := f.do; do != nil && req.Command != nil {
		f.do = nil
		return do(req)
	}
	return f.Servers.Do(ctx, req)
}

func TestASlowChangeDoesNotOverwriteALaterOne(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	servers := &firstCommand{Servers: c}
	slow := &cluster{keeper: NewKeeper(c.keeper.cfg, servers)}
	servers.do = func(req *wire.Request) *wire.Response {
		require.NoError(t, slow.configure(t, `{"LeafCertTTL":"20h"}`))
		return c.Do(t.Context(), req)
	}
	require.EqualError(t, slow.configure(t, `{"LeafCertTTL":"10h"}`), errRace.Error())
	a, _, err := c.keeper.current(t.Context())
	require.NoError(t, err)
	require.Contains(t, a.Config.Config, "20h")
}

func TestAChangeKeepsTheUnknownOutcomeOfItsCommand(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	c.roots(t)
	a, _, err := c.keeper.current(t.Context())
	require.NoError(t, err)
	k := NewKeeper(c.keeper.cfg, &firstCommand{c, func(*wire.Request) *wire.Response {
		return &wire.Response{Code: wire.Unknown}
	}})
	require.Equal(t, wire.Unknown, k.Certify(t.Context(), &wire.ConfigureAuthority{Config: a.Config}).Code)
}
