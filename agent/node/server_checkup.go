package node

import (
	"maps"
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/raft"
)

// checkups is the duty by which each server asks the others how they are. Heartbeats show neither a stuck disk, nor a
// stuck state machine, nor a broken link between two followers. Followers ask too, which tests those links, and lets a
// new leader know at once. See "Failure tolerance" in DESIGN.md.
type checkups struct {
	timer
	s     *server
	peers map[raft.ID]*checkup // the other servers of the configuration
}

// checkup is what this server knows about another one.
type checkup struct {
	// What it reported last.
	condition wire.Condition
	age       time.Duration // of its state, while it heard a leader
	fresh     time.Duration // when its state had all commits; 0: unknown
	left      bool
	hasLeader bool
	cutOff    bool          // it has reported no leader, although this server had one
	follows   time.Duration // since when it has reported a leader

	// The longest wait for its disk that it has reported lately, and when it last reported one of that order.
	longestWait, waitedAt time.Duration

	asked    time.Duration
	asking   bool
	answered bool          // at least once
	missed   bool          // it has not responded to the last question
	heard    time.Duration // its last response, or when it entered the configuration
	since    time.Duration // from when on it has responded without a long gap

	// Only a leader knows these: it has lacked the entry after match since owes; 0: it lacks none.
	match uint64
	owes  time.Duration
	// stalled tells that its responses to Raft have ended, or acknowledge no entries.
	stalled bool
	// tooSmall is its disk, if that has had no room for a snapshot since it last took an entry.
	tooSmall *wire.Space
	// barrier is the first entry since this leader has seen it leave; 0: there is none.
	barrier uint64
}

const (
	// checkupInterval is the time between two questions to a server. With forward.MaxAge it must stay below the 10 s
	// after which the failure tolerance is true.
	checkupInterval = 2 * time.Second
	// recheckInterval is that time while the leader waits for a follower to recover.
	recheckInterval = 250 * time.Millisecond
	// stallMemory is for how long a stall of a server's disk counts against it as a leader.
	stallMemory = time.Minute
)

func newCheckups(s *server) *checkups {
	return &checkups{timer: timer{never}, s: s, peers: map[raft.ID]*checkup{}}
}

func (k *checkups) onConfiguration(st *raft.Status) {
	now := k.s.n.now
	maps.DeleteFunc(k.peers, func(id raft.ID, _ *checkup) bool {
		_, member := st.Config.Server(id)
		return !member
	})
	for _, v := range st.Config.Servers {
		if v.ID != st.ID && k.peers[v.ID] == nil {
			k.peers[v.ID] = &checkup{asked: now, heard: now, since: now}
			k.by(now + recheckInterval)
		}
	}
}

// of returns what is known about a server, which is nothing while it is being added.
func (k *checkups) of(id raft.ID) *checkup {
	if p := k.peers[id]; p != nil {
		return p
	}
	return &checkup{}
}

// lead asks at once in a secondary datacenter, because the others may know more about the primary one.
func (k *checkups) lead(leadership) {
	if k.s.n.cfg.copiesEntries() {
		for _, v := range k.s.config.Servers {
			k.ask(v.ID)
		}
	}
}

func (k *checkups) follow() {
	for _, p := range k.peers {
		p.owes, p.barrier, p.tooSmall, p.stalled = 0, 0, nil, false
	}
}

func (k *checkups) tick() {
	s, now := k.s, k.s.n.now
	if k.at = now + recheckInterval; len(k.peers) == 0 {
		k.at, s.applyWatch = never, applyWatch{} // no other server could take over
		return
	}
	s.diskWatch.probe()
	s.applyWatch.check(s)
	s.checkRepair()
	st, wary := s.raft.Status(), s.diskWatch.isStalling()
	for _, f := range st.Followers {
		p := k.of(f.ID)
		if p.noteMatch(now, f.Match, f.Match < st.LastIndex && s.answers(f)); s.answers(f) && (wary || s.isAiling(p)) {
			k.ask(f.ID)
		}
		p.stalled = !s.answers(f) || s.troubleOf(f).IsStuck()
	}
	for _, v := range s.config.Servers {
		if now-k.of(v.ID).asked >= checkupInterval {
			k.ask(v.ID)
		}
	}
}

func (p *checkup) noteMatch(now time.Duration, match uint64, lacksEntries bool) {
	switch {
	case !lacksEntries:
		p.owes = 0
	case p.owes == 0 || match != p.match:
		p.owes = now
	}
	if match != p.match {
		p.tooSmall = nil
	}
	p.match = match
}

func (k *checkups) ask(id raft.ID) {
	if p := k.peers[id]; p != nil && !p.asking {
		p.asked, p.asking = k.s.n.now, true
		k.check(id, p, func() { p.asking = false })
	}
}

// check asks a server how it is, and calls done when the result is noted.
func (k *checkups) check(id raft.ID, p *checkup, done func()) {
	n, addr, asked, leader := k.s.n, k.s.addrs[id], k.s.n.now, k.s.leader
	if addr == "" {
		done()
		return
	}
	n.askAt(addr, &wire.WhoAreYou{}, checkupInterval, func(resp *wire.Response) {
		if p.missed = !isFrom(resp, id); !p.missed {
			p.note(asked, n.now, n.cfg.Raft.HeartbeatInterval, resp)
			p.cutOff = !p.hasLeader && leader != "" && leader == k.s.leader
			if k.s.space.OnReport(id, p.condition.Space, k.s.leader, k.s.leads()) {
				k.s.reviewSpace()
			}
			if k.s.leads() {
				p.noteRoom()
			}
			p.answered = true
			k.s.learnPrimary(resp.Reply)
		}
		done()
	})
}

// isFrom tells whether a server has given this response to WhoAreYou. Its address may belong to another one by now.
func isFrom(resp *wire.Response, id raft.ID) bool {
	r := resp.Reply
	return r != nil && len(r.Servers) == 1 && r.Servers[0].ID == string(id)
}

func (p *checkup) note(asked, now, heartbeat time.Duration, resp *wire.Response) {
	if !p.responds(now) {
		p.since = now
	}
	if p.heard, p.left = now, resp.Reply.Left; !p.left && p.since == now { // it has come back, and may leave again
		p.barrier = 0
	}
	if !p.hasLeader {
		p.follows = now
	}
	p.hasLeader = resp.KnownLeader
	if resp.Reply.Condition == nil {
		p.condition, p.age, p.fresh = wire.Condition{}, 0, 0
		return
	}
	p.condition, p.fresh = *resp.Reply.Condition, max(0, asked-resp.LastContact)
	if wait, before := p.condition.DiskWait, p.recentDiskWait(now); 2*wait >= before {
		p.longestWait, p.waitedAt = max(wait, before), now
	}
	// During an election all states age, through no fault of theirs. The new leader needs two heartbeats to confirm them.
	if resp.KnownLeader && (now-p.follows > 2*heartbeat || resp.LastContact < max(p.age, forward.MaxAge)) {
		p.age = resp.LastContact
	}
}

// recentDiskWait is the longest wait for its disk that the server has reported lately; 0: it tells none.
func (p *checkup) recentDiskWait(now time.Duration) time.Duration {
	if now-p.waitedAt >= stallMemory {
		return 0
	}
	return p.longestWait
}

// responds tells whether the link to the server works. One lost question does not count.
func (p *checkup) responds(now time.Duration) bool { return now-p.heard < forward.MaxAge }

// anyHasLeader tells whether another server has lately reported a leader.
func (k *checkups) anyHasLeader() bool {
	return slices.ContainsFunc(k.s.config.Servers, func(v raft.Server) bool {
		return k.of(v.ID).hasLeader && k.of(v.ID).responds(k.s.n.now)
	})
}

// condition is what this server reports to those that check it.
func (s *server) condition() *wire.Condition {
	c := &wire.Condition{DiskWait: s.diskWatch.wait(), ApplyWait: s.applyWatch.wait(s)}
	c.LacksRoom = s.repair.LacksRoom(s.n.now, s.term)
	c.Damaged = s.repair.IsNeeded() || c.LacksRoom
	c.Verification = s.n.Verification()
	if p := s.n.identity.Primary; p.Datacenter != "" {
		c.Primary = &p
	}
	c.Space = s.n.Space()
	c.PendingConfig = s.pendingConfig()
	c.RolledBack = s.raft.Status().RolledBack
	for _, v := range s.config.Servers {
		p := s.checkups.peers[v.ID]
		if p != nil && !p.responds(s.n.now) {
			c.Unreachable = append(c.Unreachable, string(v.ID))
		}
		if p != nil && p.condition.Space != nil && s.leads() && s.members().Needs(v.ID) {
			c.Needs = append(c.Needs, string(v.ID))
		}
	}
	return c
}

// apart tells whether one of two other servers cannot reach the second. If one has only just returned, they may not
// have asked each other yet.
func (k *checkups) apart(a, b raft.ID) bool {
	now := k.s.n.now
	steady := func(p *checkup) bool { return p.responds(now) && now-p.since >= forward.MaxAge }
	p, q := k.of(a), k.of(b)
	return steady(p) && steady(q) &&
		(slices.Contains(p.condition.Unreachable, string(b)) || slices.Contains(q.condition.Unreachable, string(a)))
}
