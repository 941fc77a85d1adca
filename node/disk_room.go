package node

import (
	"errors"
	"slices"
	"time"

	"concord/catalog/level"
	"concord/node/forward"
	"concord/raft"
	raftquorum "concord/raft/quorum"
	"concord/wire"
)

// ErrDropState ends a server whose old state takes the room of the one that it needs. The driver deletes that state, and
// starts the server again with its log.
var ErrDropState = errors.New("this server needs the leader's state, and its disk has no room for two states")

// shortage is a snapshot that did not fit. See "A snapshot on a full disk" in datadir/DESIGN.md.
type shortage struct {
	term   uint64        // of the leader that sent it
	until  time.Duration // when the next one is tried
	config raft.Configuration
}

// foundNoRoom takes a chunk that the disk has refused.
func (r *repair) foundNoRoom(w *raft.ChunkWrite) {
	s := r.s
	s.n.log(Error, "server", "the disk has no room for the state that this server needs: see 'The disks are full' in the "+
		"outage guide")
	if w.Own {
		return
	}
	r.shortage = shortage{w.Leader, s.n.now + repairRetry, w.Meta.Config}
	if !r.isNeeded() && s.applied >= s.raft.Status().FirstIndex {
		s.compact.dropAll()
	}
}

// lacksRoom tells whether snapshots are ignored for now, because the leader repeats a refused one at once.
func (r *repair) lacksRoom() bool { return r.shortage.term == r.s.term && r.s.n.now < r.shortage.until }

// wantsDrop tells whether an old state is in the way of one that the leader would send. Meanwhile this server reports
// its state as damaged, so no two servers count on each other's.
func (r *repair) wantsDrop() bool {
	s := r.s
	switch {
	case !r.lacksRoom() && (!r.isNeeded() || r.isStateless() || s.space.fitsCopy()):
		return false
	case s.leader == "" || s.leads() || s.levelOf(s.leader) < level.Concord5:
		return false
	case r.logDamage != nil && r.logDamage() != nil: // a restart would cost the log
		return false
	case r.missing || s.applied == 0:
		return s.n.cfg.SpareState
	case isExhausted(s.n.Space()): // the last flush might fail
		return false
	}
	return r.isNeeded() || s.raft.Status().FirstIndex > 1 // a complete log would build the same state again
}

// makeRoom gives up the old state if the leader and enough other voters for a quorum have whole ones. It asks anew,
// because a checkup may be older than another server's wish to do the same, and an empty server has none.
func (r *repair) makeRoom() {
	s := r.s
	if s.n.now < r.dropAt || !r.wantsDrop() {
		return
	}
	r.dropAt = s.n.now + checkupInterval
	config, term, until := s.config, s.term, r.shortage.until
	if r.lacksRoom() { // this server's own may be long out of date
		config = r.shortage.config
	}
	var whole []raft.ID
	for _, id := range config.VoterIDs() {
		if id == s.n.cfg.Raft.ID || s.addrs[id] == "" {
			continue
		}
		s.n.askAt(s.addrs[id], &wire.WhoAreYou{}, checkupInterval, func(resp *wire.Response) {
			if !isFrom(resp, id) || !hasVerifiedState(resp) || s.term != term || r.shortage.until != until || !r.wantsDrop() {
				return
			}
			if whole = append(whole, id); len(whole) >= raftquorum.Size(config.Voters()) && slices.Contains(whole, s.leader) {
				s.n.env.Stop(ErrDropState)
			}
		})
	}
}

// hasVerifiedState tells whether a server reports a state that is whole and current, and would outlast a restart.
func hasVerifiedState(resp *wire.Response) bool {
	c := resp.Reply.Condition
	if c == nil || c.Damaged || resp.Reply.Left || !resp.KnownLeader || resp.LastContact >= forward.MaxAge {
		return false
	}
	v := c.Verification
	return v != nil && v.Completed && !v.Overdue && !v.LogDamaged
}
