package divergence

import (
	"maps"
	"time"

	"concord/raft"
	"concord/raft/quorum"
)

// doubt is the state of a server whose results differ from a checksum. The server polls the voters for their sums.
// Meanwhile it takes part in Raft, because a voter may need its log to catch up, but its machine rests and nobody sees
// its state.
type doubt struct {
	against                Checksum
	votes                  map[raft.ID]Vote // with this server's own
	begun, askAt, deadline time.Duration
	handedOver             bool
}

// Vote is a server's own sum of the results of the entries in (From, To]. Its JSON is part of messages.
type Vote struct {
	From, To uint64
	// Known says that the vote counts: the server has the sum, and not from a replay.
	Known bool   `json:",omitempty"`
	Sum   uint64 `json:",omitempty"`
	// Progress is not zero if the server has yet to apply these entries. It grows while the server's machine works.
	Progress uint64 `json:",omitempty"`
}

// Message is what a Poll, a Respond or an Announce of another server of this cluster has sent.
type Message struct {
	From     raft.ID
	Poll     bool  // the sender is in doubt, and asks for this server's vote
	Vote     *Vote // the sender's own; nil: the message has only verdicts
	Verdicts Verdicts
}

// Doubted returns the checksum that this server's results differ from, while the server is in doubt.
func (c *Core) Doubted() (against Checksum, ok bool) {
	if c.doubt == nil {
		return Checksum{}, false
	}
	return c.doubt.against, true
}

// InDoubt tells whether the server must give its machine no job, and propose nothing.
func (c *Core) InDoubt() bool { return c.doubt != nil }

func (c *Core) beginDoubt(now time.Duration, d difference) {
	own := Vote{From: d.against.From, To: d.against.To, Known: c.witnessed(d.against.From), Sum: d.own}
	c.doubt = &doubt{against: d.against, begun: now, deadline: now + c.cfg.Patience,
		votes: map[raft.ID]Vote{c.cfg.Self: own}}
	c.emit(Doubt{d.against})
}

// witnessed tells whether this server has computed all results after an index when their entries were new. Replays do not
// vote: the replays of one faulty program would agree with each other against results that a majority has returned.
func (c *Core) witnessed(from uint64) bool {
	replays, known := c.sums.between(from, max(from, c.replayed))
	return known && replays == 0
}

// Receive takes a message. steps is a count that grows while this server's machine works on a long run.
func (c *Core) Receive(now time.Duration, m Message, steps uint64) []Effect {
	c.learnVerdicts(now, m.Verdicts)
	if m.Vote == nil {
		return c.finish()
	}
	if d := c.doubt; d != nil && d.against.From == m.Vote.From && d.against.To == m.Vote.To {
		if m.Vote.Progress > d.votes[m.From].Progress {
			d.deadline = now + c.cfg.Patience
		}
		d.votes[m.From] = *m.Vote
	}
	if m.Poll {
		c.respond(now, m, steps)
	}
	return c.finish()
}

// respond votes in another server's poll, and notes whether that server's results differ from this one's.
func (c *Core) respond(now time.Duration, poll Message, steps uint64) {
	own := Vote{From: poll.Vote.From, To: poll.Vote.To}
	sum, known := c.sums.between(own.From, own.To)
	own.Sum, own.Known = sum, known && c.witnessed(own.From)
	if c.sums.first <= own.From && c.sums.last() < own.To {
		own.Progress = c.sums.last() + steps
	}
	c.emit(Respond{own, c.verdicts})
	if known && sum != poll.Vote.Sum {
		if c.dissent == nil {
			c.dissent = map[raft.ID]time.Duration{}
		}
		c.dissent[poll.From] = now + 2*c.cfg.ElectionTimeout
	}
}

// countVotes tells whether a verdict has ended the doubt in this server's favour. If a majority has this server's sum, it
// saves that verdict. It stops the server if no such majority can be expected any more.
func (c *Core) countVotes(now time.Duration, config raft.Configuration) (cleared bool) {
	d := c.doubt
	if c.verdicts.Overrule(d.against) {
		return true
	}
	own := d.votes[c.cfg.Self].Sum
	counts, most, awaited := map[uint64]int{}, 0, false
	for _, member := range config.Servers {
		switch v, voted := d.votes[member.ID]; {
		case member.Suffrage != raft.Voter:
		case v.Known:
			counts[v.Sum]++
			most = max(most, counts[v.Sum])
		case !voted || v.Progress != 0:
			awaited = true
		}
	}
	switch majority := quorum.Size(config.Voters()); {
	case counts[own] >= majority:
		verdict := d.against
		verdict.Sum, verdict.Round = own, verdict.Round+1
		c.saveVerdict(now, verdict)
	case most >= majority:
		c.emit(Stop{Against: d.against, Outvoted: true})
	case !awaited || now >= d.deadline:
		c.emit(Stop{Against: d.against})
	}
	return false
}

// poll asks all voters again and again, because a voter that restarts may change its vote. It returns when it is next due.
func (c *Core) poll(now time.Duration, v *View) time.Duration {
	d := c.doubt
	if d == nil {
		return raft.Never
	}
	if now >= d.askAt {
		d.askAt = now + c.cfg.HeartbeatInterval
		for _, member := range v.Newest.Servers {
			if member.Suffrage == raft.Voter && member.ID != c.cfg.Self {
				c.emit(Poll{member.ID, d.votes[c.cfg.Self]})
			}
		}
		if v.Leads && !d.handedOver && now-d.begun >= c.cfg.ElectionTimeout {
			c.emit(HandOver{})
		}
	}
	return d.askAt
}

// HandedOver notes that the transfer of a HandOver has begun. A doubt hands over only once, because the next leader may be
// in doubt too. The driver calls it before any other input.
func (c *Core) HandedOver() { c.doubt.handedOver = true }

// Dissents tells whether a server has lately polled with other results than this one's. It responds, but may soon stop.
func (c *Core) Dissents(id raft.ID) bool {
	_, dissents := c.dissent[id]
	return dissents
}

// expireDissent forgets the servers that no longer poll. It returns when it is next due.
func (c *Core) expireDissent(now time.Duration) time.Duration {
	if len(c.dissent) == 0 {
		return raft.Never
	}
	maps.DeleteFunc(c.dissent, func(_ raft.ID, until time.Duration) bool { return until <= now })
	return now + c.cfg.HeartbeatInterval
}

// dependsOnDissenters tells whether a leader has a quorum only with voters whose results differ from its own. Their help
// must not let the leader hand out more results that may be wrong.
func (c *Core) dependsOnDissenters(v *View) bool {
	if len(c.dissent) == 0 || !v.Leads {
		return false
	}
	supporters := 1
	for _, id := range v.Responding {
		if !c.Dissents(id) {
			supporters++
		}
	}
	return supporters < quorum.Size(v.Newest.Voters())
}
