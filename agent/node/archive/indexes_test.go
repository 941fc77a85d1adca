package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func (c *cluster) index(t *testing.T, q catalog.Query) uint64 {
	a, _, err := c.m.Read(q)
	require.NoError(t, err)
	return a.Index
}

func startFrom(t *testing.T, path string) (*cluster, *State) {
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	s, err := Load(f, t.TempDir())
	require.NoError(t, err)
	defer s.Close()
	c := newCluster(t)
	s.Initial = true
	require.NoError(t, s.Restore(t.Context(), c))
	return c, s
}

func TestFirstRestoreKeepsIndexes(t *testing.T) {
	t.Parallel()
	const first, deleted = 92 + 1 + leap, 75
	c, s := startFrom(t, consul1_22)
	require.EqualValues(t, first, s.FirstIndex())
	require.EqualValues(t, first, c.m.EpochAt(first).Restore)
	key := c.dump(t)[0]
	kept := map[catalog.Query]uint64{
		&catalog.NodesQuery{}:                            77,
		&catalog.NodeServicesQuery{Node: "node1"}:        22,
		&catalog.HealthServiceQuery{Service: "consul"}:   22,
		&catalog.HealthServiceQuery{Service: "Postgres"}: 76,
		&catalog.ConfigEntriesQuery{}:                    90,
		&catalog.RootsQuery{}:                            14,
		&catalog.KVGetQuery{Key: key.Key}:                key.ModifyIndex,
		&catalog.KVGetQuery{Key: "app/key50"}:            deleted,
		&catalog.KVListQuery{Prefix: "app/key1"}:         41,
		&catalog.KVListQuery{Prefix: "app/key5"}:         deleted,
		&catalog.KVGetQuery{Key: "never"}:                1,
		&catalog.PoliciesQuery{}:                         first,
	}
	for q, want := range kept {
		require.Equal(t, want, c.index(t, q), "%#v", q)
	}

	c.do(&catalog.Deregister{Node: "db1"})
	require.Greater(t, c.index(t, &catalog.HealthServiceQuery{Service: "postgres"}), uint64(first))
	require.EqualValues(t, 22, c.index(t, &catalog.HealthServiceQuery{Service: "consul"}))
	c.put("never", "now")
	require.Greater(t, c.index(t, &catalog.KVGetQuery{Key: "never"}), uint64(first))

	before := c.index(t, &catalog.KVListQuery{})
	restoreFile(t, c, consul1_22)
	for q := range kept {
		require.Greater(t, c.index(t, q), before, "a second restore changes everything: %#v", q)
	}
	own, err := restoreFrom(t.Context(), c, bytes.NewReader(save(t, c, "")), "")
	require.NoError(t, err)
	require.Equal(t, own.Index+1, own.FirstIndex())
}

func TestIndexesOfConsulBeforePeerings(t *testing.T) {
	t.Parallel()
	c, _ := startFrom(t, "testdata/consul-1.8.snap")
	require.EqualValues(t, 18, c.index(t, &catalog.HealthServiceQuery{Service: "web"}))
	require.EqualValues(t, 19, c.index(t, &catalog.ServicesQuery{}))
}

// The cluster's own clients have seen another state, so no index may stay or go back for them.
func TestKeptIndexesAreAboveThoseOfTheCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.fill(50, 1)
	restoreFile(t, c, consul1_22)
	require.Greater(t, c.index(t, &catalog.KVGetQuery{Key: "key/0049"}), uint64(50))
	require.Greater(t, c.index(t, &catalog.KVGetQuery{Key: c.dump(t)[0].Key}), uint64(50))
	require.Greater(t, c.index(t, &catalog.RootsQuery{}), uint64(50))
	require.EqualValues(t, 90, c.index(t, &catalog.ConfigEntriesQuery{}))
}

func TestLeftOutEntryWakesWatchers(t *testing.T) {
	t.Parallel()
	c, s := startFrom(t, "../../test/conformance/recorded/snapshots/troubled.snap")
	require.Equal(t, s.FirstIndex(), c.index(t, &catalog.ConfigEntriesQuery{}))
}

// A response with the same index has the same hash. Consul's stays until the entry changes.
func TestConfigEntryKeepsItsHash(t *testing.T) {
	t.Parallel()
	c, _ := startFrom(t, consul1_22)
	read := func() *catalog.ConfigEntry {
		a, _, err := c.m.Read(&catalog.ConfigEntriesQuery{Kind: "service-defaults"})
		require.NoError(t, err)
		return a.Value.([]*catalog.ConfigEntry)[0]
	}
	hash := func() uint64 {
		var shown struct{ Hash uint64 }
		text, err := json.Marshal(read())
		require.NoError(t, errors.Join(err, json.Unmarshal(text, &shown)))
		require.Equal(t, shown.Hash, read().Entry().ID().Hash)
		return shown.Hash
	}
	const consuls uint64 = 4570506531397265768
	require.Equal(t, consuls, hash())
	was := read()
	c.do(&catalog.WriteConfigEntry{Entry: *was})
	require.Equal(t, was, read(), "an equal write changes nothing")
	_, err := restoreFrom(t.Context(), c, bytes.NewReader(save(t, c, "")), "")
	require.NoError(t, err)
	require.Equal(t, consuls, hash(), "backups have it")

	changed := *read()
	changed.Text = strings.TrimSuffix(changed.Text, "}") + `,"Meta":{"changed":"yes"}}`
	c.do(&catalog.WriteConfigEntry{Entry: changed})
	require.Greater(t, read().ModifyIndex, was.ModifyIndex)
	require.NotEqual(t, consuls, hash())
}
