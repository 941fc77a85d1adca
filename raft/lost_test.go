package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// A server refuses the requests that its driver has marked, except entries for a nonvoter.
func TestRequestForAnotherMachine(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		request       raft.Message
		refused, lost bool
	}{
		"pre-vote":      {raft.Message{Type: raft.MsgPreVote, LastIndex: 1, LastTerm: 1}, true, false},
		"vote":          {raft.Message{Type: raft.MsgVote, LastIndex: 1, LastTerm: 1}, true, false},
		"to a voter":    {raft.Message{Type: raft.MsgAppend, PrevIndex: 1, PrevTerm: 1, Voter: true}, true, true},
		"to a nonvoter": {raft.Message{Type: raft.MsgAppend, PrevIndex: 1, PrevTerm: 1}, false, false},
	} {
		for _, marked := range []bool{false, true} {
			m := x.request
			m.From, m.Term, m.Lost = "b", 2, marked
			out := start(t).step(m)
			require.Len(t, out, 1, name)
			require.Equal(t, marked && x.refused, out[0].Reject, name)
			require.Equal(t, marked && x.lost, out[0].Lost, name)
		}
	}
}
