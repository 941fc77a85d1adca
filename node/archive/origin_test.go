package archive

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Consul may have gone on after the snapshot, so its clients may know greater indexes.
func TestIndexesLeapAfterConsul(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	state := restoreFile(t, c, consul1_22)
	require.Equal(t, []string{"dc1"}, state.Datacenters())
	entries := func() uint64 {
		a, _, err := c.m.Read(&catalog.ConfigEntriesQuery{})
		require.NoError(t, err)
		return a.Index
	}
	require.Equal(t, state.FirstIndex(), entries())
	c.put("new", "x")
	require.Greater(t, read[*catalog.DirEntry](t, c, &catalog.KVGetQuery{Key: "new"}).ModifyIndex, state.Index+leap)

	const lastEntry = 90
	for seen := range uint64(200) {
		require.Equal(t, seen == lastEntry, SameEntries(seen, entries()), "at %d", seen)
	}
	require.False(t, SameEntries(entries(), entries()), "that is no index of Consul")

	own, err := restoreFrom(t.Context(), c, bytes.NewReader(save(t, c, "")), "")
	require.NoError(t, err)
	require.Equal(t, own.Index+1, own.FirstIndex())
	require.False(t, SameEntries(lastEntry, entries()), "a later restore may have changed them")
}
