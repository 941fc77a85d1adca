package machine

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog"
	"concord/store"
)

type meteredBatch struct {
	store.Batch
	of *metered
}

func (c *metered) NewBatch() store.Batch { return meteredBatch{c.Store.NewBatch(), c} }

func (b meteredBatch) Get(key []byte) ([]byte, bool, error) {
	value, ok, err := b.Batch.Get(key)
	if ok {
		b.of.reads++
	}
	return value, ok, err
}

func TestOverwritesReadTheOldValueOnce(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.set("1")
	require.Equal(t, 1, readsOf(g.Machine, func() { g.set("2") }))
	require.Zero(t, readsOf(g.Machine, func() {
		g.write("k", make([]byte, 1000))
		g.set("3")
	}))
	require.Equal(t, "3", string(g.get("k").Value.(*catalog.DirEntry).Value))
}

func TestCachedRowsAreThoseOfTheBatch(t *testing.T) {
	t.Parallel()
	keys := rapid.Custom(func(t *rapid.T) []byte {
		return []byte{rapid.ByteRange(catalog.FirstKey-1, catalog.FirstKey+1).Draw(t, "table"), rapid.ByteMax(1).Draw(t, "name")}
	})
	rapid.Check(t, func(t *rapid.T) {
		st, err := memory{}.Open()
		require.NoError(t, err)
		rows := &cachedRows{}
		b := &rowBatch{Batch: st.NewBatch(), rows: rows}
		var got, was []byte
		t.Repeat(map[string]func(*rapid.T){
			"get": func(t *rapid.T) {
				var err error
				got, _, err = b.Get(keys.Draw(t, "key"))
				require.NoError(t, err)
				was = bytes.Clone(got)
			},
			"get into a buffer": func(t *rapid.T) {
				key := keys.Draw(t, "key")
				want, _, _ := b.Batch.Get(key)
				value, _, err := b.GetInto([]byte("a used buffer"), key)
				require.NoError(t, err)
				require.True(t, bytes.Equal(want, value))
				clear(value) // it is the caller's
			},
			"set": func(t *rapid.T) {
				size := rapid.SampledFrom([]int{1, 20, maxEntryBytes + 1}).Draw(t, "size")
				require.NoError(t, b.Set(keys.Draw(t, "key"), bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, size)))
			},
			"delete": func(t *rapid.T) { require.NoError(t, b.Delete(keys.Draw(t, "key"))) },
			"delete a range": func(t *rapid.T) {
				if lo, hi := keys.Draw(t, "lo"), keys.Draw(t, "hi"); bytes.Compare(lo, hi) < 0 {
					require.NoError(t, b.DeleteRange(lo, hi))
				}
			},
			"end": func(t *rapid.T) {
				if rapid.Bool().Draw(t, "commit") {
					require.NoError(t, b.Commit(store.NoSync))
				}
				require.NoError(t, b.Close())
				b = &rowBatch{Batch: st.NewBatch(), rows: rows}
			},
			"": func(t *rapid.T) {
				require.True(t, bytes.Equal(was, got), "a value that was read has changed")
				size := 0
				for key, row := range rows.entries {
					value, ok, err := b.Batch.Get([]byte(key))
					require.NoError(t, err)
					require.True(t, ok && bytes.Equal(value, row.value), "%x", key)
					size += row.size()
				}
				require.Equal(t, size, rows.bytes)
			},
		})
	})
}

func TestCachedRowsAreBounded(t *testing.T) {
	t.Parallel()
	st, err := memory{}.Open()
	require.NoError(t, err)
	b := &rowBatch{Batch: st.NewBatch(), rows: &cachedRows{}}
	for i := range 3 * maxBoundedBytes / maxEntryBytes {
		key := fmt.Append([]byte{catalog.FirstKey}, i)
		require.NoError(t, b.Set(key, []byte("short")))
		_, _, err := b.Get(key)
		require.NoError(t, err)
		require.NoError(t, b.Set(key, make([]byte, maxEntryBytes/2)))
		require.LessOrEqual(t, b.rows.bytes, maxBoundedBytes)
	}
	require.Greater(t, b.rows.bytes, maxBoundedBytes/2)
}
