package differential

import (
	"slices"
	"time"
)

// A shrinker looks for a shorter sequence with the same kind of difference. rapid's own shrinking tries thousands of
// candidates, and here each takes up to seconds. So this one only removes operations and parameters.
type shrinker struct {
	*tester
	best     *finding
	kind     string
	deadline time.Time
	err      error
}

// shrink returns a finding from which no operation and no parameter can be removed, unless its time runs out.
func (t *tester) shrink(f *finding) (*finding, error) {
	s := &shrinker{tester: t, best: f, kind: f.kind(), deadline: time.Now().Add(t.shrinkTime)}
	if !s.shows([]operation{f.last()}) && !s.shows(f.sequence) {
		f.repeated = false
		return f, s.err
	}
	if s.hasTime() {
		s.shows(append(slices.DeleteFunc(slices.Clone(s.best.sequence[:len(s.best.sequence)-1]), func(o operation) bool {
			return o.reads() && o.keep == ""
		}), s.best.last()))
	}
	for size := len(s.best.sequence) / 2; size > 0; size /= 2 {
		for end := len(s.best.sequence) - 1; end > 0 && s.hasTime(); end = min(end-size, len(s.best.sequence)-1) {
			s.shows(slices.Delete(slices.Clone(s.best.sequence), max(0, end-size), end))
		}
	}
	for i := 0; i < len(s.best.sequence); i++ {
		for p := len(s.best.sequence[i].params) - 1; p >= 0 && s.hasTime(); p-- {
			candidate := slices.Clone(s.best.sequence)
			candidate[i].params = slices.Delete(slices.Clone(candidate[i].params), p, p+1)
			if s.shows(candidate) && len(s.best.sequence) < len(candidate) {
				break
			}
		}
	}
	repeated := s.shows(s.best.sequence)
	s.best.repeated = repeated
	return s.best, s.err
}

func (s *shrinker) hasTime() bool { return time.Now().Before(s.deadline) }

// shows runs a candidate, and keeps it if it has the difference.
func (s *shrinker) shows(candidate []operation) bool {
	if s.err != nil {
		return false
	}
	var found []*finding
	found, _, s.err = s.play(candidate)
	for _, f := range found {
		if slices.ContainsFunc(f.differences, func(d difference) bool { return d.kind(f.last()) == s.kind }) {
			s.best = f
			return true
		}
	}
	return false
}
