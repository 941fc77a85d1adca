package walk

import (
	"slices"

	"concord/raft"
	"concord/raft/rafttest"
)

// damaging are the moves that a walk with Damage has besides the others.
var damaging = []kind{
	{1, at(anyone, loseState)}, {1, at(leader, loseState)}, {1, at(anyone, loseLog)}, {2, at(anyone, pause)},
	{2, at(anyone, resume)}, {2, at(anyone, installSpare)}, {2, at(leader, (*world).findSuccessor)},
	{2, at(anyone, compact)}, {4, at(anyone, storeCommit)},
	{2, at(anyone, storeTestimony)}, {4, at(anyone, rollBack)},
}

// loseState may take the last state. The cluster may then stop, but must stay safe. A state that only failed to read
// for a while is still a spare.
func loseState(w *world, s *rafttest.Server) {
	whole := w.rand.Chance(1, 2)
	w.note(s, "lose the state, spare=%t", whole)
	if s.LoseState(); !whole {
		s.DropSpare()
	}
	w.start(s)
}

func loseLog(w *world, s *rafttest.Server) { w.loseDisk(s, "lose the log", s.LoseLog) }

// storeCommit lets a server restart with a commit index that is ahead of its state.
func storeCommit(w *world, s *rafttest.Server) {
	w.note(s, "store the commit index")
	s.StoreCommit()
}

func pause(w *world, s *rafttest.Server) {
	w.note(s, "pause")
	s.SetPaused(true)
}

func resume(w *world, s *rafttest.Server) {
	w.note(s, "resume")
	s.SetPaused(false)
}

func installSpare(w *world, s *rafttest.Server) {
	if s.Spare() > 0 {
		w.note(s, "install the spare %d", s.Spare())
		s.InstallSpare()
	}
}

// findSuccessor does what agents do beside a stateless leader. Beside any other, they wait for its snapshot.
func (w *world) findSuccessor(l *rafttest.Server) {
	status := l.Node.Status()
	if status.Role != raft.Leader || !status.Stateless {
		return
	}
	w.demoteLostVoter(l)
	for _, f := range status.Followers {
		if !f.Voter && !f.Stateless && f.Match == status.LastIndex {
			w.proposeChange(l, raft.Change{Type: raft.AddVoter, Server: raft.Server{ID: f.ID}})
		}
	}
	for _, s := range w.Servers {
		if s.Node != nil && (runsEmpty(s) || s.Node.Status().Stateless) {
			resume(w, s)
			installSpare(w, s)
			w.after(s)
		}
	}
}

// reachesState tells whether a member has a state that the logs of a quorum reach back to. The fault model promises
// progress only then.
func (w *world) reachesState(c raft.Configuration) bool {
	if !slices.ContainsFunc(w.Servers, func(s *rafttest.Server) bool { return !s.HasState() }) {
		return true // any leader can send its own
	}
	return slices.ContainsFunc(c.Servers, func(member raft.Server) bool {
		holder := w.Server(member.ID)
		if holder.Node == nil || w.minority.has(holder) {
			return false
		}
		index := holder.Applied()
		if !holder.HasState() || runsEmpty(holder) {
			if index = holder.Spare(); index == 0 || index+1 < holder.Node.Status().FirstIndex {
				return false
			}
		}
		// A holder without a vote needs a commit for its promotion, before any server can get a snapshot.
		votes := member.Suffrage == raft.Voter && !needsAdmission(holder)
		return w.isQuorum(c, func(s *rafttest.Server) bool {
			if !w.hasLog(s) {
				return false
			}
			log := s.Node.Status()
			return log.FirstIndex <= index+1 && (votes || log.CommitIndex >= index)
		})
	})
}
