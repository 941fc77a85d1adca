package walk

import (
	"concord/raft"
	"concord/raft/rafttest"
)

// aimed are the moves that lead into the situations of package situation. Each draws its details, so it stands for a
// family of schedules, and not for one known bug.
var aimed = []kind{
	{8, aim("depose the leader", depose)},
	{1, aim("let a commit overtake a read", overtakeRead)},
	{2, aim("let two candidates share a term", splitVote)},
	{2, aim("let two leaders take turns with entries", alternate(propose))},
	{3, aim("let two leaders take turns with changes", alternate(changeVoters))},
	{2, aim("lose the write of an entry", loseWrite)},
	{2, aim("lose a copy of a committed entry", loseCopy)},
	{2, aim("let removed voters meet a server that has lost its disk", forgetRemoval)},
	{3, aim("leave servers behind, and let one of them act", combine)},
}

// aim returns a move that begins in a working cluster, with its leader and another voter. The next moves inherit its
// partition and its late messages.
func aim(what string, move func(w *world, l, rival *rafttest.Server)) func(*world) {
	return func(w *world) {
		l := w.calm()
		if l == nil {
			return
		}
		if voters := w.otherVoters(l); len(voters) > 0 {
			w.note(nil, "steer: %s", what)
			move(w, l, voters[0])
			w.releaseDelayed()
			w.paused = nil
		}
	}
}

// overtakeRead delays the answer to a follower's read until the follower has missed a commit, and reads again.
func overtakeRead(w *world, l, follower *rafttest.Server) {
	w.delays = func(m *raft.Message) bool { return m.Type == raft.MsgReadIndexReply }
	w.do(read, follower)
	w.settle()
	w.split(follower)
	w.do(propose, l)
	w.settle()
	if w.reconnect(); w.rand.Chance(1, 2) {
		w.do(reboot, follower)
		w.await(w.cfg.ElectionTimeout, func() bool { return follower.Role().Leader != "" })
	}
	w.do(read, follower)
	w.releaseDelayed()
	w.settle()
}

// splitVote lets two servers campaign in one term. The voters hear one after the other, and may restart in between.
func splitVote(w *world, _, first *rafttest.Server) {
	voters := w.otherVoters(first)
	if len(voters) < 2 {
		return
	}
	second, voters := voters[0], voters[1:]
	w.delays = func(m *raft.Message) bool { return m.Type == raft.MsgVote }
	if !w.campaign(append(group{first}, voters...), raft.Candidate) {
		return
	}
	w.campaign(append(group{second}, voters...), raft.Candidate)
	for _, s := range voters {
		s.HoldDisk = w.rand.Chance(1, 3)
	}
	w.canvass(first, voters[:1+w.rand.IntN(len(voters))])
	if w.rand.Chance(2, 3) {
		w.do(reboot, voters...)
		w.Now += w.failoverTime()
	}
	w.canvass(second, voters)
}

// canvass lets only the delayed requests of one candidate reach some voters, perhaps twice. Old votes arrive too.
func (w *world) canvass(candidate *rafttest.Server, voters group) {
	w.split(append(group{candidate}, voters...)...)
	w.releaseDelayed()
	w.delays = func(m *raft.Message) bool {
		return m.Type != raft.MsgVoteReply && (m.Type != raft.MsgVote || m.From != candidate.ID)
	}
	w.duplicate()
	w.do(repeatOld, candidate)
	w.settle()
}

// alternate lets two servers lead in turn without hearing of each other, as in figure 8 of the paper. Each acts at
// once, and is cut off before it has sent anything, or midway, or at its first commit.
func alternate(act func(*world, *rafttest.Server)) func(w *world, l, rival *rafttest.Server) {
	return func(w *world, l, rival *rafttest.Server) {
		reached := group{rival}
		for turn := range uint64(3) {
			w.do(act, l)
			switch {
			case w.rand.Chance(2-turn, 3):
				reached = group{l}
			case w.rand.Chance(1, 4):
				reached = w.bareQuorum(l, reached...)
				w.split(reached...)
				w.proceed()
			default:
				reached = w.spread(l, reached...)
			}
			w.split(l)
			w.settle()
			if l, rival = rival, l; !w.campaign(w.bareQuorum(l, reached...), raft.Leader) {
				return
			}
		}
	}
}

// changeVoters asks for one or two changes at once, each of which moves the quorums.
func changeVoters(w *world, l *rafttest.Server) {
	for range oneOf(&w.rand, 1, 2) {
		id := oneOf(&w.rand, w.Servers...).ID
		c := raft.Change{Type: raft.AddVoter, Server: raft.Server{ID: id}}
		if member, known := l.Node.Server(id); !known {
			c.Type = raft.AddNonvoter
		} else if member.Suffrage == raft.Voter {
			c.Type = oneOf(&w.rand, raft.RemoveServer, raft.DemoteVoter)
		}
		w.proposeChange(l, c)
	}
}

// loseWrite sends an entry to a bare quorum, one of whom crashes before it has written it.
func loseWrite(w *world, l, rival *rafttest.Server) {
	quorum := w.bareQuorum(l, rival)
	victim := oneOf(&w.rand, quorum...)
	w.split(quorum...)
	w.note(victim, "hold disk=true")
	w.paused, victim.HoldDisk = w.allBut(l), true
	w.do(propose, l)
	w.duplicate()
	w.awaitCommit(l, w.cfg.ElectionTimeout)
	w.do(reboot, victim)
	w.outvote(rival, quorum.without(victim))
}

// loseCopy commits entries with as few servers as the leader will. Then one of them gets old messages again, or loses
// its disk, or both.
func loseCopy(w *world, l, rival *rafttest.Server) {
	w.do(propose, l)
	w.do(propose, l)
	holders := w.spread(l, rival)
	victim := holders[len(holders)-1]
	// The leader gets all responses, but no follower learns of the commit.
	for _, s := range holders[1:] {
		w.cutLink(l, s)
	}
	w.settle()
	if w.split(holders...); w.rand.Chance(1, 2) {
		w.do(wipe, victim)
	}
	w.do(repeatOld, victim)
	if w.settle(); runsEmpty(victim) && w.rand.Chance(1, 2) {
		w.refill(l, victim, 1)
	}
	w.outvote(rival, holders.without(victim))
}

// forgetRemoval removes the voters outside a bare quorum without their knowledge. One of the quorum loses its disk, and
// meets them again when it has only the part of the log in which they still vote.
func forgetRemoval(w *world, l, rival *rafttest.Server) {
	quorum := w.bareQuorum(l, rival)
	victim := quorum[len(quorum)-1]
	w.split(quorum...)
	w.paused = w.allBut(l)
	w.do(propose, l)
	for _, s := range w.otherVoters(l).without(quorum...) {
		w.proposeChange(l, raft.Change{Type: raft.RemoveServer, Server: raft.Server{ID: s.ID}})
		w.after(l)
		w.settle()
	}
	w.do(wipe, victim)
	w.refill(l, victim, oneOf(&w.rand, 1, rival.Node.LastIndex()))
	w.outvote(oneOf(&w.rand, rival, victim), quorum.without(victim))
}

// refill lets an empty server get the log up to an index, and perhaps restart then.
func (w *world) refill(l, empty *rafttest.Server, index uint64) {
	w.do((*world).demoteLostVoter, l)
	w.await(w.failoverTime(), func() bool { return empty.Node.LastIndex() >= index || !leads(l) })
	if w.rand.Chance(1, 2) {
		w.do(reboot, empty)
	}
}

// outvote lets a server campaign among all but those who have an entry that it lacks.
func (w *world) outvote(s *rafttest.Server, holders group) {
	w.campaign(append(group{s}, w.allBut(s).without(holders...)...), raft.Leader)
}
