package raft_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// A driver that changes its list of servers does not change the membership.
func TestConfigurationsAreCopied(t *testing.T) {
	t.Parallel()
	want := []raft.Server{{ID: "a", Suffrage: raft.Voter}}
	given := slices.Clone(want)
	st, err := raft.Bootstrap(raft.Configuration{Servers: given})
	require.NoError(t, err)
	clear(given)
	n, err := raft.New(raft.Config{ID: "a"}, st, nil, 0)
	require.NoError(t, err)
	clear(n.Status().Config.Servers)
	require.Equal(t, want, n.Status().Config.Servers)
}
