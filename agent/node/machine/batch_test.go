package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store"
)

// scaled is a store whose batches seem larger than they are, and that keeps the size of the largest.
type scaled struct {
	memory
	store.Store
	largest int
}

const scale = 1 << 5

type scaledBatch struct {
	store.Batch
	of *scaled
}

func (s *scaled) Open() (store.Store, error) { return s, nil }
func (s *scaled) NewBatch() store.Batch      { return scaledBatch{s.Store.NewBatch(), s} }
func (b scaledBatch) Len() int               { return scale * b.Batch.Len() }

func (b scaledBatch) Commit(d store.Durability) error {
	b.of.largest = max(b.of.largest, b.Len())
	return b.Batch.Commit(d)
}

// Each short deletion writes its tree into the history, and a replay has them all in one call.
func TestAReplayOfManyLargeCommandsHasBoundedBatches(t *testing.T) {
	t.Parallel()
	st, err := memory{}.Open()
	require.NoError(t, err)
	s := &scaled{Store: st}
	m, err := Open(s)
	require.NoError(t, err)
	do(t, m, &catalog.TendHistory{Found: true})
	var entries []raft.Entry
	const trees = 40
	for i := range uint64(trees) {
		name := fmt.Sprint(i, "/")
		do(t, m, &catalog.KVWrite{Op: catalog.KVSet, Key: name, Value: make([]byte, fullBatch/scale/4)})
		deletion := wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVDeleteTree, Key: name})
		entries = append(entries, raft.Entry{Index: 2 + trees + i, Term: 3, Type: raft.EntryCommand,
			Data: wire.WithOrigin(&catalog.Origin{Time: time.Unix(1, 0)}, deletion)})
	}
	out, err := m.Apply(entries)
	require.NoError(t, err)
	require.Less(t, s.largest, 2*fullBatch)
	require.Equal(t, entries[trees-1].Index, out.Applied.Index)
	require.Len(t, out.Results, trees)
	for i, r := range out.Results {
		require.Equal(t, entries[i].Index, r.Index)
		require.Contains(t, out.Topics, catalog.Topic{Kind: catalog.TopicKVTree, Name: fmt.Sprint(i, "/")})
	}
}
