package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/store"
)

// interrupted is a store whose batches call a function just before and just after their commit.
type interrupted struct {
	store.Store
	around func()
}

type interruptedBatch struct {
	store.Batch
	around func()
}

func (s interrupted) NewBatch() store.Batch { return interruptedBatch{s.Store.NewBatch(), s.around} }

func (b interruptedBatch) Commit(d store.Durability) error {
	b.around()
	defer b.around()
	return b.Batch.Commit(d)
}

// At each moment of a write, the cache agrees with the store. Otherwise a reader could see the change in the store, and
// a later one the state before it in the cache.
func TestCacheAroundACommit(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	agrees := func() {
		for _, q := range []catalog.Query{lookup, &catalog.KVGetQuery{Key: "k"}} {
			want, _, err := g.Evaluate(q)
			require.NoError(t, err)
			got, _, err := g.Read(q)
			require.NoError(t, err)
			require.Equal(t, want.Index, got.Index, "%T", q)
		}
	}
	g.st = interrupted{g.st, agrees}
	for i := range 3 {
		g.apply(&catalog.KVWrite{Op: catalog.KVSet, Key: "k", Flags: uint64(i)})
		agrees()
		g.apply(&catalog.Register{Node: "n", Address: "192.0.2.1", Service: &catalog.NodeService{Service: "web", Port: i}})
		agrees()
	}
}

// A key that was read from the store is kept only if no write was under way at any time of that read.
func TestCacheDuringWritesOfKeys(t *testing.T) {
	t.Parallel()
	for _, steps := range []string{"rk", "berk", "rbk", "rbek", "brk", "brek", "brck"} { // read, keep, begin, end, clear
		var c cache
		var version uint64
		for _, step := range steps {
			map[rune]func(){'r': func() { _, _, version = c.key("k") },
				'k': func() { c.keepKey(version, &catalog.DirEntry{Key: "k"}, 1) },
				'b': func() { c.begin(nil, false) }, 'e': func() { c.end(1, nil) }, 'c': func() { c.clear(1) }}[step]()
		}
		kept, _, _ := c.key("k")
		require.Equal(t, steps == "rk" || steps == "berk", kept != nil, steps)
	}
}
