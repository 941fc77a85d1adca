package node

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// replacement keeps a server that has just got its vote unready while autopilot has yet to remove a dead voter. Until
// then, the cluster cannot spare the next server. Only its own promotion or start begins this wait, so the failure of
// another server never makes a ready one unready. See "Readiness" in DESIGN.md.
type replacement struct {
	timer
	anyRole
	s *server

	pending bool // this server has no vote, or still waits
	// since is when the wait began in this term, because each leader times the removal anew.
	since time.Duration
	term  uint64
	// responded are the voters that have responded since the promotion. Gossip may not have noticed a failure yet.
	responded map[raft.ID]bool
	asking    map[raft.ID]bool // those whose response is due
}

const (
	replacementPoll = 200 * time.Millisecond
	// gossipPatience is how long gossip may take to declare a silent server dead. Autopilot does not remove one that is
	// still alive after that, such as a server that only this one cannot reach.
	gossipPatience = 30 * time.Second
	// firstConfigIndex is the index of the configuration with which the founders of a cluster get their votes.
	firstConfigIndex = 1
)

// newReplacement resumes the wait after a restart if the number of voters is even, as it is during a replacement.
func newReplacement(s *server, disk *Disk) *replacement {
	config := &disk.Raft.Config
	for _, e := range disk.Raft.Entries {
		if e.Type == raft.EntryConfig {
			config = e.Config
		}
	}
	return &replacement{timer: timer{never}, s: s, pending: config.Voters()%2 == 0, responded: map[raft.ID]bool{},
		asking: map[raft.ID]bool{}}
}

func (r *replacement) onConfiguration(st *raft.Status) {
	switch {
	case !st.Config.HasVoter(st.ID):
		r.pending, r.term, r.at = true, 0, never
		clear(r.responded)
	case st.ConfigIndex == firstConfigIndex:
		r.pending = false
	case r.pending:
		r.by(r.s.n.now)
	}
}

func (r *replacement) tick() {
	s := r.s
	if r.at = never; !r.pending {
		return
	}
	r.at = s.n.now + replacementPoll
	s.reads.own(nil, &catalog.AutopilotQuery{}, func(t *ReadTask) {
		if r.pending && t.Response.Code == wire.OK {
			r.check(t.Response.Answer.Value.(*catalog.AutopilotConfig))
		}
	})
}

// check ends the wait if no voter is left that autopilot will remove. stored are its settings; nil: there are none yet.
func (r *replacement) check(stored *catalog.AutopilotConfig) {
	s, st := r.s, r.s.raft.Status()
	if s.leader == "" || s.applied < st.ConfigIndex || !st.Config.HasVoter(st.ID) {
		return
	}
	if r.term != s.term {
		r.term, r.since = s.term, s.n.now
	}
	settings := s.n.cfg.Autopilot
	if stored != nil {
		settings = stored.Config
	}
	r.pending = false
	if !settings.MayRemoveVoter(st.Config.Voters(), 1) {
		return
	}
	for _, v := range st.Config.Servers {
		if v.Suffrage != raft.Voter || v.ID == st.ID || v.ID == s.leader || r.responded[v.ID] {
			continue
		}
		patience := gossipPatience
		if s.gossipMisses(v.ID) { // this wait has an end too, because the leader may hear the server, and keep it
			patience += gossipPatience + settings.ServerStabilizationTime
		}
		if s.n.now-r.since < patience {
			r.pending = true
			r.ask(v.ID)
		}
	}
}

// ask notes whether a voter responds. Its address may belong to another server by now.
func (r *replacement) ask(id raft.ID) {
	if r.asking[id] || r.s.addrs[id] == "" {
		return
	}
	r.asking[id] = true
	r.s.n.calls.Probe(r.s.addrs[id], "", func(resp *wire.Response) {
		delete(r.asking, id)
		if isFrom(resp, id) {
			r.responded[id] = true
			r.by(r.s.n.now)
		}
	})
}
