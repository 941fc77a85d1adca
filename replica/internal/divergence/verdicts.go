package divergence

import (
	"cmp"
	"slices"
	"time"

	"concord/internal/invariant"
	"concord/raft"
)

// maxVerdicts bounds the verdicts that a server keeps. A wrong leader needs one, however many stamps it has made.
const maxVerdicts = 64

// Verdicts are the checksums on which a majority has agreed against a leader, in the order of their entries. They are
// saved, because the leader's stamps stay in the log for longer than the voters remember their results. A list is never
// changed in place.
type Verdicts []Checksum

// Overrule tells whether a checksum no longer counts. A leader that was wrong once has a wrong state, so a verdict also
// overrules all later stamps of that leader's term.
func (vs Verdicts) Overrule(c Checksum) bool {
	return slices.ContainsFunc(vs, func(v Checksum) bool {
		return c.Round == 0 && v.Term == c.Term && v.To <= c.To || v.sameStamp(c) && v.Round > c.Round
	})
}

func (c Checksum) sameStamp(other Checksum) bool {
	return c.Term == other.Term && c.From == other.From && c.To == other.To
}

// lack tells whether another server's verdict is worth saving.
func (vs Verdicts) lack(verdict Checksum) bool {
	if i := slices.IndexFunc(vs, verdict.sameStamp); i >= 0 {
		return vs[i].Round < verdict.Round
	}
	return len(vs) < maxVerdicts || vs[0].To < verdict.To
}

// with returns the verdicts with a new one, which replaces an earlier round or, if there is no room, the oldest verdict.
func (vs Verdicts) with(verdict Checksum) Verdicts {
	vs = slices.DeleteFunc(slices.Clone(vs), verdict.sameStamp)
	vs = append(vs[max(0, len(vs)+1-maxVerdicts):], verdict)
	slices.SortStableFunc(vs, func(a, b Checksum) int { return cmp.Compare(a.To, b.To) })
	return vs
}

func (c *Core) saveVerdict(now time.Duration, verdict Checksum) {
	c.verdicts, c.announceAt = c.verdicts.with(verdict), now
	c.unsaved++
	c.emit(Save{verdict, c.verdicts})
}

// Saved notes that the write of one Save is durable.
func (c *Core) Saved() {
	invariant.Check(c.unsaved > 0, "each write of verdicts follows a Save")
	c.unsaved--
}

func (c *Core) learnVerdicts(now time.Duration, others Verdicts) {
	for _, verdict := range others {
		if verdict.Round > 0 && c.verdicts.lack(verdict) {
			c.saveVerdict(now, verdict)
		}
	}
	c.compare(now)
}

// announceVerdicts repeats the verdicts to the other members for as long as a member may have the sums of the newest
// verdict's entries. A server that agrees with the wrong stamp would not notice otherwise. It returns when it is next due.
func (c *Core) announceVerdicts(now time.Duration, v *View) time.Duration {
	vs := c.verdicts
	overruled := slices.ContainsFunc(vs, func(verdict Checksum) bool { return verdict.Term == v.Term })
	if len(vs) == 0 || !overruled && vs[len(vs)-1].To+maxSums < c.released {
		return raft.Never
	}
	if now < c.announceAt {
		return c.announceAt
	}
	c.announceAt = now + c.cfg.ElectionTimeout
	for _, member := range v.Members {
		if member.ID == c.cfg.Self {
			continue
		}
		c.emit(Announce{member.ID, vs})
		// A leader with AllowDivergence does not stop. It must not pass its state on.
		if overruled && member.ID == v.Leader && c.doubt == nil {
			c.emit(Depose{member.ID, v.Term})
		}
	}
	return c.announceAt
}
