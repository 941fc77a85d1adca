package machine

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store"
	"concord/store/pebblestore"
)

// oneMemtable is a store that does not flush by itself, so only the applier allocates.
type oneMemtable struct {
	memory
	dir string
}

func (s oneMemtable) Open() (store.Store, error) {
	return pebblestore.Open(s.dir, pebblestore.Options{MemTableSize: 64 << 20})
}

// All copies of an overwrite go into memory that is used again, also that of the old value, which the history keeps.
// The test counts the allocations of the process, so it does not run in parallel.
func TestAnOverwriteAllocatesNoValue(t *testing.T) {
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
		runtime.GC()
		runtime.GC() // two of them empty each sync.Pool
		runtime.ReadMemStats(&before)
		_, err := m.Apply(entries)
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	require.Less(t, float64(least)/(size*writes), 0.3)
}

// A store in memory gives each large value its own memory, so its history is the reference.
func TestReusedMemoryKeepsOldValuesIntact(t *testing.T) {
	t.Parallel()
	run := func(stores Stores) (rows []string) {
		m, err := Open(stores)
		require.NoError(t, err)
		defer m.Close()
		apply := func(c catalog.Command) {
			origin := &catalog.Origin{Time: time.Unix(int64(1+m.Index()), 0)}
			out, err := m.Apply(command(m, wire.WithOrigin(origin, wire.AppendCommand(nil, c))))
			require.NoError(t, err)
			require.True(t, out.Results[0].OK, "%T: %+v", c, out.Results[0])
		}
		apply(&catalog.TendHistory{Found: true})
		value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, maxEntryBytes+1+i%5*1000) }
		for i := range 12 {
			apply(&catalog.KVWrite{Op: catalog.KVSet, Key: fmt.Sprint(i % 3), Value: value(i)})
		}
		apply(&catalog.RevertKeys{Scope: catalog.KeyScope{Prefix: true}, At: catalog.Moment{Index: m.Index() - 3}})
		apply(&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnSet, KV: &catalog.DirEntry{Key: "0", Value: value(20)}},
			{Verb: catalog.TxnDelete, KV: &catalog.DirEntry{Key: "1"}}}})
		apply(&catalog.KVWrite{Op: catalog.KVDelete, Key: "2"})
		require.NoError(t, m.st.Scan(nil, nil, func(key, value []byte) bool {
			rows = append(rows, fmt.Sprintf("%q %x", key, sha256.Sum256(value)))
			return true
		}))
		return rows
	}
	require.Equal(t, run(memory{}), run(pebbles{}))
}
