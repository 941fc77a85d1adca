package raft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// Around the default LeaseTimeout of 300 ms.
var (
	faster = raft.Config{ElectionTimeout: 200 * time.Millisecond, LeaseTimeout: 100 * time.Millisecond}
	slower = raft.Config{ElectionTimeout: 3 * time.Second, LeaseTimeout: time.Second}
)

func TestRetimeNeverLengthensALease(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	for _, step := range []struct {
		timing          raft.Config
		election, lease time.Duration
	}{{slower, 3000, 270}, {faster, 1000, 90}, {slower, 3000, 90}} {
		election, err := s.n.Retime(s.now, step.timing)
		require.NoError(t, err)
		require.Equal(t, step.election*time.Millisecond, election)
		s.ack("b")
		until, _, _ := s.n.Lease(s.now)
		require.Equal(t, step.lease*time.Millisecond, until-s.now)
	}
}

func TestRetimeNeverShortensAPromise(t *testing.T) {
	t.Parallel()
	for promise, timing := range map[time.Duration]raft.Config{300 * time.Millisecond: faster, time.Second: slower} {
		s := start(t)
		_, err := s.n.Retime(s.now, timing)
		require.NoError(t, err)
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 1, PrevTerm: 1})
		require.GreaterOrEqual(t, s.n.NextDeadline()-s.now, max(promise, timing.ElectionTimeout))
		s.n.LeaderConnectionLost(s.now) // so only the promise delays the campaign
		require.InDelta(t, promise+40*time.Millisecond, s.n.NextDeadline()-s.now, float64(40*time.Millisecond))
	}
}

func TestRetimeRefusesHeartbeatsThatKeepNoLease(t *testing.T) {
	t.Parallel()
	s, rare := start(t), slower
	rare.HeartbeatInterval = 500 * time.Millisecond
	_, err := s.n.Retime(s.now, rare)
	require.ErrorContains(t, err, "LeaseTimeout (300ms) must be longer than HeartbeatInterval (500ms)")
}
