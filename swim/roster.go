package swim

import (
	"time"

	"concord/internal/prng"
)

// roster is the membership list: what this member knows of itself and of the others.
type roster struct {
	table
	self      member // is not in the table
	left      bool   // this member has finished leaving, and starts nothing any more
	failed    int    // members in StateDead
	deadlines deadlines
	digest    uint64    // of all members, including this one
	changes   uint64    // see Node.Changes
	picked    []*member // scratch
}

// others returns the number of other members that are alive or suspect.
func (r *roster) others() int { return len(r.lists[live]) }

// size returns the size of the pool, which is n in the papers.
func (r *roster) size() int { return r.others() + 1 }

// leaving reports whether Leave was called.
func (r *roster) leaving() bool { return r.self.claim.State == StateLeft }

// present returns the named member, or nil if it is unknown or gone.
func (r *roster) present(name string) *member {
	if m := r.get(name); m != nil && !m.isGone() {
		return m
	}
	return nil
}

// random returns up to k distinct live members other than skip. The next call reuses the slice.
func (r *roster) random(k int, skip *member, rng *prng.Rand) []*member {
	r.picked = r.pick(r.picked[:0], k, live, live, skip, rng)
	return r.picked
}

// anyFailed returns a random failed member, but only so often that the whole pool picks each one about once.
func (r *roster) anyFailed(rng *prng.Rand) *member {
	if r.failed == 0 || !rng.Chance(uint64(r.failed), uint64(r.size())) {
		return nil
	}
	total := r.len() - r.others()
	start := rng.IntN(total)
	for i := range total {
		if m := r.at((start+i)%total, recent); m.claim.State == StateDead {
			return m
		}
	}
	return nil
}

// toggle adds a member to the digest. A second call takes it out again.
func (r *roster) toggle(m *member) {
	hash, _ := digestOf(m.claim, m.told())
	r.digest ^= hash
}

// view returns the member as the driver sees it.
func (m *member) view() Member {
	if m.deadline == nil {
		return Member{Update: *m.claim}
	}
	v := Member{Update: *m.claim, Since: m.deadline.since}
	if m.isLeaving() {
		v.State = StateLeaving
	}
	return v
}

// noTags marks a member that is known to have no tags. Nil would mean that they are unknown.
var noTags = map[string]string{}

// statement returns the member as a push/pull lists it: its claim, its tags if they are known, and for how long it has
// been gone.
func (m *member) statement(now time.Duration) *Update {
	if m.claim.State == StateAlive {
		return m.claim
	}
	u := *m.claim
	switch {
	case m.told() != u.Incarnation:
		u.Tags = nil
	case u.Tags == nil:
		u.Tags = noTags
	}
	if m.isGone() {
		u.Age = m.age(now)
	}
	return &u
}
