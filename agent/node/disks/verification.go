package disks

import (
	"concord/agent/node/forward"
	"concord/agent/wire"
)

// This file judges servers by what the verification of their files has found. The driver does the verifying.

// QuorumNeedsDamaged tells whether every quorum that responds has a voter whose state is known to be damaged or missing.
func (r *Repair) QuorumNeedsDamaged(members Members) bool { return quorumNeeds(members, r.isDamaged) }

// QuorumNeedsUnverified is QuorumNeedsDamaged, but also suspects each server until it has verified its files once,
// because a server forgets their damage at a restart. own is nil if this server does not verify its files.
func (r *Repair) QuorumNeedsUnverified(members Members, own *wire.Verification) bool {
	return quorumNeeds(members, func(m Member) bool {
		v := own
		if m.Answered {
			v = m.Verification
		} else if own != nil && !m.Self {
			return true
		}
		return r.isDamaged(m) || v != nil && !v.Completed && !v.Overdue
	})
}

func (r *Repair) isDamaged(m Member) bool {
	if m.Self {
		return r.IsNeeded()
	}
	return m.Damaged
}

// quorumNeeds tells whether some voters are suspect, and the other voters that respond are no quorum.
func quorumNeeds(members Members, isSuspect func(Member) bool) bool {
	suspects, others := 0, 0
	for _, m := range members {
		switch {
		case !m.Voter:
		case isSuspect(m):
			suspects++
		case m.isReachable():
			others++
		}
	}
	return suspects > 0 && others < members.quorum()
}

// hasVerifiedState tells whether a server reports a state that is whole and current, and would outlast a restart.
func hasVerifiedState(resp *wire.Response) bool {
	c := resp.Reply.Condition
	if c == nil || c.Damaged || resp.Reply.Left || !resp.KnownLeader || resp.LastContact >= forward.MaxAge {
		return false
	}
	v := c.Verification
	return v != nil && v.Completed && !v.Overdue && !v.LogDamaged
}
