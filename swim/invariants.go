package swim

import (
	"time"

	"concord/internal/invariant"
	"concord/swim/internal/guard"
)

// check asserts what must hold after every input. It costs almost nothing, even in memory. The observer comes first,
// because it can name the rule that a wrong step breaks.
func (n *Node) check() {
	n.members.watch.end()
	own := n.members.self.claim
	if own.Incarnation < n.believed {
		invariant.Check(false, "own incarnation fell from %d to %d", n.believed, own.Incarnation)
	}
	n.believed = own.Incarnation
	invariant.Check(isLive(own) || own.State == StateLeft, "this member believes that it has failed")
	living := n.members.others()
	absent := len(n.members.lists[recent]) + len(n.members.lists[gone])
	total := n.members.len()
	atMost(living+absent, total, "members in lists, beside those by name")
	atMost(total, living+absent, "members by name, beside those in lists")
	atMost(total, n.cfg.MaxMembers-1, "other members")
	atMost(n.members.failed, absent, "failed members, of those that are gone")
	atMost(absent, len(n.members.deadlines), "members that are gone, beside the deadlines")
	atMost(len(n.members.deadlines), total, "deadlines")
	atMost(n.net.queue.len(), total+1, "updates queued")
	atMost(len(n.prover.holders), total, "members that had another's name")
	atMost(len(n.exiles), maxExiles, "exiles")
	atMost(len(n.retries.seeds), maxJoins, "seeds")
	atMost(len(n.retries.responders), maxPeers, "responders to knocks")
	atMost(len(n.relays.pending), maxRelays, "relays")
	atMost(len(n.guards.ring.Wards), guard.MaxWards, "wards")
	atMost(len(n.prover.inquiries), maxInquiries, "members asked about themselves")
	atMost(len(n.farewell.goodbyes), maxGoodbyes, "members asked about the departure")
	atMost(len(n.joins.pending), maxJoins, "joins")
	atMost(len(n.reported), maxReported+1, "names reported")
	e, q := &n.events, &n.queries
	atMost(n.net.broadcasts.len(), maxBroadcasts, "events and queries to be told")
	atMost(len(e.held), maxHeld, "events held")
	atMost(len(q.asks), maxAsks, "queries asked")
	atMost(len(q.questions), maxQuestions, "queries to answer")
	atMost(e.recent.total, crowd*n.cfg.EventBuffer, "events remembered")
	atMost(q.recent.total, crowd*n.cfg.QueryBuffer, "queries remembered")
	if invariant.Expensive {
		n.checkMembers()
	}
}

// atMost asserts that a number is within its bounds.
func atMost(number, most int, what string) {
	if number < 0 || number > most {
		invariant.Check(false, "%s: %d, at most %d are allowed", what, number, most)
	}
}

// checkExpired asserts that only a suspect whose timeout has passed is declared failed.
func (m *member) checkExpired(now time.Duration) {
	invariant.Check(m.claim.State == StateSuspect, "%s becomes dead from %s", m.claim.Name, m.claim.State)
	s := &m.deadline.suspicion
	invariant.Check(now >= s.start+s.min, "suspicion of %s ends %v early", m.claim.Name, s.start+s.min-now)
}

// checkMembers asserts that each member is where its state says.
func (n *Node) checkMembers() {
	dead, digest := 0, uint64(0)
	for _, sum := range n.members.buckets(minBuckets) {
		digest ^= sum
	}
	invariant.Check(digest == n.members.digest, "the digest kept is not that of what is known")
	for id, l := range n.members.lists {
		for i, slot := range l {
			m := n.members.member(slot)
			c := m.claim
			invariant.Check(n.members.get(c.Name) == m, "%s is in a list but not known by name", c.Name)
			invariant.Check(m.pos == int32(i) && m.list == listID(id), "%s is misplaced", c.Name)
			invariant.Check(m.isGone() == (c.State >= StateDead && !m.isLeaving()), "%s is %s in list %d", c.Name, c.State, id)
			invariant.Check((m.deadline != nil) == (c.State != StateAlive), "%s is %s, with a deadline: %t", c.Name, c.State, m.deadline != nil)
			invariant.Check(m.tagsAt() <= c.Incarnation, "%s has tags of incarnation %d, above %d", c.Name, m.tagsAt(), c.Incarnation)
			if c.State == StateDead {
				dead++
			}
		}
	}
	invariant.Check(dead == n.members.failed, "%d failed members counted, there are %d", n.members.failed, dead)
}
