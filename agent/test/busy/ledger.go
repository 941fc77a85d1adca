package busy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// ErrLost says that the records differ from the acknowledged writes.
var ErrLost = errors.New("the cluster does not have what it has acknowledged")

// The values of a record.
const created, changed, absent = "created", "changed", ""

type record struct{ table, id string }

func (r record) String() string { return r.table + " " + r.id }

type write struct {
	record
	value string
}

// state has the value of each record that exists.
type state map[record]string

func (s state) equal(other state) bool { return maps.Equal(s, other) }

func (s state) after(writes ...write) state {
	next := maps.Clone(s)
	for _, w := range writes {
		if next[w.record] = w.value; w.value == absent {
			delete(next, w.record)
		}
	}
	return next
}

// ledger knows which states the records may have.
type ledger struct {
	Result
	states []state // all that a snapshot may have; the first is empty, and the last is the present
	recent []write // since the last audit
	// doubts are the writes that have failed once. Such a request may still be carried out later.
	doubts  map[write]bool
	revoked map[record]bool      // the tokens that were deleted once, which a restore may leave out
	expires map[record]time.Time // the earliest end of a TTL
	settled int                  // so many restores had ended before an audit, so they explain nothing any more
	emptied bool                 // a restore may have brought a state from before the seed
}

func newLedger() ledger {
	return ledger{states: []state{{}}, doubts: map[write]bool{}, revoked: map[record]bool{},
		expires: map[record]time.Time{}}
}

func (l *ledger) present() state { return l.states[len(l.states)-1] }

func (l *ledger) doubt(w write) { l.doubts[w] = true }

func (l *ledger) acknowledge(w write) {
	l.Writes++
	l.states, l.recent = append(l.states, l.present().after(w)), append(l.recent, w)
	if w.table == tokenTable.name && w.value == absent {
		l.revoked[w.record] = true
	}
	if _, known := l.expires[w.record]; !known && (w.table == expiringKeys || w.table == sessions) {
		l.expires[w.record] = time.Now().Add(ttl - time.Hour) // the write was some time before its response
	}
}

func (l *ledger) audited(restores int) {
	l.Audits++
	l.recent, l.settled = nil, restores
}

func (l *ledger) explains(found state) bool { return len(l.differences(l.present(), found)) == 0 }

func (l *ledger) differences(want, found state) (all []string) {
	both := maps.Clone(want)
	maps.Copy(both, found)
	for r := range both {
		end, expires := l.expires[r]
		expired := expires && found[r] == absent && time.Now().After(end)
		if found[r] != want[r] && !expired && !l.doubts[write{r, found[r]}] {
			all = append(all, fmt.Sprintf("%v is %q, want %q", r, found[r], want[r]))
		}
	}
	slices.Sort(all)
	return all
}

// survivors returns each choice of the recent writes that some restores can leave. One restore leaves the later writes.
// Of two, the second may bring back what was written after the first.
func (l *ledger) survivors(restores int) (all [][]write) {
	if restores == 1 {
		for first := range len(l.recent) + 1 {
			all = append(all, l.recent[first:])
		}
		return all
	}
	all = append(all, nil)
	for _, w := range l.recent {
		for _, without := range all {
			all = append(all, append(slices.Clone(without), w))
		}
	}
	return all
}

// rewind accepts an earlier state, followed by recent writes, if the restores so far can have caused that.
func (l *ledger) rewind(found state, restores int) error {
	lost := strings.Join(l.differences(l.present(), found), "; ")
	if restores == l.settled {
		return fmt.Errorf("%w: %s", ErrLost, lost)
	}
	choices := l.survivors(restores - l.settled)
	for i, earlier := range l.states {
		for _, later := range choices {
			want := earlier.after(later...)
			maps.DeleteFunc(want, func(r record, _ string) bool { return l.revoked[r] && found[r] == absent })
			if len(l.differences(want, found)) > 0 {
				continue
			}
			l.Rewinds++
			l.emptied = l.emptied || i == 0
			for n := range later { // another snapshot may have been saved meanwhile
				l.states = append(l.states, earlier.after(later[:n]...))
			}
			l.states = append(l.states, found)
			return nil
		}
	}
	return fmt.Errorf("%w: a restore has brought a state that never was: %s", ErrLost, lost)
}
