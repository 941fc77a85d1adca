package follow

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority"
	"concord/catalog"
	"concord/catalog/entry"
)

// The state of a former proxy says nothing about the next proxy with its ID.
func TestRegisteredAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, f := start(t)
		v := follow(t, f, Key{ID: "web-1-proxy"})
		for range 3 {
			a.local("web-1-proxy", calls)
			s, err := v.Next(t.Context(), 0, 0)
			require.NoError(t, err)
			require.NoError(t, s.Err)
			a.change(func() { a.services = map[string]*catalog.NodeService{} })
			require.ErrorIs(t, await(t, v, func(s *State) bool { return s.Proxy == nil }).Err, ErrUnknown)
		}
	})
}

// unsigned is an agent whose CA does not respond.
type unsigned struct{ *fake }

func (unsigned) Leaf(ctx context.Context, _, _ string, _ uint64, _ time.Duration) (*authority.Leaf, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// Envoy's bootstrap needs the newest registration with its defaults, and no certificate.
func TestBareState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, _ := start(t)
		f := New(t.Context(), Config{Datacenter: "dc1", Node: "n1"}, unsigned{a})
		a.write(&entry.ProxyDefaults{Head: entry.Head{Kind: "proxy-defaults", Name: "global"},
			Config: map[string]any{"envoy_stats_bind_addr": "127.0.0.1:9102"}})
		follow(t, f, Key{ID: "web-1-proxy"})
		for port := 1; port < 4; port++ {
			a.local("web-1-proxy", catalog.ProxyConfig{DestinationServiceName: "web", LocalServicePort: port})
			v, err := f.Follow(Key{ID: "web-1-proxy", Bare: true})
			require.NoError(t, err)
			s, err := v.Next(t.Context(), 0, 0)
			require.NoError(t, err)
			require.Equal(t, port, s.Proxy.Registration.Config.LocalServicePort)
			require.Equal(t, "127.0.0.1:9102", s.Proxy.Registration.Config.Config["envoy_stats_bind_addr"])
			v.Close()
			synctest.Wait()
		}
	})
}
