package pebblestore

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestOnlyLeftoversAreRemoved(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	list := func() []string {
		names, err := fs.List("db")
		require.NoError(t, err)
		return slices.Sorted(slices.Values(names))
	}
	s, err := openStore("db", Options{FS: fs})
	require.NoError(t, err)
	changeKeys(t, s, 3, 1, leastBlob)
	require.NoError(t, s.Flush())
	require.Error(t, RemoveLeftovers("db", fs), "it is open")
	require.NoError(t, s.Close())
	needed := list()
	table := "db/" + needed[slices.IndexFunc(needed, isTable)]
	leftovers := []string{"000900.sst", "000901.blob", spillPrefix + "1"}
	for _, name := range leftovers {
		require.NoError(t, vfs.Copy(fs, table, "db/"+name))
	}

	require.NoError(t, fs.Rename(table, "away"))
	require.Error(t, RemoveLeftovers("db", fs))
	require.Subset(t, list(), leftovers, "a damaged store loses nothing")

	require.NoError(t, fs.Rename("away", table))
	require.NoError(t, RemoveLeftovers("db", fs))
	require.Equal(t, needed, list())
}
