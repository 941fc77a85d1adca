package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/catalog/acl"
	"concord/internal/field"
)

// expireBytes drops the oldest records of each budget that is full.
// large is the size of what the command has put into queueLarge. If that does not fit beside the reserved rows, they
// expire like others, because the latest deletion is the likeliest to be undone.
func (a *applier) expireBytes(large uint64) {
	h := a.recording
	for first, b := range budgets {
		used, goal, kept := h.used(b.queues...), h.goal(b), large
		hasEmptyRow := a.spending.budgets[first].dropped && !a.origin.Limited // see writeRecords
		if used <= h.room(b) || a.origin.NoExpiry && !hasEmptyRow {
			continue
		}
		for _, q := range b.queues {
			kept += min(h.used(q), h.reserved(b, q))
		}
		a.free(b, used-goal, kept <= goal)
	}
}

// free drops so many bytes of a budget's oldest records. It may spare those that their queues have reserved.
func (a *applier) free(b budget, bytes uint64, spare bool) {
	h := a.recording
	var unreserved [queueCount]uint64 // up to this index
	for _, q := range b.queues {
		if unreserved[q] = lastIndex; spare {
			unreserved[q] = a.unreserved(b, q)
		}
	}
	// Each step reads rows with their old values, so the search begins where evenly spread rows would end it.
	oldest := max(h.begin.Index, h.expired[b.queues[0]].Index)
	guess := oldest + uint64(float64(a.index-oldest)*float64(bytes)/float64(h.used(b.queues...)))
	until := leastIndexNear(guess, h.begin.Index-1, a.index, func(index uint64) bool {
		freed := uint64(0)
		for _, q := range b.queues {
			if row, ok := a.lastRow(q, min(index, unreserved[q])); ok {
				freed += row.end - h.expired[q].end
			}
		}
		return freed >= bytes
	})
	for _, q := range b.queues {
		a.expire(q, min(until, unreserved[q]))
	}
}

// unreserved is the index up to which the rows of a queue are beyond its reserve, 0 if none is.
func (a *applier) unreserved(b budget, q queue) uint64 {
	h, reserved := a.recording, a.recording.reserved(b, q)
	if h.used(q) <= reserved {
		return 0
	}
	if reserved == 0 {
		return lastIndex
	}
	return a.search(h, q, func(row *historyRow) bool { return row.end >= h.end[q]-reserved })
}

// spared is the size of the rows of a queue that writes cannot push out.
func (a *applier) spared(b budget, q queue) uint64 {
	h := a.recording
	if h.reserved(b, q) == 0 {
		return 0
	}
	if row, ok := a.lastRow(q, a.unreserved(b, q)); ok {
		return h.end[q] - row.end
	}
	return h.used(q)
}

// expireAge drops the records that are older than MaxAge.
func (a *applier) expireAge() {
	if a.origin.NoExpiry {
		return
	}
	for q := range queueCount {
		a.expire(q, a.indexAt(a.recording, q, a.origin.Time.Add(-time.Duration(a.recording.MaxAge))))
	}
}

// expire drops the records of a queue up to an index.
func (a *applier) expire(q queue, index uint64) {
	h := a.recording
	last, ok := a.lastRow(q, index)
	if !ok {
		return
	}
	a.deleteRange(rowKey(q, h.expired[q].Index), rowKey(q, last.index+1))
	if h.expired[q], h.dirty = (expired{last.moment(), last.end}), true; slices.Contains(keyQueues, q) {
		h.raiseHorizon(last.moment())
	}
	a.topics = append(a.topics, Topic{Kind: TopicHistory})
}

// PurgeHistory removes old values from the history, such as a leaked secret. The records stay, and say who changed what
// when.
type PurgeHistory struct {
	Kind  string // one of HistoryKinds
	Names KeyScope
}

func (p *PurgeHistory) Fields(c *field.Coder) {
	c.String(&p.Kind)
	c.Record(&p.Names)
}

// ErrHistoryKind refuses a kind of records that there is not.
var ErrHistoryKind = errors.New("Invalid kind: use one of " + strings.Join(HistoryKinds, ", "))

func (p *PurgeHistory) validate() error {
	if _, ok := kindNamed(p.Kind); !ok {
		return ErrHistoryKind
	}
	if len(p.Names.Key) > MaxKeySize {
		return ErrKeySize
	}
	return nil
}

func (*PurgeHistory) prepare() error { return nil }
func (*PurgeHistory) home() Home     { return HomeHere }
func (*PurgeHistory) permit(_ *applier, by *Rights) error {
	return by.Need(acl.Operator, acl.Write, "")
}

// Purged is the Result.Record of a PurgeHistory.
type Purged struct {
	// Values is how many old values were removed.
	Values uint64
}

func (p *Purged) Fields(c *field.Coder) { c.Uint64(&p.Values) }

func (p *PurgeHistory) apply(a *applier) Result {
	if a.recording == nil {
		return a.writtenRecord(&Purged{})
	}
	kind, _ := kindNamed(p.Kind)
	values := a.purge(kind, p.Names)
	a.note(recordedChange{kind: kindHistory, op: opPurge, name: fmt.Sprintf("%s %s", p.Kind, p.Names.Key), number: values})
	return a.writtenRecord(&Purged{values})
}

// purge removes the values in the records of a kind, and counts them. The rows keep their ends.
func (a *applier) purge(kind historyKind, names KeyScope) uint64 {
	var rows []write
	for _, q := range kind.budget().queues {
		a.scanRows(q, 0, lastIndex, func(row *historyRow) bool {
			if row.kind == kind && len(row.old)+len(row.texts[textOutput]) > 0 && names.has(row.texts[textName]) {
				row.old, row.texts[textOutput], row.flags = nil, nil, row.flags|rowPurged
				rows = append(rows, write{key: bytes.Clone(row.key), value: appendRow(nil, row, &row.texts)})
			}
			return true
		})
	}
	for _, row := range rows {
		a.set(row.key, row.value)
	}
	return uint64(len(rows))
}
