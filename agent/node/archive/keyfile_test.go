package archive

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// Keys go into a file or into the store. Wherever they are, the last record of a key counts.
func TestKeysInAnyOrder(t *testing.T) {
	t.Parallel()
	l, err := newLoad(t.TempDir())
	require.NoError(t, err)
	defer l.close()
	const session = "5e3a7d0c-94b1-4a52-8f0e-2b1f3c7d6a90"
	for i, e := range []catalog.DirEntry{{Key: "b"}, {Key: "a"}, {Key: "b"}, {Key: "c", Session: session}, {Key: "c"},
		{Key: "d"}, {Key: "d", Session: session}, {Key: "a"}, {Key: "e"}} {
		e.Flags, e.Value = uint64(i), make([]byte, blockBytes/2) // so that some are in the file
		var p parcel
		p.add(Record{kindKV, appendValue(nil, reflect.ValueOf(e))})
		require.NoError(t, l.add(p.records[0]))
	}
	require.NoError(t, l.finish(1))
	c := newCluster(t)
	require.NoError(t, (&State{l: l}).Restore(t.Context(), c))
	got := map[string]uint64{}
	for _, e := range c.dump(t) {
		got[e.Key] = e.Flags
		require.Empty(t, e.Session)
	}
	require.Equal(t, map[string]uint64{"a": 7, "b": 2, "c": 4, "d": 6, "e": 8}, got)
}

func TestRowsAreSentInOrder(t *testing.T) {
	t.Parallel()
	from := newCluster(t)
	from.fill(5, blockBytes/2)
	from.Do(t.Context(), &wire.Request{Command: wire.AppendCommand(nil, &catalog.Register{Node: "n", Address: "192.0.2.1"})})
	s, err := Load(bytes.NewReader(save(t, from, t.TempDir())), t.TempDir())
	require.NoError(t, err)
	defer s.Close()
	var keys [][]byte
	require.NoError(t, s.l.blocks(func(rows []byte) error {
		for len(rows) > 0 {
			var k []byte
			k, _, rows, _ = catalog.CutRecord(rows)
			keys = append(keys, bytes.Clone(k))
		}
		return nil
	}))
	require.Greater(t, len(keys), 5)
	require.True(t, slices.IsSortedFunc(keys, bytes.Compare), "%q", keys)
}

func TestDamagedKeyFileIsNotRestored(t *testing.T) {
	t.Parallel()
	from, to := newCluster(t), newCluster(t)
	from.fill(3, blockBytes/2)
	to.put("old", "x")
	s, err := Load(bytes.NewReader(save(t, from, t.TempDir())), t.TempDir())
	require.NoError(t, err)
	defer s.Close()
	_, err = s.Read(&catalog.KVListQuery{})
	require.ErrorIs(t, err, errOnlySets)
	_, err = s.l.keys.f.WriteAt([]byte("x"), 1000)
	require.NoError(t, err)
	require.ErrorContains(t, s.Restore(t.Context(), to), "is damaged")
	require.Len(t, to.dump(t), 1)
}
