package runner

import (
	"sync/atomic"
	"time"

	"concord/agent/internal/telemetry"
	"concord/agent/node"
	"concord/raft"
)

var (
	logWrites = telemetry.NewTimer("raft.leader.dispatchLog", "Time to write a batch of entries to the log on disk.")
	followed  = telemetry.NewTimer("raft.rpc.appendEntries",
		"Time for a follower to write a batch of the leader's entries.")
	commits = telemetry.NewTimer("raft.commitTime",
		"Time from the leader's proposal of a batch of writes until it is committed.")
	applied = telemetry.NewTimer("raft.fsm.apply", "Time to apply committed entries to the state.")
)

// Work is what the threads of a server did since its start.
type Work struct {
	Loop, Applying  time.Duration // while the node's loop worked, and the applier
	Groups, Written uint64        // groups of entries written to the log, and the entries in them
	Batches, Served uint64        // batches of entries given to the state machine, and the entries in them
}

// counts has the numbers of Work.
type counts struct{ loop, applying, groups, written, batches, served atomic.Uint64 }

// Work returns what has been done so far.
func (r *Runner) Work() Work {
	w := &r.work
	return Work{time.Duration(w.loop.Load()), time.Duration(w.applying.Load()), w.groups.Load(), w.written.Load(),
		w.batches.Load(), w.served.Load()}
}

// wrote notes a group of entries in the log.
func (r *Runner) wrote(tasks []node.PersistTask, begun time.Time) {
	n := 0
	for i := range tasks {
		n += len(tasks[i].Entries)
	}
	if n == 0 {
		return
	}
	took := time.Since(begun)
	logWrites.Add(took)
	if !r.Leads() {
		followed.Add(took)
	}
	r.work.groups.Add(1)
	r.work.written.Add(uint64(n))
}

// proposal is a group of entries that the leader proposed, by the index of the last one.
type proposal struct {
	last uint64
	at   time.Duration
}

// proposing notes entries that this server writes. The loop calls it.
func (r *Runner) proposing(entries []raft.Entry) {
	if len(entries) == 0 {
		return
	}
	if !r.Leads() {
		r.proposed = r.proposed[:0]
		return
	}
	r.proposed = append(r.proposed, proposal{entries[len(entries)-1].Index, r.now()})
}

// committed notes entries that a majority has. The loop calls it.
func (r *Runner) committed(entries []raft.Entry) {
	if len(entries) == 0 {
		return
	}
	r.work.batches.Add(1)
	r.work.served.Add(uint64(len(entries)))
	n := 0
	for ; n < len(r.proposed) && r.proposed[n].last <= entries[len(entries)-1].Index; n++ {
		commits.Add(r.now() - r.proposed[n].at)
	}
	r.proposed = append(r.proposed[:0], r.proposed[n:]...)
}
