package raft

import "time"

// ProposeChange appends a configuration that differs from the current configuration by a single server, so every
// majority of the old configuration overlaps every majority of the new one (thesis section 4.1). The new configuration
// takes effect at once, before it is committed. Only one change may be uncommitted at a time. The outcome shows in
// Ready.Committed, as for Propose.
//
// Errors: ErrNotLeader, ErrTransferring, ErrNotReady, ErrChangePending, ErrConfigChanged, ErrNoChange,
// ErrUnknownServer, ErrNoVoters, ErrBadChange, ErrNotCaughtUp, ErrQuorums.
func (n *Node) ProposeChange(now time.Duration, c Change) (index, term uint64, err error) {
	n.advance(now)
	defer n.finish(Input{ProposedChange: true})
	if err := n.mayPropose(); err != nil {
		return 0, 0, err
	}
	cur := n.configs.current()
	switch {
	case !n.ready():
		return 0, 0, ErrNotReady
	case cur.index > n.log.committed:
		return 0, 0, ErrChangePending
	case c.PrevIndex != 0 && c.PrevIndex != cur.index:
		return 0, 0, ErrConfigChanged
	}
	if f := n.follower(c.Server.ID); c.Type == AddVoter && !cur.config.HasVoter(c.Server.ID) && c.Server.ID != n.cfg.ID && (f == nil || f.Match == 0) {
		return 0, 0, ErrNotCaughtUp
	}
	next, err := cur.config.With(c)
	if err == nil {
		err = CheckQuorums(n.cfg.Quorums, cur.config, next)
	}
	if err != nil {
		return 0, 0, err
	}
	index = n.appendOwn(Entry{Type: EntryConfig, Config: &next})
	n.finishReadRound() // those that have responded may be a quorum now, and no response would show that
	return index, n.hs.Term, nil
}

// retire steps down once a configuration is committed in which this leader has no vote (thesis section 4.2.2). It lets
// the best voter take over at once.
func (n *Node) retire() {
	if f := n.bestVoter(); f != nil {
		n.lead.transferee = f.id
		n.flush() // tells the followers that it is committed
		n.timeoutNow(f)
	}
	n.becomeFollower(n.hs.Term, "")
}

// standInFor lets a nonvoter campaign at its next timeout, if it must refuse a candidate that has all committed entries.
// That candidate has a promotion of this server which a later leader has replaced. It may need this vote, and the other
// voters may need the candidate's, so that only this server can win. It then retires after its first commit.
func (n *Node) standInFor(m *Message) {
	term, _ := n.log.term(n.log.committed)
	stale := Position{Index: m.LastIndex, Term: m.LastTerm}.Before(Position{Index: n.log.committed, Term: term})
	if stale || n.lead != nil || n.blank(m) || n.configs.hasVoter(n.cfg.ID) || n.log.upToDate(m.LastIndex, m.LastTerm) {
		return
	}
	n.countedOn = true
	if n.timers.At(timerElection) == Never {
		n.resetElectionTimer()
	}
}
