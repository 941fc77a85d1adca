package raftspec

import (
	"maps"
	"slices"

	"concord/spec/quinttest"
)

func (s *Server) Role() Role { return s.role }

// InQuint returns a copy of the state, with the fields of the type Server in ../raft/server.qnt.
func (s *Server) InQuint() quinttest.Record {
	type record = quinttest.Record
	markOf := func(m mark) record {
		return record{"term": m.term, "vote": m.vote, "last": m.last, "rolledBack": m.rolledBack}
	}
	var writes, offers, reads []record
	for _, w := range s.writes {
		writes = append(writes, markOf(w))
	}
	for _, o := range s.offers {
		offers = append(offers, record{"snapshot": o.snapshot, "term": o.term})
	}
	for _, r := range s.reads {
		reads = append(reads, record{"from": r.From, "id": r.ID, "lease": r.Lease, "round": r.round, "asked": r.asked,
			"confirmed": r.confirmed, "floor": r.floor})
	}
	peers, questions := map[string]record{}, map[uint64]record{}
	for _, p := range s.peers {
		peers[p.id] = record{"matched": p.match, "echo": p.echo, "round": p.round, "sentAt": p.sentAt, "heardAt": p.heardAt}
	}
	for id, q := range s.questions {
		questions[id] = record{"number": q.number, "lease": q.lease}
	}
	witnessed := map[string]Point{}
	for _, r := range s.witnessed {
		witnessed[r.Server] = r.Entry
	}
	p := s.promise
	return record{
		"id": s.id, "settings": s.settings, "role": s.role, "term": s.term, "vote": s.vote, "leader": s.leader,
		"log": s.log.clone(), "commit": s.commit, "applied": s.applied, "forming": s.forming, "stateless": s.stateless,
		"disk": markOf(s.disk), "writes": writes, "written": s.written, "earlierCommit": s.earlierCommit,
		"timer": s.timer, "timerMayRestart": s.timerRestart != 0, "timerMustRestart": s.timerRestart == mustRestart,
		"votes":   quinttest.SetOf(slices.Collect(maps.Keys(s.votes))),
		"matched": s.matched, "learned": s.learned, "offers": offers, "installing": s.installing, "heardAt": s.heardAt,
		"asked":     record{"sentAt": s.asked.sentAt, "round": s.asked.round},
		"admission": s.admission, "admitter": s.admitter, "grantedAt": s.grantedAt, "admittedAt": s.admittedAt,
		"promise": record{"length": p.length, "until": p.until, "term": p.term, "sentAt": p.sentAt,
			"unknownUntil": p.unknownUntil},
		"termStart": s.termStart, "peers": peers, "graceEnds": s.graceEnds, "round": s.round, "lease": s.lease,
		"handingOver": s.handingOver, "orderedBefore": s.orderedBefore, "countedOn": s.countedOn,
		"leaseFrom": s.leaseFrom, "reads": reads, "questions": questions,
		"witnessed": witnessed, "rolledBack": s.rolledBack, "dropped": s.dropped,
	}
}
