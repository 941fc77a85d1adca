package walk

import (
	"concord/raft"
	"concord/raft/rafttest"
)

// combine leads from one situation into another. The leader first leaves some servers behind, by changes of the voters or
// by a change of the term. One of these servers then reads or campaigns, and may catch up meanwhile.
func combine(w *world, l, _ *rafttest.Server) {
	behind := oneOf(&w.rand, outrunByChanges, outrunByChanges, outrunByElection)(w, l)
	if len(behind) > 0 {
		oneOf(&w.rand, readBehind, readBehind, campaignBehind)(w, behind)
	}
}

// outrunByChanges takes the votes of the servers outside a bare quorum without their knowledge, again and again. In the
// end these servers are a quorum of the configuration that the first of them knows.
func outrunByChanges(w *world, l *rafttest.Server) (behind group) {
	first := l.Node.Status().Config
	for range maxServers {
		lost := w.otherVoters(l).without(w.bareQuorum(l, behind...)...)
		if len(lost) == 0 { // with two voters, the other must agree to its own demotion
			lost = w.otherVoters(l).without(behind...)
		}
		if len(lost) == 0 || !leads(l) || w.isQuorum(first, behind.has) {
			break
		}
		behind = append(behind.without(lost[0]), lost[0])
		w.split(behind...)
		w.proposeChange(l, raft.Change{Type: raft.DemoteVoter, Server: raft.Server{ID: lost[0].ID}})
		w.after(l)
		w.settle()
	}
	w.do(propose, l)
	w.settle()
	return behind
}

// outrunByElection lets the voters outside the leader's minority elect a successor, and commit.
func outrunByElection(w *world, l *rafttest.Server) group {
	heir := w.otherVoters(l)[0]
	voters := w.bareQuorum(heir, l)
	if !w.campaign(voters, raft.Leader) {
		return nil
	}
	w.do(propose, heir)
	w.awaitCommit(heir, w.failoverTime())
	return w.allBut(voters...)
}

// readBehind lets the servers that are behind confirm each other's reads. Then the leader reaches them again, and their
// timers are late, so that they catch up before they repeat anything.
func readBehind(w *world, behind group) {
	w.do(read, behind...)
	w.settle()
	w.reconnect()
	w.paused = behind
	w.runFor(w.cfg.ElectionTimeout)
}

func campaignBehind(w *world, behind group) {
	first := oneOf(&w.rand, behind[0], oneOf(&w.rand, behind...))
	if w.campaign(append(group{first}, behind.without(first)...), raft.Leader) {
		w.do(propose, first)
		w.awaitCommit(first, w.failoverTime())
	}
}
