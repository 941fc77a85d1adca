package runner

import (
	"sync"
	"time"

	"concord/agent/internal/telemetry"
	"concord/raft"
)

// followerMetrics are those that a leader has of one follower.
type followerMetrics struct {
	heartbeats, appends *telemetry.Timer
	entries             *telemetry.Counter
}

// maxFollowerMetrics bounds the followers with series of their own, since a series stays for the life of the process.
// Later ones share the label "other".
const maxFollowerMetrics = 64

var followers = struct {
	sync.Mutex
	byID map[raft.ID]*followerMetrics
}{byID: map[raft.ID]*followerMetrics{}}

func metricsOf(id raft.ID) *followerMetrics {
	followers.Lock()
	defer followers.Unlock()
	if followers.byID[id] == nil && len(followers.byID) >= maxFollowerMetrics {
		id = "other"
	}
	if followers.byID[id] == nil {
		peer := telemetry.Label{Name: "peer_id", Value: string(id)}
		followers.byID[id] = &followerMetrics{
			heartbeats: telemetry.NewTimer("raft.replication.heartbeat",
				"Time from the leader's heartbeat until a follower's response.", peer),
			appends: telemetry.NewTimer("raft.replication.appendEntries.rpc",
				"Time from sending entries until the leader learns that a follower has them on disk.", peer),
			entries: telemetry.NewCounter("raft.replication.appendEntries.logs",
				"Entries that the leader sent to a follower.", peer),
		}
	}
	return followers.byID[id]
}

// replication times the appends of a leader in its present term. Appends are pipelined and their responses are merged,
// so it times one append with entries at a time for each follower. Only the loop calls it.
type replication struct {
	term      uint64
	followers map[raft.ID]*awaited
}

// awaited is what a follower has not responded to.
type awaited struct {
	*followerMetrics
	heartbeat time.Duration // the SentAt of the last one; 0: none
	last      uint64        // the last index of the timed append; 0: none
	sent      time.Duration // when that left
}

// note is node.Config.Appends.
func (r *replication) note(now time.Duration, m raft.Message) {
	if m.Type == raft.MsgAppend {
		r.sent(now, &m)
	} else if a := r.followers[m.From]; a != nil && m.Term == r.term {
		a.responded(now, &m)
	}
}

func (r *replication) sent(now time.Duration, m *raft.Message) {
	if m.Term != r.term || r.followers == nil {
		r.term, r.followers = m.Term, map[raft.ID]*awaited{}
	}
	a := r.followers[m.To]
	if a == nil {
		a = &awaited{followerMetrics: metricsOf(m.To)}
		r.followers[m.To] = a
	}
	if len(m.Entries) == 0 {
		a.heartbeat = m.SentAt
		return
	}
	a.entries.Add(len(m.Entries))
	if a.last == 0 {
		a.last, a.sent = m.Entries[len(m.Entries)-1].Index, now
	}
}

func (a *awaited) responded(now time.Duration, m *raft.Message) {
	if a.heartbeat != 0 && m.SentAt == a.heartbeat {
		a.heartbeats.Add(now - a.heartbeat)
		a.heartbeat = 0
	}
	if m.Reject {
		a.last = 0
	} else if a.last != 0 && m.Match >= a.last {
		a.appends.Add(now - a.sent)
		a.last = 0
	}
}
