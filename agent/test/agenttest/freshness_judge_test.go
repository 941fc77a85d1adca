package agenttest

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// changeKind is one of the things that each round changes.
type changeKind int

const (
	failedCheck changeKind = iota
	newDeny
	deletedToken
	changedKey
	changeKinds

	changeRounds = 2
)

func (k changeKind) String() string {
	return [...]string{"failed check", "new deny", "deleted token", "key"}[k]
}

// commitTimes has a time by which each change was committed. Rounds count from 1.
type commitTimes [changeKinds][changeRounds + 1]time.Time

// glimpse is one response to a reader.
type glimpse struct {
	asked, got time.Time // These are equal for a reader that waits.
	err        error
	round      int // the last one that it shows
	index      uint64
	age        time.Duration // that it claims not to exceed
	hasAge     bool
}

func (g glimpse) shows(round int) bool { return g.err == nil && g.round >= round }

func (g glimpse) String() string {
	at := g.asked.UTC().Format("15:04:05.000")
	if g.err != nil {
		return fmt.Sprintf("at %s: %v", at, g.err)
	}
	return fmt.Sprintf("at %s: round %d", at, g.round)
}

// lateness is how long a reader took to show a commit for good. It is forever if that had not happened by the end.
type lateness struct {
	delay  time.Duration
	reader string
}

func (l lateness) orWorse(other lateness) lateness {
	if other.delay > l.delay {
		return other
	}
	return l
}

func (l lateness) String() string {
	if l.delay == forever {
		return fmt.Sprintf("never (%s)", l.reader)
	}
	return fmt.Sprintf("%.1f s (%s)", l.delay.Seconds(), l.reader)
}

// judge checks all that the dismissed readers have seen, and returns the worst delay of those without an excuse.
func (all *audience) judge(commits commitTimes) (worst lateness) {
	for _, r := range all.readers {
		slices.SortStableFunc(r.seen, func(a, b glimpse) int { return a.asked.Compare(b.asked) })
		for _, g := range r.seen { // A faulty leader may acknowledge a write long after its commit.
			if at := &commits[r.kind][g.round]; g.err == nil && g.got.Before(*at) {
				*at = g.got
			}
		}
	}
	excused := map[string]int{}
	for _, r := range all.readers {
		if err := r.checkAges(commits); err != nil {
			all.w.Errorf("wrong age (%s): %v", r.name, err)
		}
		late, missed := r.worstDelay(commits)
		if r.excuse == "" {
			worst = worst.orWorse(late)
		}
		if late.delay > freshWithin && r.excuse != "" {
			excused[r.excuse]++
		} else if late.delay > freshWithin {
			all.w.Errorf("too late: %v, last missed %v", late, missed)
		}
	}
	for why, n := range excused {
		all.w.Logf("%d readers are late, because %s", n, why)
	}
	all.w.Logf("worst of %d readers: %v", len(all.readers), worst)
	return worst
}

// worstDelay also returns the last response that missed the commit. So a return to old data counts, as does an error.
func (r *freshReader) worstDelay(commits commitTimes) (worst lateness, missed glimpse) {
	for round := 1; round <= changeRounds; round++ {
		delay, last := forever, glimpse{}
		for _, g := range r.seen {
			if g.shows(round) {
				delay = min(delay, g.got.Sub(commits[r.kind][round])-r.cacheTime)
			} else {
				delay, last = forever, g
			}
		}
		if delay > worst.delay {
			worst, missed = lateness{delay, r.name}, last
		}
	}
	return worst, missed
}

// ageSlack covers the time that a response travels, and that a leader takes to apply a commit.
const ageSlack = 300 * time.Millisecond

// checkAges finds the first response that claims to be younger than a commit that it lacks.
func (r *freshReader) checkAges(commits commitTimes) (first error) {
	for _, g := range r.seen {
		if g.err != nil || !g.hasAge || g.round == changeRounds {
			continue
		}
		if truth := g.asked.Sub(commits[r.kind][g.round+1]); truth-ageSlack > g.age {
			first = cmp.Or(first, fmt.Errorf("%v claims at most %v, but lacks a commit of %v ago", g, g.age, truth))
		}
	}
	return first
}
