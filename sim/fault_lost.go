package sim

import (
	"concord/internal/prng"
	"concord/raft"
	"concord/swim"
)

// DiskLoss says when a fault may take a server's data away. docs/fault-model.md has the promises that it refers to.
type DiskLoss string

const (
	// LoseSpare takes only a disk that the leader can spare at once, so that the workloads soon go on.
	LoseSpare DiskLoss = ""
	// LoseMinority takes any disk at any time, as far as progress is promised.
	LoseMinority DiskLoss = "minority"
	// LoseMajority goes on beyond that. A run that ends without a quorum of disks has to show only safety.
	LoseMajority DiskLoss = "majority"
)

// losingDisks is the preset "disks". Most presets destroy only a disk that the leader can spare at once. This preset
// goes as far as docs/fault-model.md: it destroys or reverts any minority of the disks at any moment, also without a
// leader, during a change of membership, and while the other voters are behind. Every fourth seed may take all disks but
// one. Without a quorum the cluster need not converge, but the invariants and linearizability must hold.
func losingDisks(seed uint64) Options {
	r := prng.New(seed).Fork("options/disks")
	o := base("disks", seed, r)
	o.Servers, o.Faults.DiskLoss, o.Faults.LossPercent = 3+r.IntN(3), LoseMinority, r.Uint64N(5)
	o.Faults.Every["wipe"] = r.Duration(300*ms, 3*second)
	if seed%4 == 0 {
		o.Faults.DiskLoss, o.Faults.Every["wipe"] = LoseMajority, r.Duration(2*second, 5*second)
	}
	for _, kind := range []string{"replace", "disk-corrupt", "leave", "crash", "crash-leader", "crash-writing",
		"power-loss", "partition", "isolate-leader", "one-way", "pause", "disk-stall", "transfer", "hold", "twin",
		"namesake"} {
		if every := r.Duration(2*second, 8*second); r.Chance(1, 3) {
			o.Faults.Every[kind] = every
		}
	}
	for _, kind := range []string{"revert", "revert-vm", "old-copy"} {
		if kr := r.Fork(kind); kr.Chance(1, 2) || kind == "revert" && seed%8 == 0 {
			o.Faults.Every[kind] = kr.Duration(second, 4*second)
		}
	}
	if seed%8 == 0 { // wipes would leave the rollbacks no majority to take
		delete(o.Faults.Every, "wipe")
	}
	o.Faults.Impatient = o.hasFault("twin", "namesake", "old-copy")
	return o
}

// mayLoseData tells whether a fault may take a server's disks, or make it leave.
func (w *World) mayLoseData(h *Host) bool {
	switch w.Options.Faults.DiskLoss {
	case LoseMinority:
		return w.isQuorumOfDisks(w.keepingData(h))
	case LoseMajority: // one founding: if all servers were empty, they would bootstrap again
		return len(w.keepingData(h)) > 0
	}
	return w.leaderCanSpare(h)
}

// keepingData lists the servers that do not leave, and whose disks are not lost. A disk counts as lost until its server
// has caught up.
func (w *World) keepingData(except *Host) (ids []raft.ID) {
	for _, h := range w.hosts[:w.Options.Servers] {
		end := h.disk.synced.end()
		whole := end.Term > 0 && !end.Before(h.disk.hard.Admission) && h.disk.lostTail.Before(end) && !h.disk.unaware
		if h != except && !h.doomed && !h.leaving && whole {
			ids = append(ids, h.raftID())
		}
	}
	return ids
}

// isQuorumOfDisks tells whether progress is promised with only these servers. They must be a quorum before and after
// each change of membership that may still commit.
func (w *World) isQuorumOfDisks(servers []raft.ID) bool {
	for _, e := range w.checks.uncommitted {
		if !w.survivesPromotion(*e.Config, servers) {
			return false
		}
	}
	return w.survivesPromotion(w.checks.change.Newest(), servers)
}

// survivesPromotion tells whether the servers are a quorum, also with one more voter. A leader may promote a nonvoter
// just after that has lost its disk, because it cannot know yet.
func (w *World) survivesPromotion(c raft.Configuration, servers []raft.ID) bool {
	for _, s := range c.Servers {
		if next, err := c.With(raft.Change{Type: raft.AddVoter, Server: s}); err == nil && !w.Options.canLead(next, servers) {
			return false
		}
	}
	return w.Options.canLead(c, servers)
}

// hasLostQuorum tells whether so many disks are lost that no progress is promised.
func (w *World) hasLostQuorum() bool {
	return w.Options.Faults.DiskLoss == LoseMajority && !w.isQuorumOfDisks(w.keepingData(nil))
}

// restWithoutQuorum gives such a cluster the time to do wrong, and checks what its clients have seen.
func (w *World) restWithoutQuorum() {
	w.cover("a quorum of disks is lost")
	w.RunUntil(w.Now() + 10*second)
	for _, a := range w.actors {
		a.stop()
	}
	w.RunUntil(w.Now() + 20*second)
	for _, d := range w.worlds {
		if w.failure == nil {
			d.checkHistory()
		}
	}
}

// leaderCanSpare asks for more than progress needs: without this server, a quorum must have everything that was ever
// committed, and no change of membership may be under way. The leader is about to remove those that it believes to have
// left, also if that is a forgery.
func (w *World) leaderCanSpare(h *Host) bool {
	leader := w.leader()
	if leader == nil || !h.server {
		return false
	}
	st, _ := leader.node.RaftStatus()
	if st.ConfigIndex > st.CommitIndex {
		return false
	}
	index, term := w.checks.completeness.Newest()
	var have []raft.ID
	for _, o := range w.hosts[:w.Options.Servers] {
		m, known := leader.node.Member(o.name)
		stays := !o.doomed && !o.leaving && (!known || m.State != swim.StateLeft)
		if o != h && stays && o.disk.synced.has(index, term) {
			have = append(have, o.raftID())
		}
	}
	return w.Options.canLead(st.Config, have)
}
