package replica

import (
	"time"

	"concord/protocol"
	"concord/raft"
	"concord/replica/stall"
)

// machineTimeouts is for how many election timeouts the state machine may make no progress before it counts as stuck.
// That is far longer than for the disk, because users may well have commands and reads of a second or two.
const machineTimeouts = 5

const (
	diskStuck     = "a write to this server's log has not completed: is its disk stuck?"
	machineStuck  = "this server's state machine makes no progress: is one of its methods, or a read, stuck?"
	machineBehind = "this server's state machine is far behind the log: is it too slow for the load?"
	backupStuck   = "a Backup holds the state machine's snapshot, and replication waits for it: is its writer stuck?"
)

// stalls watches the work that the event loop waits for.
type stalls struct {
	disk, machine, backup stall.Watch
	movedAt               time.Duration // when the state machine was last seen to make progress
	steps                 uint64        // the applier's count then
	disputed              bool          // the server proposes and reads nothing until its results are confirmed
}

// reason says what is stuck; "": nothing.
func (w *stalls) reason() string {
	switch {
	case w.disk.Stuck():
		return diskStuck
	case w.machine.Stuck():
		return machineStuck
	case w.disputed:
		return resultsDisputed
	case w.backup.Stuck():
		return backupStuck
	}
	return ""
}

// stalled says what is stuck or far behind; "": nothing.
func (s *server) stalled() string {
	if why := s.stalls.reason(); why != "" || !s.lagging.behind {
		return why
	}
	return machineBehind
}

func (s *server) diskMoved() {
	if s.stalls.disk.Moved() {
		s.env.Log.Info("replica: writes to the log complete again", "server", s.env.Self)
	}
}

func (s *server) machineMoved() {
	if s.stalls.movedAt = s.now; s.stalls.machine.Idle() {
		s.env.Log.Info("replica: the state machine makes progress again", "server", s.env.Self)
	}
}

// watchStalls returns when to look again.
func (s *server) watchStalls() time.Duration {
	return min(s.watchDisk(), s.watchMachine(), s.watchLag(), s.watchBackup())
}

// watchBackup only reports, because the caller's context decides how long a backup may take.
func (s *server) watchBackup() time.Duration {
	w, t := &s.stalls.backup, &s.transfers
	if s.snapshots.lent && (t.last != nil || len(t.waiting) > 0) {
		s.watch(w, s.snapshots.lentAt, machineTimeouts*s.cfg.Raft.ElectionTimeout, backupStuck)
	} else {
		w.Idle()
	}
	return w.Due()
}

func (s *server) watchDisk() time.Duration {
	w := &s.stalls.disk
	if len(s.writes.Pending) == 0 {
		w.Idle()
	} else if s.watch(w, s.writes.OwedSince(), s.cfg.Raft.ElectionTimeout, diskStuck) {
		// This server cannot vote for a successor. So it stays unless the others have shown that they commit without it.
		if st := s.raft.Status(); st.CommitIndex > st.StableIndex {
			s.giveWay(&st, "")
		}
	}
	return w.Due()
}

// watchMachine also tells a job that has run for a while to end soon, so that its first results do not wait for its
// last.
func (s *server) watchMachine() time.Duration {
	w, hurryAt := &s.stalls, s.begun+s.cfg.Raft.HeartbeatInterval/2
	switch {
	case !s.busy:
		s.machineMoved()
		return protocol.Never
	case s.now < hurryAt:
		return hurryAt
	}
	s.applier.hurry.Store(true)
	if steps := s.applier.steps.Load(); steps != w.steps {
		w.steps = steps
		s.machineMoved()
	}
	s.watch(&w.machine, w.movedAt, s.lagLimit(), machineStuck) // watchLag offers the leadership
	return min(w.machine.Due(), s.now+s.cfg.Raft.ElectionTimeout)
}

// watch reports work that is stuck, and tells whether this server should offer its leadership to another.
func (s *server) watch(w *stall.Watch, since, limit time.Duration, what string) bool {
	if w.Busy(since, limit); s.now < w.Due() {
		return false
	}
	report, offer := w.Check(s.now, since, limit, s.leads())
	if report {
		s.counters.Stalls++
		s.env.Log.Error("replica: "+what, "server", s.env.Self, "for", s.now-since, "leader", s.leads())
		s.explainAll(what)
	}
	return offer
}

func (s *server) giveWay(st *raft.Status, to raft.ID) (begun bool) {
	if begun = s.handOver(st, to); begun {
		s.env.Log.Warn("replica: transferring leadership because this server is stuck or far behind", "server", s.env.Self,
			"reason", s.stalled())
	}
	return begun
}
