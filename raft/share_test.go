package raft_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// A driver that reuses its buffers, and changes what it is handed, changes neither the log nor the membership.
func TestDriverGetsCopies(t *testing.T) {
	t.Parallel()
	want := []raft.Server{{ID: "a", Suffrage: raft.Voter}}
	given := slices.Clone(want)
	st, err := raft.Bootstrap(raft.Configuration{Servers: given})
	require.NoError(t, err)
	clear(given)
	n, err := raft.New(raft.Config{ID: "a"}, st, nil, 0)
	require.NoError(t, err)
	clear(st.Entries[0].Config.Servers)
	scribble := func(entries []raft.Entry) {
		for _, e := range entries {
			if clear(e.Data); e.Config != nil {
				clear(e.Config.Servers)
			}
		}
	}
	drain := func() {
		for n.HasReady() {
			rd := n.Ready()
			n.Persisted(0, rd.ID)
			scribble(rd.Committed)
		}
	}
	drain()
	command := []byte("set")
	_, _, err = n.Propose(0, command)
	require.NoError(t, err)
	clear(command)
	drain()
	scribble(n.Unapplied())
	clear(n.Status().Config.Servers)
	require.Equal(t, want, n.Status().Config.Servers)
	log := n.Unapplied()
	require.Equal(t, "set", string(log[len(log)-1].Data))
}
