package salvage

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/archive"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/catalogtest"
	"concord/internal/test/tier"
	"concord/prng"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
	"concord/store/pebblestore"
)

// Whichever rows are lost, any log can be applied to the rest, and the archive can be restored.
func TestAnyRowsMayBeLost(t *testing.T) {
	t.Parallel()
	skipped := 0
	for seed := uint64(0); seed < tier.Size[uint64](5, 150) || skipped == 0; seed++ {
		require.Less(t, seed, uint64(500), "no entry has failed on a missing row")
		random := prng.New(seed)
		entries, s := drawEntries(t, random, 600), inMemory(t)
		_, err := s.machine.Apply(entries[:400])
		require.NoError(t, err)
		batch := s.store.NewWriteBatch()
		require.NoError(t, s.store.Scan([]byte{1}, nil, func(k, _ []byte) bool {
			if k = bytes.Clone(k); random.IntN(3) == 0 {
				s.store.gaps = append(s.store.gaps, pebblestore.Gap{First: k, Last: k})
				require.NoError(t, batch.Delete(k))
			}
			return true
		}))
		require.NoError(t, batch.Commit(store.NoSync))
		require.NoError(t, s.openMachine())

		doubtful, err := s.apply(entries[400:], io.Discard)
		require.NoError(t, err, seed)
		if len(doubtful) > 0 {
			skipped++
		}
		saved, err := archive.Save(t.Context(), offline{s}, wire.Stale, "")
		require.NoError(t, err, seed)
		var file bytes.Buffer
		require.NoError(t, saved.Write(&file))
		require.NoError(t, saved.Close())
		loaded, err := archive.Load(&file, "")
		require.NoError(t, err, seed)
		require.NoError(t, loaded.Close())
	}
}

func inMemory(t *testing.T) *state {
	s := &state{store: watchedStore{Store: memstore.Open(memstore.NewDisk())}}
	require.NoError(t, s.openMachine())
	return s
}

// drawEntries returns the log of a cluster without damage.
func drawEntries(t *testing.T, random *prng.Rand, n uint64) (entries []raft.Entry) {
	m := inMemory(t).machine
	g := catalogtest.New(random.IntN, func(q catalog.Query) catalog.Answer {
		answer, _, err := m.Evaluate(q)
		require.NoError(t, err)
		return answer
	})
	for i := range n {
		data := wire.WithOrigin(&catalog.Origin{Time: time.Unix(int64(i+1), 0)}, wire.AppendCommand(nil, g.Command(i+1)))
		entries = append(entries, raft.Entry{Index: i + 1, Term: 1, Type: raft.EntryCommand, Data: data})
		out, err := m.Apply(entries[i:])
		require.NoError(t, err)
		g.Learn(&out.Results[0])
	}
	return entries
}
