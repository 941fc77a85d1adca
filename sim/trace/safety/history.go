package safety

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"concord/sim/trace"
)

// history is what the servers of one cluster have shown. Neither a crash nor a lost disk undoes any of it.
type history struct {
	leaders    []leader             // by ascending term
	beginnings map[uint64]beginning // by term
	committed  []committedRun       // by ascending term, and so by ascending index
	commits    []commit             // by ascending term of the commit, each with a greater index than the one before
}

// leader has the first and the latest log that the leader of a term has shown.
type leader struct {
	term            uint64
	elected, latest shownLog
}

type shownLog struct {
	log
	by Source
}

type shownEntry struct {
	trace.Entry
	by Source
}

func (e shownEntry) name() string {
	if e.Term == 0 {
		return fmt.Sprint("entry ", e.Index)
	}
	return fmt.Sprintf("entry %d of term %d", e.Index, e.Term)
}

// beginning is the first entry of a term in a log. Unless it is exact, the log's snapshot may have earlier ones.
type beginning struct {
	shownEntry
	exact    bool
	prevTerm uint64
}

// committedRun has the first and the last entry of a term that are known to be committed.
type committedRun struct{ first, last shownEntry }

// commit is an entry that was committed in a term, or before it.
type commit struct {
	shownEntry
	in uint64
}

// leads checks Election Safety, Leader Append-Only, and that a new leader has what is known to be committed.
func (h *history) leads(term uint64, l shownLog) *Violation {
	i := h.leadersBefore(term)
	if i == len(h.leaders) || h.leaders[i].term != term {
		h.leaders = slices.Insert(h.leaders, i, leader{term, l, l})
		if k := h.commitsBefore(term); k > 0 {
			return h.leaders[i].has(h.commits[k-1])
		}
		return nil
	}
	known := &h.leaders[i]
	if first := known.elected.by; first.Server != l.by.Server {
		return violation(electionSafety, l.by, fmt.Sprint("leads term ", term), first, "leads it too")
	}
	for _, run := range known.latest.runs {
		for _, index := range [...]uint64{run.First, run.Last} {
			if e := (shownEntry{trace.Entry{Index: index, Term: run.Term}, known.latest.by}); l.lacks(e.Entry) {
				return violation(leaderAppendOnly, l.by, leadsWithout(term, e), e.by, "had it as the leader of that term")
			}
		}
	}
	known.latest = l
	return nil
}

func leadsWithout(term uint64, e shownEntry) string {
	return fmt.Sprintf("leads term %d without %s", term, e.name())
}

func (h *history) leadersBefore(term uint64) int {
	return sort.Search(len(h.leaders), func(i int) bool { return h.leaders[i].term >= term })
}

func (h *history) commitsBefore(term uint64) int {
	return sort.Search(len(h.commits), func(i int) bool { return h.commits[i].in >= term })
}

// has checks Leader Completeness for one entry. By Log Matching, the leader then has all entries before it too.
func (l *leader) has(c commit) *Violation {
	if !l.elected.lacks(c.Entry) {
		return nil
	}
	return violation(leaderCompleteness, l.elected.by, leadsWithout(l.term, c.shownEntry), c.by,
		fmt.Sprint("has committed it in term ", c.in))
}

// advances checks a new commit index against the leaders of higher terms, which may have been elected before.
func (h *history) advances(c commit) *Violation {
	if k := h.commitsBefore(c.in + 1); k > 0 && h.commits[k-1].Index >= c.Index {
		return nil
	}
	from := h.commitsBefore(c.in)
	to := from
	for to < len(h.commits) && h.commits[to].Index <= c.Index {
		to++
	}
	h.commits = slices.Replace(h.commits, from, to, c)
	for _, l := range h.leaders[h.leadersBefore(c.in+1):] {
		if v := l.has(c); v != nil {
			return v
		}
	}
	return nil
}

// matches checks Log Matching. All entries of a term come from the log of one leader, so in each log they begin at the
// same index, behind an entry of the same term. The property follows from that by induction.
func (h *history) matches(l shownLog) *Violation {
	if h.beginnings == nil {
		h.beginnings = map[uint64]beginning{}
	}
	prevTerm := uint64(0)
	for i, run := range l.runs {
		b := beginning{shownEntry{trace.Entry{Index: run.First, Term: run.Term}, l.by}, i > 0 || run.First == 1, prevTerm}
		switch known, seen := h.beginnings[run.Term]; {
		case seen && (known.excludes(b) || b.excludes(known)):
			return violation(logMatching, b.by, b.describe(), known.by, known.describe())
		case !seen || !known.exact && (b.exact || b.Index < known.Index):
			h.beginnings[run.Term] = b
		}
		prevTerm = run.Term
	}
	return nil
}

func (b beginning) excludes(other beginning) bool {
	return b.exact && (other.Index < b.Index || other.exact && other.prevTerm != b.prevTerm)
}

func (b beginning) describe() string {
	if b.prevTerm == 0 {
		return "has " + b.name()
	}
	return fmt.Sprintf("has %s right behind one of term %d", b.name(), b.prevTerm)
}

// agrees checks State Machine Safety for a log up to its commit index. The committed entries of a term must lie between
// those of the lower and of the higher terms. That also holds for two logs whose snapshots leave them no common index.
func (h *history) agrees(l shownLog, commitIndex uint64) *Violation {
	for _, run := range l.runs {
		if run.First > commitIndex {
			break
		}
		first := shownEntry{trace.Entry{Index: run.First, Term: run.Term}, l.by}
		last := shownEntry{trace.Entry{Index: min(run.Last, commitIndex), Term: run.Term}, l.by}
		i := sort.Search(len(h.committed), func(i int) bool { return h.committed[i].first.Term >= run.Term })
		if i == len(h.committed) || h.committed[i].first.Term != run.Term {
			h.committed = slices.Insert(h.committed, i, committedRun{first, last})
		}
		if first.Index < h.committed[i].first.Index {
			h.committed[i].first = first
		}
		if last.Index > h.committed[i].last.Index {
			h.committed[i].last = last
		}
		if v := cmp.Or(h.endsBeforeNext(i-1), h.endsBeforeNext(i)); v != nil {
			return v
		}
	}
	return nil
}

func (h *history) endsBeforeNext(i int) *Violation {
	if i < 0 || i+1 == len(h.committed) {
		return nil
	}
	last, next := h.committed[i].last, h.committed[i+1].first
	if last.Index < next.Index {
		return nil
	}
	return violation(stateMachineSafety, next.by, "has committed "+next.name(), last.by,
		"has committed all up to "+last.name())
}
