package authority

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/agent/node/machine/machinetest"
	"concord/agent/wire"
	"concord/catalog"
)

// restore gives a cluster the state of another one.
func (c *cluster) restore(t *testing.T, from *cluster) {
	from.roots(t)
	from.mu.Lock()
	a, err := machinetest.Save(from.m)
	from.mu.Unlock()
	require.NoError(t, err)
	for _, step := range a.Commands(uuid.NewString()) {
		require.Empty(t, c.Do(t.Context(), &wire.Request{Command: step}).Result.Err)
	}
}

// follows waits until a secondary datacenter has the active root of the primary, for less than followEvery.
func (c *cluster) follows(t *testing.T, primary *cluster) {
	t.Helper()
	require.Eventually(t, func() bool { return activeOf(c.roots(t)).ID == activeOf(primary.roots(t)).ID },
		followEvery/2, 5*time.Millisecond)
}

// A restored authority has a lower ModifyIndex than the one that it replaces. Servers trust it all the same, services
// get new certificates without the usual spread, and other datacenters follow.
func TestRestoreOfAnotherAuthority(t *testing.T) {
	t.Parallel()
	var trusted atomic.Value
	first := newCluster(t, Config{Datacenter: "dc1", Changed: func(a *catalog.Authority) error {
		trusted.Store(activeOf(a.Roots).ID)
		return nil
	}}, nil)
	second := newCluster(t, Config{Datacenter: "dc2", Primary: "dc1"}, first)
	first.roots(t)
	require.NoError(t, first.configure(t, `{"PrivateKeyBits": 384}`))
	second.follows(t, first)
	leafs := first.leafs(t)
	_, _, err := leafs.Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	before, _, err := leafs.roots.Now(t.Context())
	require.NoError(t, err)

	first.restore(t, newCluster(t, Config{Datacenter: "dc1"}, nil))
	root := activeOf(first.roots(t))
	require.Eventually(t, func() bool { return trusted.Load() == root.ID }, 10*time.Second, 5*time.Millisecond)
	_, err = leafs.roots.Get(t.Context(), before.Index, time.Minute)
	require.NoError(t, err)
	leaf, _, err := leafs.Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	requireTrusted(t, leaf, root)
	second.follows(t, first)
}
