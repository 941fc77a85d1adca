package replica

import (
	"time"

	"concord/protocol"
	"concord/replica/stall"
)

// machineTimeouts is for how many election timeouts the state machine may make no progress before it counts as stuck.
// That is far longer than for the disk, because a slow command is usually as slow at the next leader.
const machineTimeouts = 5

const (
	diskStuck    = "a write to this server's log has not completed: is its disk stuck?"
	machineStuck = "this server's state machine makes no progress: is one of its methods, or a read, stuck?"
)

// stalls watches the work that the event loop waits for.
type stalls struct {
	disk, machine stall.Watch
	movedAt       time.Duration // when the state machine was last seen to make progress
	steps         uint64        // the applier's count then
}

// reason says what is stuck; "": nothing.
func (w *stalls) reason() string {
	switch {
	case w.disk.Stuck():
		return diskStuck
	case w.machine.Stuck():
		return machineStuck
	}
	return ""
}

func (s *server) machineMoved() {
	if s.stalls.movedAt = s.now; s.stalls.machine.Idle() {
		s.env.Log.Info("replica: the state machine makes progress again", "server", s.env.Self)
	}
}

// watchStalls returns when to look again.
func (s *server) watchStalls() time.Duration {
	return min(s.watchDisk(), s.watchMachine())
}

func (s *server) watchDisk() time.Duration {
	w := &s.stalls.disk
	if len(s.writes.Pending) > 0 {
		s.watch(w, s.writes.Pending[0].Begun, s.cfg.Raft.ElectionTimeout, diskStuck)
	} else if w.Idle() {
		s.env.Log.Info("replica: writes to the log complete again", "server", s.env.Self)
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
	s.watch(&w.machine, w.movedAt, machineTimeouts*s.cfg.Raft.ElectionTimeout, machineStuck)
	return min(w.machine.Due(), s.now+s.cfg.Raft.ElectionTimeout)
}

// watch reports work that is stuck, and makes a leader hand over. With a stuck disk it cannot vote for its successor,
// so it stays unless the others have shown that they commit without it.
func (s *server) watch(w *stall.Watch, since, limit time.Duration, what string) {
	if w.Busy(since, limit); s.now < w.Due() {
		return
	}
	st := s.raft.Status()
	report, handOver := w.Check(s.now, since, limit, s.leads() && (what != diskStuck || st.CommitIndex > st.StableIndex))
	if report {
		s.counters.Stalls++
		s.env.Log.Error("replica: "+what, "server", s.env.Self, "for", s.now-since, "leader", s.leads())
		s.explainAll(what)
	}
	if handOver && s.handOver(&st, "") {
		s.env.Log.Warn("replica: transferring leadership because this server is stuck", "server", s.env.Self)
	}
}
