package machine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/store"
)

// weighed is a store whose snapshots can scan keys alone, and count the bytes of the values that they read.
type weighed struct {
	store.Store
	bytes int
}

func (w *weighed) NewSnapshot() (store.Snapshot, error) {
	snap, err := w.Store.NewSnapshot()
	return weighedSnapshot{snap, w}, err
}

type weighedSnapshot struct {
	store.Snapshot
	of *weighed
}

func (s weighedSnapshot) Get(key []byte) ([]byte, bool, error) {
	value, ok, err := s.Snapshot.Get(key)
	s.of.bytes += len(value)
	return value, ok, err
}

func (s weighedSnapshot) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	return s.Snapshot.Scan(lo, hi, func(key, value []byte) bool {
		s.of.bytes += len(value)
		return fn(key, value)
	})
}

func (s weighedSnapshot) ScanKeys(lo, hi []byte, fn func(key []byte) bool) error {
	return catalog.ScanKeys(s.Snapshot, lo, hi, fn)
}

// Only the index of a list needs values, and then those of a few ranges.
func TestNamesReadFewLargeValues(t *testing.T) {
	t.Parallel()
	const keys, size, few = 300, 20_000, 15
	for _, restored := range []bool{false, true} { // a restore moves the catalog to the other half of the store
		g := newGuarded(t)
		g.ranges.span = 32
		if restored {
			for _, c := range save(t, g.Machine, "archive").steps("again", 100) {
				step(t, g.Machine, c)
			}
		}
		require.Equal(t, restored, g.line.upper)
		write := func(i int) { g.write(fmt.Sprintf("%d/%d", i%3, i), make([]byte, size)) }
		for i := range keys {
			write(i)
		}
		values := func(q catalog.Query) (any, int) {
			w := &weighed{Store: g.st}
			g.st = w
			a, _, err := g.Read(q)
			g.st = w.Store
			require.NoError(t, err)
			return a.Value, w.bytes / size
		}
		check := func() {
			t.Helper()
			for q, names := range map[catalog.KVKeysQuery]int{{}: keys, {Separator: "/"}: 3, {Prefix: "1/"}: keys / 3} {
				list, read := values(&q)
				require.Len(t, list, names)
				require.LessOrEqual(t, read, few, "%+v", q)
			}
		}
		check()
		g.ranges.reset(g.line.index(g.Index())) // as after a restart: one scan finds the bounds again
		values(&catalog.KVKeysQuery{})
		check()

		usage, read := values(&catalog.UsageQuery{Keys: true})
		require.EqualValues(t, keys, usage.(*catalog.Usage).Keys)
		require.Zero(t, read)

		since := &catalog.SinceQuery{Query: &catalog.KVKeysQuery{}, Since: g.line.index(g.Index())}
		values(since) // from now on the journal follows the list
		for i := range keys / 3 {
			write(keys + i)
		}
		changes, read := values(since)
		require.Len(t, changes.(*catalog.Changes).Changed, keys/3)
		require.LessOrEqual(t, read, few)
	}
}
