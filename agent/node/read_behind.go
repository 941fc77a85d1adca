package node

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/tick"
	"concord/raft"
)

// A follower answers a read itself, once it has applied the leader's commit index. That is the fast path. If the
// follower is behind, or the index does not come, it forwards the read to the leader.

// parkedRead is a read that waits for its index, or until that is applied.
type parkedRead struct {
	call   *call  // nil: it waits no more
	ticket uint64 // of its ReadIndex; 0: it has its index
	index  uint64
	timer  *tick.Item[*parkedRead]
	then   func(*call) // when the index is applied
}

// maxLag is by how many heartbeat intervals a follower's state may trail the leader's last message. A healthy one
// trails it by none or one.
const maxLag = 4

// behind tells whether the leader would answer a read sooner than this follower.
func (rs *reads) behind() bool {
	s := rs.s
	if s.leads() {
		return false
	}
	fresh := s.raft.Fresh()
	return s.diskIsSlow() || s.n.now < rs.forwardUntil || fresh == 0 || s.repair.AvoidsState() ||
		s.raft.LastContact()-fresh > maxLag*s.n.cfg.Raft.HeartbeatInterval
}

// isPage tells whether a read is for a page of a snapshot. Only the server that has read the first page has the
// others, and a follower may forward any read. So the leader reads them all.
func isPage(r *wire.Read) bool {
	_, page := r.Query.(*catalog.SnapshotQuery)
	return page
}

// giveUpAt is when a call stops waiting here. Only a follower has another server to ask. A leader's own reads end with
// its leadership.
func (rs *reads) giveUpAt(c *call, patience time.Duration) time.Duration {
	switch {
	case !rs.s.leads():
		return min(c.Deadline, rs.s.n.now+patience)
	case c.Done != nil:
		return never
	}
	return c.Deadline
}

func (rs *reads) park(c *call, until time.Duration, then func(*call)) *parkedRead {
	p := &parkedRead{call: c, then: then}
	p.timer = rs.timers.Add(until, p)
	if c.Origin.Token != 0 {
		rs.tokens[c.Origin.Token] = p
	}
	return p
}

// unpark returns the call. The list of those that wait for an index drops p in the next release.
func (rs *reads) unpark(p *parkedRead) *call {
	c := p.call
	p.call = nil
	rs.timers.Remove(p.timer)
	rs.confirm.take(p.ticket)
	delete(rs.tokens, c.Origin.Token)
	return c
}

// cancel forgets the read of a caller that is gone.
func (rs *reads) cancel(token uint64) {
	if p := rs.tokens[token]; p != nil {
		rs.unpark(p)
		rs.sweep()
	}
}

// sweep keeps the list short while nothing is applied.
func (rs *reads) sweep() {
	if len(rs.applying) > 2*rs.timers.Len() {
		rs.release()
	}
}

// expire ends the reads that have waited too long, or forwards them. Later reads then go to the leader at once.
func (rs *reads) expire() {
	n := rs.s.n
	for p, due := rs.timers.Due(n.now); due; p, due = rs.timers.Due(n.now) {
		why := "timeout: this server has not applied all committed writes yet"
		if p.ticket != 0 {
			why = "timeout: a quorum has not confirmed the leader yet"
		}
		if c := rs.unpark(p); n.now >= c.Deadline {
			n.calls.Respond(c, &wire.Response{Code: wire.Failed, Err: why})
		} else {
			rs.forwardUntil = n.now + n.cfg.Raft.ElectionTimeout
			n.calls.Route(c)
		}
		rs.sweep()
	}
}

// followLeader takes forwarded reads back from other servers than the new leader, because those may never respond.
// For writes, it has such servers checked.
func (rs *reads) followLeader() {
	s := rs.s
	s.n.calls.Recall(func(c *call) bool {
		isTarget := func(v raft.Server) bool { return v.ID != s.leader && s.addrs[v.ID] == c.Target() }
		return (c.Req.Read != nil && c.Req.At == "" || c.Req.Once()) && slices.ContainsFunc(s.config.Servers, isTarget)
	})
}
