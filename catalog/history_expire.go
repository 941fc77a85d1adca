package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"concord/acl"
	"concord/internal/field"
)

func (h *history) room(b budget) uint64 { return h.MaxBytes / 8 * eighths[b] }
func (h *history) used(b budget) uint64 { return h.end[b] - h.expired[b].end }

// expireBytes drops the oldest records of each budget that is full. It frees a sixteenth, so that it is seldom needed.
func (a *applier) expireBytes() {
	h := a.recording
	for b := range budgetCount {
		if h.used(b) > h.room(b) {
			least := h.end[b] - h.room(b)/16*15
			a.expire(b, a.search(h, b, func(row *historyRow) bool { return row.end >= least }))
		}
	}
}

// expireAge drops the records that are older than MaxAge.
func (a *applier) expireAge() {
	for b := range budgetCount {
		a.expire(b, a.indexAt(a.recording, b, a.origin.Time.Add(-time.Duration(a.recording.MaxAge))))
	}
}

// expire drops the records of a budget up to an index.
func (a *applier) expire(b budget, index uint64) {
	h := a.recording
	last, ok := a.lastRow(b, index)
	if !ok {
		return
	}
	a.deleteRange(rowKey(b, h.expired[b].Index), rowKey(b, last.index+1))
	if h.expired[b], h.dirty = (expired{last.moment(), last.end}), true; b == budgetKeys {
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
	a.scanRows(kind.budget(), 0, lastIndex, func(row *historyRow) bool {
		if row.kind == kind && len(row.old)+len(row.texts[textOutput]) > 0 && names.has(row.texts[textName]) {
			row.old, row.texts[textOutput], row.flags = nil, nil, row.flags|rowPurged
			rows = append(rows, write{key: bytes.Clone(row.key), value: appendRow(nil, row, &row.texts)})
		}
		return true
	})
	for _, row := range rows {
		a.set(row.key, row.value)
	}
	return uint64(len(rows))
}
