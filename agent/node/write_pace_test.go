package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/transport"
)

// busyLeader returns a leader whose disk is stuck, and to which 20 writes came one after the other.
func busyLeader(t *testing.T) (leader *host, before uint64, tokens []uint64) {
	c := newCluster(t, 3, 0)
	leader = c.boss()
	require.Equal(t, wire.OK, leader.put("first").Code)
	for c.event() {
	}
	before, leader.stuck = leader.server.raft.LastIndex(), true
	for i := range 20 {
		tokens = append(tokens, leader.submit(setKey(fmt.Sprint(i), "x")))
	}
	require.Equal(t, before+busyFrom, leader.server.raft.LastIndex(), "the first ones wait for nothing")
	return leader, before, tokens
}

// The followers commit without the leader's disk, so it delays nothing.
func TestCommitEndsTheWaitForABatch(t *testing.T) {
	t.Parallel()
	leader, before, _ := busyLeader(t)
	for leader.c.event() {
	}
	require.Equal(t, before+20, leader.server.raft.CommitIndex())
	require.Len(t, leader.waiting, busyFrom+1, "all that waited are one batch")
}

func TestBatchesOverlapOnASlowNetwork(t *testing.T) {
	t.Parallel()
	leader, before, _ := busyLeader(t)
	c, begun := leader.c, leader.c.now
	c.events = nil // the messages to the followers
	c.now, leader.stuck = begun+time.Microsecond, false
	leader.write()
	for c.event() {
	}
	require.Equal(t, before+busyFrom, leader.server.raft.LastIndex())
	c.step()
	require.Equal(t, begun+2*time.Microsecond, c.now)
	require.Equal(t, before+20, leader.server.raft.LastIndex())
	require.Equal(t, before, leader.server.raft.CommitIndex())
}

func TestWaitingWritesGoToTheNextLeader(t *testing.T) {
	t.Parallel()
	leader, _, tokens := busyLeader(t)
	c := leader.c
	c.events = nil
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return e.Class == transport.Raft && (from == leader || to == leader)
	}
	c.until("it steps down", func() bool { return !leader.server.leads() })
	require.False(t, leader.server.proposals.due())
	c.intercept, leader.stuck = nil, false
	leader.write()
	for _, token := range tokens[busyFrom:] {
		require.Equal(t, wire.OK, leader.await(token).Code)
	}
}
