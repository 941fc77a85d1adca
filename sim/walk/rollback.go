package walk

import (
	"concord/raft"
	"concord/raft/rafttest"
)

func storeTestimony(w *world, s *rafttest.Server) {
	w.note(s, "store the testimony")
	s.StoreTestimony()
}

// rollBack reverts a disk within what Raft promises: a witness shows the server an entry that it lacks, before the server
// votes or acknowledges. If there is no such witness, the move may take a new image. Every server that has never lost or
// reverted its disk checks by itself that nobody finds it rolled back.
func rollBack(w *world, s *rafttest.Server) {
	m, found := w.witnessAgainst(s)
	if !found || w.disksToLose == 0 {
		if !s.HasImage() || w.rand.Chance(1, 4) {
			w.note(s, "take an image")
			s.TakeImage()
		}
		return
	}
	w.disksToLose--
	w.note(s, "revert to the image, which lacks %d/%d as %s knows", m.Reached.Index, m.Reached.Term, m.From)
	w.Now += eventTime // a trace leaves out a state that equals the last one, timeout included
	s.Revert()
	w.start(s)
	s.Do(func(n *raft.Node) { n.Step(s.Now(), m) })
	for s.Work(); s.Write(); {
	}
	w.after(s)
	// The next moves should meet it at any step of its admission.
	for left := w.rand.IntN(60); left > 0 && needsAdmission(s); left-- {
		if l := w.Leader(); l != nil {
			w.demoteLostVoter(l)
		}
		w.Now += eventTime
		w.event()
	}
}

// witnessAgainst returns the message with which a running server would find out the image of s.
func (w *world) witnessAgainst(s *rafttest.Server) (m raft.Message, found bool) {
	for _, other := range w.Servers {
		if other == s || other.Node == nil {
			continue
		}
		for _, reach := range other.Node.Testimony().Disks {
			if reach.ID == s.ID && s.ImageLacks(reach.Position) {
				return raft.Message{Type: raft.MsgWitness, From: other.ID, To: s.ID, Reached: reach.Position}, true
			}
		}
	}
	return m, false
}

// needsAdmission tells whether a running server counts as having lost its disk.
func needsAdmission(s *rafttest.Server) bool {
	return runsEmpty(s) || s.Node != nil && s.Node.Status().RolledBack
}
