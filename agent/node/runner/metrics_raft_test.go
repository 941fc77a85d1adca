package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/internal/telemetry"
	"concord/raft"
)

func TestReplicationIsTimedUntilTheFollowerHasTheEntries(t *testing.T) {
	t.Parallel()
	const follower, ms = "timed-follower", time.Millisecond
	report, err := telemetry.NewReporter(telemetry.Config{Others: true}, func(telemetry.Set) {})
	require.NoError(t, err)
	defer report.Close()
	var r replication
	send := func(now time.Duration, entries ...raft.Entry) {
		r.note(now, raft.Message{Type: raft.MsgAppend, Term: 2, To: follower, SentAt: now, Entries: entries})
	}
	respond := func(now, sentAt time.Duration, term, match uint64) {
		r.note(now, raft.Message{Type: raft.MsgAppendReply, Term: term, From: follower, SentAt: sentAt, Match: match})
	}
	send(10*ms, raft.Entry{Index: 5}, raft.Entry{Index: 6})
	send(11*ms, raft.Entry{Index: 7})
	send(12 * ms)
	respond(13*ms, 12*ms, 1, 9) // of an earlier term
	respond(14*ms, 12*ms, 2, 4) // the heartbeat overtakes the disk
	respond(15*ms, 12*ms, 2, 4) // a duplicate
	respond(19*ms, 11*ms, 2, 7)

	sums, s := map[string]float64{}, report.Summary()
	for _, v := range append(s.Samples, s.Counters...) {
		if v.DisplayLabels["peer_id"] == follower {
			sums[v.Name] = v.Sum
		}
	}
	require.Equal(t, map[string]float64{"raft.replication.heartbeat": 2, "raft.replication.appendEntries.rpc": 9,
		"raft.replication.appendEntries.logs": 3}, sums)
}
