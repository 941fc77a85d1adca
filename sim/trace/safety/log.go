package safety

import (
	"sort"

	"concord/sim/trace"
)

// log has one run for each term. What lies before the first run is in a snapshot.
type log struct {
	runs []trace.Run
	last uint64
}

// logOf leaves out an entry of index 0. A log without entries ends at the commit index.
func logOf(s *trace.Status) log {
	l := log{last: s.Commit}
	for _, run := range s.Log {
		if k := len(l.runs); k > 0 && l.runs[k-1].Term == run.Term {
			l.runs[k-1].Last, l.last = run.Last, run.Last
		} else if run.Last > 0 {
			l.runs, l.last = append(l.runs, run), run.Last
		}
	}
	return l
}

// lacks tells whether the entry is neither in the log, nor can be in its snapshot. A term of 0 is unknown.
func (l log) lacks(e trace.Entry) bool {
	if e.Index > l.last || e.Term == 0 || len(l.runs) == 0 {
		return e.Index > l.last
	}
	if e.Index < l.runs[0].First {
		return e.Term > l.runs[0].Term // terms never fall along a log
	}
	return l.at(e.Index) != e
}

// at has the term 0 if no run has the index.
func (l log) at(index uint64) trace.Entry {
	i := sort.Search(len(l.runs), func(i int) bool { return l.runs[i].Last >= index })
	if i == len(l.runs) || index < l.runs[i].First {
		return trace.Entry{Index: index}
	}
	return trace.Entry{Index: index, Term: l.runs[i].Term}
}
