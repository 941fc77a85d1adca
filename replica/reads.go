package replica

import (
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
)

// reads are the calls that wait for a read index, and then until it is applied (thesis section 6.4). Backups and
// changes of membership begin in the same way, so that they see the present state.
type reads struct {
	waiting, stale callList
	rounds         []readRound
	lastID         uint64
	retryAt        time.Duration
}

// readRound are calls that share a read index.
type readRound struct {
	id    uint64
	index uint64 // 0: not known yet
	calls []*protocol.Call
}

// maxReadRounds bounds the rounds that wait. Further calls share the next one.
const maxReadRounds = 64

func (s *server) askForReads() {
	r := &s.reads
	switch {
	case len(r.waiting.calls) == 0 || s.view.Leader == "":
	case len(r.rounds) >= maxReadRounds:
		r.retryAt = protocol.Never
	case s.now >= r.retryAt:
		r.lastID++
		r.rounds = append(r.rounds, readRound{id: r.lastID, calls: r.waiting.take()})
		s.raft.ReadIndex(s.now, r.lastID)
	}
}

func (s *server) onReadIndex(state raft.ReadState) {
	r := &s.reads
	i := slices.IndexFunc(r.rounds, func(round readRound) bool { return round.id == state.ID })
	if state.Err == nil {
		r.rounds[i].index = state.Index
		return
	}
	r.waiting.add(r.rounds[i].calls...)
	r.rounds, r.retryAt = slices.Delete(r.rounds, i, i+1), s.now+s.cfg.Raft.HeartbeatInterval
}

func (s *server) serveReads() {
	r := &s.reads
	if s.cluster() == "" || s.stalls.disputed {
		return
	}
	s.serve(r.stale.take())
	// The leader reaches a new server before it has committed that server's addition. After a read here, a caller
	// expects Remove and Transfer to find this server.
	if !s.hasJoined() {
		return
	}
	r.rounds = slices.DeleteFunc(r.rounds, func(round readRound) bool {
		ready := round.index != 0 && round.index <= s.applied.Meta.Index
		if ready {
			s.serve(round.calls)
			r.retryAt = 0
		}
		return ready
	})
}

// hasJoined tells whether this server has applied its own addition to the cluster.
func (s *server) hasJoined() bool {
	_, member := s.applied.Meta.Config.Server(s.self.ID)
	return member || slices.Contains(s.applied.Removed, s.self.ID)
}

func (s *server) serve(calls []*protocol.Call) {
	for _, c := range calls {
		switch requestOf(c).kind {
		case readRequest, staleRequest:
			c.Respond(s.applier.gate)
		case backupRequest:
			s.backups = append(s.backups, c)
		default:
			s.addGoal(c)
		}
	}
}
