package catalog

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/store"
)

// rangeCounter counts the ranges that are deleted in the catalog's tables, and the scans of keys.
type rangeCounter struct {
	store.Batch
	ranges, scans int
}

func (b *rangeCounter) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	if lo[0] == tableKV {
		b.scans++
	}
	return b.Batch.Scan(lo, hi, fn)
}

func (b *rangeCounter) DeleteRange(lo, hi []byte) error {
	if lo[0] >= FirstKey {
		b.ranges++
	}
	return b.Batch.DeleteRange(lo, hi)
}

func TestOnlyLargeTreesAreDeletedAsRanges(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ keys, size, ranges int }{{1, 10, 0}, {fewRows, 1000, 0}, {fewRows + 1, 10, 2}, {2, smallRow, 1}} {
		for _, cmd := range []Command{&KVWrite{Op: KVDeleteTree, Key: "job/"},
			&TxnWrite{Ops: []TxnOp{{Verb: TxnDeleteTree, KV: &DirEntry{Key: "job/"}}}}} {
			s := newRecorded(t)
			s.set("job", "before")
			s.set("job0", "behind")
			for i := range c.keys {
				s.do(&WriteWithTTL{TTL: time.Hour, Write: KVWrite{Op: KVSet, Key: fmt.Sprint("job/", i), Value: make([]byte, c.size)}})
			}
			b := &rangeCounter{Batch: s.store.NewBatch()}
			result, _, err := ApplyFrom(b, s.index+1, Origin{Time: timeOf(s.index + 1)}, cmd, nil)
			require.NoError(t, err)
			require.True(t, result.OK)
			require.Equal(t, c.ranges, b.ranges, "%+v, %T", c, cmd)
			require.Equal(t, 2, b.scans, "each steps over the keys that were deleted there before")

			left, err := Run(b, &KVKeysQuery{})
			require.NoError(t, err)
			require.Equal(t, Answer{Value: []string{"job", "job0"}, Index: s.index + 1}, left)
			require.False(t, (&reader{view: b}).exists(key(tableKeyTTLs)))
		}
	}
}
