package machine

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/raft"
	"concord/store"
	"concord/store/pebblestore"
	"concord/wire"
)

// oneMemtable is a store that does not flush by itself, so only the applier allocates.
type oneMemtable struct {
	memory
	dir string
}

func (s oneMemtable) Open() (store.Store, error) {
	return pebblestore.Open(s.dir, pebblestore.Options{MemTableSize: 64 << 20})
}

// An overwrite has to read the old value, which the history keeps. All other copies go into memory that is used again.
// The test counts the allocations of the process, so it does not run in parallel.
func TestAnOverwriteAllocatesOneValue(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector, which runs the short tests, drops items of a sync.Pool at random")
	}
	// Pebble keeps its batches in a sync.Pool. A collection empties that, and each processor has a part of its own.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	m, err := Open(oneMemtable{dir: t.TempDir()})
	require.NoError(t, err)
	defer m.Close()
	do(t, m, &catalog.TendHistory{Found: true})
	const size, writes = 100_000, 16
	least := ^uint64(0)
	for range 6 { // in some rounds the memtable grows
		var entries []raft.Entry
		for i := range uint64(writes) {
			set := &catalog.KVWrite{Op: catalog.KVSet, Key: string(rune('a' + i%8)), Value: bytes.Repeat([]byte{byte(i)}, size)}
			entries = append(entries, raft.Entry{Index: m.Index() + 1 + i, Term: 3, Type: raft.EntryCommand,
				Data: wire.WithOrigin(&catalog.Origin{Time: time.Unix(1, 0)}, wire.AppendCommand(nil, set))})
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := m.Apply(entries)
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	require.Less(t, float64(least)/(size*writes), 1.7)
}
