package node

import (
	"time"

	"concord/raft"
	"concord/transport"
)

// quorum watches whether the voters answer. A leader looks at its followers. A server without a leader looks for others
// that have none either.
type quorum struct {
	timer  // never: another server leads, and looks
	s      *server
	leader raft.ID       // the last one; "": none since this server began
	since  time.Duration // when that one was lost, or this server began
	// heard is when each server was last heard from while nobody led.
	heard map[raft.ID]time.Duration
	// silent is when the leader last logged each follower that does not answer.
	silent map[raft.ID]time.Duration
	lost   map[raft.ID]bool // followers that were reported to have lost their logs
	empty  map[raft.ID]bool // voters whose present report is of an empty log, and not of a shortened one
	// acked is the address from which each follower last acknowledged this leader.
	acked map[raft.ID]transport.Addr

	campaignAt time.Duration // when another server last asked for a pre-vote; 0: never
	conflict   raft.ID       // the last leader whose log contradicted this server's
	conflictAt time.Duration
	// conflictConfig is the index of the configuration at that time; 0: this server has followed that leader since.
	conflictConfig uint64
}

// quorumWarning is the time between two log lines about the same problem.
const quorumWarning = 30 * time.Second

func newQuorum(s *server) *quorum {
	q := &quorum{s: s, heard: map[raft.ID]time.Duration{}, silent: map[raft.ID]time.Duration{},
		lost: map[raft.ID]bool{}, empty: map[raft.ID]bool{}, acked: map[raft.ID]transport.Addr{}}
	q.onNoLeader()
	return q
}

func (q *quorum) onNoLeader() {
	q.at, q.since = q.s.n.now+q.s.n.cfg.electionTime(), q.s.n.now
}

// electionTime is how long an ordinary election may take.
func (c *Config) electionTime() time.Duration { return 2 * c.Raft.ElectionTimeout }

// overdue tells whether this server has had no leader for longer than that.
func (q *quorum) overdue() bool {
	return q.s.leader == "" && q.s.n.now-q.since >= q.s.n.cfg.electionTime()
}

// lately tells whether something happened within the time of an election. 0: it never did.
func (q *quorum) lately(at time.Duration) bool {
	return at != 0 && q.s.n.now-at < q.s.n.cfg.electionTime()
}

// onConflict notes a leader whose log contradicts entries that are committed here.
func (q *quorum) onConflict(leader raft.ID) {
	if !q.hasOtherHistory(leader) {
		// After a crash, only the durable state shows which entries were committed. That leader could overwrite the rest.
		q.s.carryOut(q.s.compact.Flush(q.s.diskFacts()))
	}
	q.conflict, q.conflictAt, q.conflictConfig = leader, q.s.n.now, q.s.raft.Status().ConfigIndex
	q.s.n.logBlocker(false)
	if q.s.leader == "" { // that line has told why there is none
		q.at = max(q.at, q.since+quorumWarning)
	}
}

// inConflict tells whether a server with another history is still about. A member falls silent when it is deposed, but
// keeps the writes that only it has. Its repair changes the configuration, because it is then demoted or promoted.
func (q *quorum) inConflict() bool {
	_, member := q.s.config.Server(q.conflict)
	return q.lately(q.conflictAt) || member && q.conflictConfig == q.s.raft.Status().ConfigIndex
}

func (q *quorum) hasOtherHistory(id raft.ID) bool { return id == q.conflict && q.inConflict() }

// onLeader notes the present leader; "": there is none.
func (q *quorum) onLeader(leader raft.ID) {
	clear(q.heard)
	clear(q.silent)
	if leader == "" {
		q.onNoLeader()
		return
	}
	if leader == q.conflict {
		q.conflictConfig = 0
	}
	q.leader, q.at = leader, never
	if c := q.s.n.cfg.Raft; leader == c.ID {
		q.at, q.since = q.s.n.now+c.ElectionTimeout, q.s.n.now
	}
}

func (q *quorum) lead(leadership) {
	clear(q.lost)
	clear(q.empty)
	clear(q.acked)
}

func (q *quorum) follow() {}

func (q *quorum) received(m *raft.Message, from transport.Addr) {
	s := q.s
	if s.leader == "" && s.config.HasVoter(m.From) {
		q.heard[m.From] = s.n.now
	}
	if m.Type == raft.MsgAppend && m.Term == s.term && s.leader != "" && s.leader != m.From {
		q.onConflict(m.From) // two leaders of one term have two histories, whether or not this message shows where
	}
	if m.Lost && s.config.HasVoter(m.From) {
		q.empty[m.From] = true
	}
	if m.Type == raft.MsgAppendReply && !m.Reject && m.Term == s.term && q.acked[m.From] != from {
		q.onAck(m.From, from)
	}
}

// onAck notes a follower's first acknowledgement from an address. If it has moved, the configuration can now say so.
func (q *quorum) onAck(id raft.ID, from transport.Addr) {
	if v, member := q.s.raft.Server(id); member {
		if q.acked[id] = from; v.Address != string(from) {
			q.s.led.Reconciler.Soon()
		}
	}
}

func (q *quorum) tick() {
	if q.s.leads() {
		q.at = q.s.n.now + q.s.n.cfg.Raft.ElectionTimeout
		q.logSilent()
		return
	}
	q.at = q.s.n.now + quorumWarning
	q.s.n.logBlocker(true)
}

// logSilent logs followers that do not answer, and says when they answer again.
func (q *quorum) logSilent() {
	s := q.s
	for _, f := range s.raft.Status().Followers {
		told, silent := q.silent[f.ID]
		switch answers := s.answers(f); {
		case answers && silent:
			delete(q.silent, f.ID)
			s.n.log(Info, "raft", "server is reachable again", "server", s.nameOf(f.ID), "id", string(f.ID))
		case !answers && (!silent || s.n.now >= told+quorumWarning):
			q.silent[f.ID] = s.n.now
			s.n.log(Warn, "raft", "failed to contact server", "server", s.nameOf(f.ID), "id", string(f.ID),
				"address", string(s.addrs[f.ID]), "voter", f.Voter, "for", s.n.now-max(f.LastContact, q.since))
		}
	}
}

func (q *quorum) lastLeader() string {
	if q.leader == "" {
		return "none since the start"
	}
	return q.s.nameOf(q.leader)
}

// whyCampaign says why this server looks for a new leader.
func (q *quorum) whyCampaign() string {
	s := q.s
	switch {
	case q.leader == "":
		return "no contact with a leader"
	case q.leader == s.n.cfg.Raft.ID:
		return "this server was the leader, and lost contact with its followers"
	case s.lostLeader != "":
		return "the leader refuses connections"
	case s.silence.hinted:
		return "the leader responds neither to this server nor to others"
	}
	return "no heartbeat from the leader for " + (s.n.now - s.raft.LastContact()).Round(time.Millisecond).String()
}

// onLost handles a server that came back without entries that it had acknowledged. Its votes and answers may contradict
// those that it has forgotten. As a nonvoter it catches up, and then autopilot makes it a voter again.
func (q *quorum) onLost(id raft.ID) {
	s := q.s
	empty := q.empty[id]
	delete(q.empty, id)
	// A server knows what its damaged last batch had, so within the fault model it has not forgotten its votes.
	if !empty && s.config.HasVoter(id) && !q.holdsWithout(id) {
		s.n.log(Error, "raft", "server has lost the end of its raft log; it stays a voter, because the quorum needs it",
			"server", s.nameOf(id), "id", string(id))
		return
	}
	if !q.lost[id] {
		q.lost[id] = true
		s.n.log(Error, "raft", "server has lost its raft log; it is a nonvoter until it has caught up",
			"server", s.nameOf(id), "id", string(id))
	}
	// An empty or superseded server neither votes nor acknowledges, so its demotion can wait until it can commit. The
	// server may be a clone, and the quorum may need the real one.
	if !s.config.HasVoter(id) || empty && !q.holdsWithout(id) {
		return
	}
	// Raft repeats this with the next heartbeat, so a change that is refused now is tried again.
	change := raft.Change{Type: raft.DemoteVoter, Server: raft.Server{ID: id}}
	if _, _, err := s.raft.ProposeChange(s.n.now, change); err == nil {
		s.learnAddresses()
	}
}

// holdsWithout tells whether a majority of the other voters, including this leader, responded to the last heartbeats.
func (q *quorum) holdsWithout(id raft.ID) bool {
	s, responding := q.s, 1
	for _, f := range s.raft.Status().Followers {
		recent := s.n.now-f.LastContact <= 2*s.n.cfg.Raft.HeartbeatInterval
		if f.Voter && f.ID != id && recent && f.Match > 0 { // Match is 0 until the first response to a new leader
			responding++
		}
	}
	return 2*responding > s.config.Voters()-1
}
