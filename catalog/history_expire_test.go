package catalog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/store"
)

// Earlier releases search without a guess, and must drop the same rows.
func TestAGuessDoesNotChangeTheLeastIndex(t *testing.T) {
	t.Parallel()
	const lacks, found = 3, 40
	for least := range uint64(found + 3) {
		has := func(index uint64) bool { return index >= least }
		for guess := range uint64(found + 3) {
			require.Equal(t, leastIndex(lacks, found, has), leastIndexNear(guess, lacks, found, has), "guess %d", guess)
		}
	}
}

// searchedBatch counts the rows that searches read.
type searchedBatch struct {
	store.Batch
	rows int
}

func (b *searchedBatch) Last(lo, hi []byte) (key, value []byte, ok bool, err error) {
	if key, value, ok, err = b.Batch.Last(lo, hi); ok {
		b.rows++
	}
	return key, value, ok, err
}

func TestAnExpiryReadsFewOldValues(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(historyEntry(t, `,"MaxBytes":262144`))
	expiries := 0
	for i := range 1000 {
		s.index++
		b := &searchedBatch{Batch: s.store.NewBatch()}
		write := &KVWrite{Op: KVSet, Key: "busy", Value: fmt.Appendf(nil, "%200d", i)}
		_, _, err := ApplyFrom(b, s.index, Origin{Time: timeOf(s.index)}, write, &s.known)
		require.NoError(t, err)
		require.NoError(t, b.Commit(store.NoSync))
		require.LessOrEqual(t, b.rows, 5, "write %d", i)
		expiries += min(b.rows, 1)
	}
	require.Greater(t, expiries, 5)
}
