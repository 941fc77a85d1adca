package node

import (
	"errors"
	"slices"

	"concord/agent/node/disks"
	"concord/agent/node/machine"
	"concord/raft"
)

// ErrDropState stops a server to have its driver delete the state, and start it again.
var ErrDropState = disks.ErrDropState

// reportDamagedLog logs at the start that the log has lost its end, or may have.
func (n *Node) reportDamagedLog(disk *Disk) {
	if disk.LostLastBatch {
		n.log(Error, "raft", "the last batch of the raft log was damaged, and is dropped: its writes are lost unless the "+
			"state or another server has them. Test the disk")
	} else if disk.StateAhead {
		n.log(Warn, "raft", "the raft log ended before the state: unless this server stopped while it installed a "+
			"snapshot, the log has lost its end. Test the disk")
	}
}

// checkRepair takes the next step in the repair of the state. A stateless server applies no entry, so it learns of a
// new configuration only here.
func (s *server) checkRepair() {
	if s.repair.IsStateless() && !slices.Equal(s.config.Servers, s.raft.Status().Config.Servers) {
		s.learnAddresses()
	}
	s.carryOut(s.repair.Check(s.diskFacts()))
}

func (s *server) onSpareChecked(d *FetchDone) {
	spare, err := d.Meta, d.Err
	if errors.Is(err, machine.ErrNoSpare) {
		spare, err = raft.SnapshotMeta{}, nil
	}
	s.carryOut(s.repair.OnSpareChecked(s.n.now, spare, err))
}

// declinesForRepair tells whether a stateless server has no memory for the entries of a message.
func (s *server) declinesForRepair(m *raft.Message) bool {
	return s.raft.LogMemory() > s.n.cfg.Bounds.CommittedBytes &&
		s.repair.Declines(m, s.checkups.of(m.From).condition.PendingConfig)
}

// pendingConfig is the membership change that a damaged leader has yet to commit; 0: there is none. That change may
// admit or promote the only server with a whole state.
func (s *server) pendingConfig() uint64 {
	if s.leads() && s.repair.IsNeeded() {
		if st := s.raft.Status(); !st.ConfigCommitted {
			return st.ConfigIndex
		}
	}
	return 0
}

// statelessBlocker says why there is no leader, if the voters could elect one, but no server that could win has a state.
func (s *server) statelessBlocker() Blocker {
	if !s.repair.IsMissing() && !s.quorum.lately(s.repair.StatelessLeaderAt()) {
		return Blocker{}
	}
	cause := "no cluster leader, because the server with the newest log has no state"
	if s.repair.IsMissing() {
		cause = "no cluster leader, and this server has its log but no state"
	}
	return Blocker{StateMissing, cause, stateMissingRemedy, nil}
}
