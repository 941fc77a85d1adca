package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// The state of a server counts once it has applied all that the server had when it stopped, or an entry of a later
// term.
func TestReplay(t *testing.T) {
	t.Parallel()
	began := Disk{Raft: raft.InitialState{Applied: 5, AppliedTerm: 2, Entries: []raft.Entry{{Index: 6, Term: 2}, {Index: 7, Term: 3}}}}
	for name, c := range map[string]struct {
		index, term uint64
		done        bool
	}{
		"one is missing": {6, 2, false}, "the last one": {7, 3, true}, "a later term": {6, 4, true}, "the same term": {6, 3, false},
	} {
		r := newReplay(began, 0)
		require.False(t, r.done)
		r.applied(c.index, c.term)
		require.Equal(t, c.done, r.done, name)
		r.applied(0, 0)
		require.Equal(t, c.done, r.done, "it stays so")
	}
	whole := newReplay(Disk{Raft: raft.InitialState{Applied: 5, AppliedTerm: 2}}, 0)
	require.True(t, whole.done)

	// A new server waits for what was committed when it first heard of entries.
	r := newReplay(Disk{}, 0)
	r.applied(3, 9)
	r.heard(&raft.Message{Type: raft.MsgAppend, Commit: 4})
	r.heard(&raft.Message{Type: raft.MsgVote, Commit: 4, Entries: []raft.Entry{{}}})
	require.Zero(t, r.index)
	r.heard(&raft.Message{Type: raft.MsgAppend, Commit: 5, Entries: []raft.Entry{{}}})
	r.heard(&raft.Message{Type: raft.MsgAppend, Commit: 6, Entries: []raft.Entry{{}}})
	r.applied(4, 9)
	require.False(t, r.done)
	r.applied(5, 9)
	require.True(t, r.done)
}
