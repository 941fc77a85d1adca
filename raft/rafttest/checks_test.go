package rafttest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

func TestTheJudgeTakesATypeOfMessageThatItDoesNotKnow(t *testing.T) {
	require.EqualValues(t, "unknown-200", messageOf(&raft.Message{Type: 200}).Type)
}

func TestAReadOfAScriptMustSeeEachEarlierCommit(t *testing.T) {
	in := NewInterpreter()
	require.NotRegexp(t, "violated|error", in.Exec("cluster a b c\nelect a\nisolate c\npropose a x\nsettle\ncrash a\ncrash b\n"+
		"read c 1\nread c 2 after=1"))
	c := in.Cluster().Server("c")
	require.Equal(t, map[uint64]uint64{1: c.Node.CommitIndex() + 1, 2: 1}, c.after)
}
