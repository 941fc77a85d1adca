package replica

import (
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
)

// reads are the calls that wait for a read index, and then until it is applied (thesis section 6.4). Backups and
// changes of membership begin in the same way, so that they see the present state. The latter wait only until the
// index is committed here.
type reads struct {
	waiting, stale callList
	rounds         []readRound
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

func (r *reads) calls() []*protocol.Call {
	calls := slices.Concat(r.waiting.calls, r.stale.calls)
	for _, round := range r.rounds {
		calls = append(calls, round.calls...)
	}
	return calls
}

func (r *reads) due() time.Duration {
	if len(r.waiting.calls) == 0 {
		return protocol.Never
	}
	return r.retryAt
}

func (s *server) askForReads(r *reads) {
	switch {
	case len(r.waiting.calls) == 0 || s.view.Leader == "":
	case len(r.rounds) >= maxReadRounds:
		r.retryAt = protocol.Never
	case s.now >= r.retryAt:
		s.lastReadID++
		r.rounds = append(r.rounds, readRound{id: s.lastReadID, calls: r.waiting.take()})
		s.raft.ReadIndex(s.now, s.lastReadID)
	}
}

func (s *server) onReadIndex(state raft.ReadState) {
	r, asked := &s.reads, func(round readRound) bool { return round.id == state.ID }
	if slices.ContainsFunc(s.orders.rounds, asked) {
		r = &s.orders
	}
	i := slices.IndexFunc(r.rounds, asked)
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
	if s.hasJoined(s.applied.Meta.Config, s.applied.Removed) {
		s.serveRounds(r, s.applied.Meta.Index)
	}
}

func (s *server) serveOrders() {
	if len(s.orders.rounds) > 0 && s.hasJoined(s.members(), s.backlog.removed) {
		s.serveRounds(&s.orders, s.backlog.last.Index)
	}
}

func (s *server) serveRounds(r *reads, upTo uint64) {
	r.rounds = slices.DeleteFunc(r.rounds, func(round readRound) bool {
		ready := round.index != 0 && round.index <= upTo
		if ready {
			s.serve(round.calls)
			r.retryAt = 0
		}
		return ready
	})
}

// hasJoined tells whether a membership is from after this server's addition to the cluster.
func (s *server) hasJoined(config raft.Configuration, removed []raft.ID) bool {
	_, member := config.Server(s.self.ID)
	return member || slices.Contains(removed, s.self.ID)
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
