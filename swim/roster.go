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
	watch     *watch    // nil: the node has no observer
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

// gossipTargets is like random, but one of the k members may have failed or left recently. It is only one, so that
// gossip still reaches the others if most members failed at once.
func (r *roster) gossipTargets(k int, rng *prng.Rand) []*member {
	living, absent := r.others(), len(r.lists[recent])
	r.picked = r.picked[:0]
	if living == 0 {
		return r.pick(r.picked, k, recent, recent, nil, rng)
	}
	if absent > 0 && rng.Chance(uint64(min(k*absent, living+absent)), uint64(living+absent)) {
		r.picked = r.pick(r.picked, 1, recent, recent, nil, rng)
	}
	r.picked = r.pick(r.picked, max(1, k-len(r.picked)), live, live, nil, rng)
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

// state returns the members in the given buckets: first this one, then the live ones, then the others. If they need
// more than budget bytes, it returns a random part, again with the live ones first.
func (r *roster) state(which bucketSet, budget int, now time.Duration, rng *prng.Rand) (state []*Update) {
	if which == nil {
		state = make([]*Update, 0, r.len()+1)
	}
	if which.has(r.self.claim.Name) {
		state = append(state, r.self.claim)
	}
	budget -= r.self.claim.Size()
	for list := range lists {
		total := len(r.lists[list])
		start := rng.IntN(max(1, total))
		for i := range total {
			m := r.at((start+i)%total, list)
			if !which.has(m.claim.Name) {
				continue
			}
			u := m.statement(now)
			if budget -= u.Size(); budget < 0 {
				return state
			}
			state = append(state, u)
		}
	}
	return state
}

// remove forgets a member.
func (r *roster) remove(m *member) {
	r.watch.forget(m.claim.Name)
	r.table.remove(m)
}

// toggle adds a member to the digest. A second call takes it out again.
func (r *roster) toggle(m *member) {
	hash, _ := digestOf(m.claim, m.tagsAt())
	r.digest ^= hash
	r.watch.change(m.claim.Name)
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
	case m.tagsAt() != u.Incarnation:
		u.Tags = nil
	case u.Tags == nil:
		u.Tags = noTags
	}
	if m.isGone() {
		u.Age = m.age(now)
	}
	return &u
}
