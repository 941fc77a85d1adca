package machine

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func (g *guarded) get(key string) catalog.Answer {
	a, _, err := g.Read(&catalog.KVGetQuery{Key: key})
	require.NoError(g.t, err)
	return a
}

func TestKeyIsReadOnceUntilItChanges(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.set("1")
	first := g.get("k")
	g.write("other", nil)
	require.Zero(t, readsOf(g.Machine, func() { require.Equal(t, first, g.get("k")) }))
	for _, op := range []catalog.KVOp{catalog.KVSet, catalog.KVDelete, catalog.KVSet, catalog.KVDeleteTree} {
		g.apply(&catalog.KVWrite{Op: op, Key: "k", Value: []byte("2")})
		want, _, err := g.Evaluate(&catalog.KVGetQuery{Key: "k"})
		require.NoError(t, err)
		require.Equal(t, want, g.get("k"))
		require.Equal(t, g.Index(), g.get("k").Index)
	}
}

// A read shows everything that was applied before it began, and everything that another read showed before.
func TestCachedKeyIsNeverBehind(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	var seen atomic.Uint64
	var stop atomic.Bool
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for !stop.Load() {
				before, index := seen.Load(), g.get("k").Index
				if index < before {
					t.Errorf("read %d after %d", index, before)
					return
				}
				seen.CompareAndSwap(before, index)
			}
		})
	}
	defer wg.Wait()
	defer stop.Store(true)
	for i := range 3000 {
		op := []catalog.KVOp{catalog.KVSet, catalog.KVSet, catalog.KVDelete}[i%3]
		g.apply(&catalog.KVWrite{Op: op, Key: "k", Value: []byte(strconv.Itoa(i))})
		require.Equal(t, g.Index(), g.get("k").Index)
	}
}

func TestCachedKeysAreBounded(t *testing.T) {
	t.Parallel()
	var k cachedKeys
	k.add(&catalog.DirEntry{Key: "large", Value: make([]byte, maxEntryBytes)}, 1)
	require.Empty(t, k.entries)
	value := make([]byte, 1<<10)
	for i := range 20000 {
		k.add(&catalog.DirEntry{Key: strconv.Itoa(i), Value: value}, 1)
	}
	require.Less(t, len(k.entries)*len(value), maxBoundedBytes)
	for range admitEvery {
		k.add(&catalog.DirEntry{Key: "often", Value: append(value, value...)}, 1)
	}
	require.Contains(t, k.entries, "often")
	require.LessOrEqual(t, k.bytes, maxBoundedBytes)
}
