package node

import (
	"cmp"
	"slices"
	"time"

	"concord/agent/node/disks"
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/raft"
	"concord/raft/autopilot"
)

// This file judges servers by their checkups: which of them count for the failure tolerance, and which may lead next.

// diskFull is the trouble of a server that is stuck because it waits for space, or takes no entries for lack of it.
const diskFull autopilot.Trouble = "its disk is full"

// troubleIn judges a server by its own account.
func (s *server) troubleIn(c *wire.Condition, age time.Duration) autopilot.Trouble {
	switch {
	case (max(c.DiskWait, c.ApplyWait) >= s.maxSilence() || age >= forward.MaxAge) && disks.IsExhausted(c.Space):
		return diskFull
	case c.DiskWait >= s.maxSilence():
		return autopilot.DiskStuck
	case c.ApplyWait >= s.maxSilence():
		return autopilot.StateStuck
	case age >= forward.MaxAge:
		return autopilot.Lagging
	}
	return autopilot.NoTrouble
}

// isAiling tells whether another server has reported trouble lately.
func (s *server) isAiling(p *checkup) bool { return s.reportedTrouble(p) != autopilot.NoTrouble }

func (s *server) reportedTrouble(p *checkup) autopilot.Trouble {
	if !p.responds(s.n.now) {
		return autopilot.NoTrouble
	}
	return s.troubleIn(&p.condition, p.age)
}

// troubleOf judges a follower. Its acknowledgements also show a stuck disk that it does not report.
func (s *server) troubleOf(f raft.FollowerStatus) autopilot.Trouble {
	p := s.checkups.of(f.ID)
	trouble := s.reportedTrouble(p)
	if !trouble.IsStuck() && p.owes != 0 && p.match == f.Match && s.n.now-p.owes >= s.maxSilence() {
		return autopilot.LogStuck
	}
	return trouble
}

// brokenLinks lists the pairs of followers that cannot reach each other.
func (s *server) brokenLinks(followers []raft.FollowerStatus) (links [][2]raft.ID) {
	for i, a := range followers {
		for _, b := range followers[:i] {
			if s.checkups.apart(a.ID, b.ID) {
				links = append(links, [2]raft.ID{a.ID, b.ID})
			}
		}
	}
	return links
}

// successor returns the best voter to hand over to, of those that are eligible, respond and are not stuck. Empty: there
// is none.
func (s *server) successor(eligible func(raft.ID) bool) raft.ID {
	voters := slices.DeleteFunc(s.raft.Status().Followers, func(f raft.FollowerStatus) bool {
		return !f.Voter || f.Stateless || !s.answers(f) || s.troubleOf(f).IsStuck() || !eligible(f.ID)
	})
	if len(voters) == 0 {
		return ""
	}
	// A delay may be the beginning of a stall. Short ones are usual, and make no difference.
	usual := maxLag * s.n.cfg.Raft.HeartbeatInterval
	delay := func(f raft.FollowerStatus) time.Duration {
		p := s.checkups.of(f.ID)
		longest := max(p.age, p.condition.DiskWait, p.condition.ApplyWait, s.n.now-f.LastContact)
		return longest.Truncate(usual)
	}
	stalled := func(f raft.FollowerStatus) time.Duration {
		return s.checkups.of(f.ID).recentDiskWait(s.n.now).Truncate(usual)
	}
	cuts := func(f raft.FollowerStatus) int { return len(s.checkups.of(f.ID).condition.Unreachable) }
	return slices.MinFunc(voters, func(a, b raft.FollowerStatus) int {
		return cmp.Or(cmp.Compare(delay(a), delay(b)), cmp.Compare(cuts(a), cuts(b)), cmp.Compare(stalled(a), stalled(b)),
			cmp.Compare(b.Match, a.Match))
	}).ID
}

func anyVoter(raft.ID) bool { return true }

// handOver begins to transfer leadership to the best of the eligible voters, and tells whether it did.
func (s *server) handOver(eligible func(raft.ID) bool) bool {
	to := s.successor(eligible)
	return to != "" && s.raft.TransferLeadership(s.n.now, to) == nil
}
