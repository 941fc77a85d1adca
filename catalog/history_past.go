package catalog

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/catalog/level"
	"concord/internal/field"
)

// KeyScope is one key, or all with a prefix.
type KeyScope struct {
	Key    string
	Prefix bool
}

func (s *KeyScope) Fields(c *field.Coder) {
	c.String(&s.Key)
	c.Bool(&s.Prefix)
}

func (s KeyScope) has(name []byte) bool {
	return (len(name) == len(s.Key) || s.Prefix && len(name) > len(s.Key)) && string(name[:len(s.Key)]) == s.Key
}

// overlaps tells whether the scope has a key with a prefix.
func (s KeyScope) overlaps(prefix string) bool {
	return strings.HasPrefix(s.Key, prefix) || s.has([]byte(prefix))
}

// HistoryError says why the history cannot do what a client asks for.
type HistoryError struct {
	Reason HistoryReason
	Text   string
}

// HistoryReason is the class of a HistoryError.
type HistoryReason uint8

const (
	// HistoryGone says that the history is off, or does not reach back that far.
	HistoryGone HistoryReason = iota + 1
	// HistoryInvalid says that the request names a moment or a change that there is not.
	HistoryInvalid
	// HistoryLocked says that a revert would change a key that a session holds.
	HistoryLocked
	// HistoryChanged says that a key has changed since the dry run of a revert, or the subject of an undo since its
	// record.
	HistoryChanged
	// HistoryMissing says that an undo names an index without a record.
	HistoryMissing
	// HistoryConflict says that the write which an undo amounts to is refused now.
	HistoryConflict
)

func (e *HistoryError) Error() string { return e.Text }

func (e *HistoryError) Fields(c *field.Coder) {
	c.Uint8((*uint8)(&e.Reason))
	c.String(&e.Text)
}

func gone(format string, args ...any) *HistoryError {
	return &HistoryError{HistoryGone, fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) *HistoryError {
	return &HistoryError{HistoryInvalid, fmt.Sprintf(format, args...)}
}

// ErrHistoryOff is the error for every use of a history that is off.
var ErrHistoryOff = gone(`History is off in this datacenter. To record changes from now on, write the config entry ` +
	`{"Kind": "history"}`)

func (m Moment) text() string {
	return fmt.Sprintf("index %d (%s)", m.Index, m.Time.Format("2006-01-02T15:04:05.000Z07:00"))
}

// Indexed is a View that knows the index of its last command.
type Indexed interface{ Index() uint64 }

// Leveled is a View that knows the format level at which the next command is applied.
type Leveled interface{ Format() (uint8, error) }

// past is how the keys in a scope were at an index, as far as they have changed since.
type past struct {
	index    uint64
	versions map[string]*pastVersion
	excluded []string // prefixes within the scope whose keys are not known
	// partial tells that the index is before the horizon or a gap: only the deletions of the next command are known for
	// certain.
	partial bool
}

// pastVersion is what the first change of a key after the index has replaced.
type pastVersion struct {
	record      []byte // nil: the key did not exist
	ttl         time.Duration
	first, last uint64 // the indexes of that change, and of the key's last one
	purged      bool
	deleted     uint64 // the index of its first deletion since
	ended       uint64 // that of its first deletion by the end of a session
}

// openPast finds the index of a moment, and tells why a scope is not known at it. now is the state's index. A client
// learns nothing about prefixes within which it may not read. An undo needs only the command after the moment.
func (r *reader) openPast(h *history, scope KeyScope, at Moment, undo bool, now uint64, rights *Rights) (*past, *HistoryError) {
	switch {
	case h == nil:
		return nil, ErrHistoryOff
	case at.before(h.horizon) && !(undo && r.keepsDeletion(at.Index+1)):
		return nil, gone("The history of keys begins at %s. Choose a later moment, or read an older snapshot with "+
			"'kv export -snapshot'. A deletion that 'history -deletions' still lists can be undone by its index", h.horizon.text())
	case at.Index > now:
		return nil, &HistoryError{HistoryInvalid, fmt.Sprintf("Index %d is in the future: this server is at %d", at.Index, now)}
	}
	p := &past{index: at.Index, versions: map[string]*pastVersion{}, partial: at.before(h.horizon)}
	if !at.Time.IsZero() {
		p.index = now
		for _, q := range keyQueues {
			p.index = min(p.index, r.indexAt(h, q, at.Time))
		}
	}
	gaps := slices.DeleteFunc(slices.Clone(h.gaps), func(g historyGap) bool { return !at.before(g.until) })
	for _, prefix := range h.ExcludePrefixes {
		gaps = append(gaps, historyGap{prefix: prefix, excluded: true})
	}
	for _, g := range gaps {
		switch {
		case !scope.overlaps(g.prefix) || rights != nil && !rights.may.ReadsWithin(g.prefix):
		case !g.excluded && h.limited && undo && at.Index+1 < g.until.Index && r.keepsDeletion(at.Index+1):
			p.partial = true
		case !g.excluded:
			return nil, gone("The change of %q at %s was too large for the history. Read the keys from a snapshot with "+
				"'kv export -snapshot'", g.prefix, g.until.text())
		case strings.HasPrefix(scope.Key, g.prefix):
			return nil, gone("Keys with the prefix %q were not recorded: see ExcludePrefixes in the config entry history",
				g.prefix)
		default:
			p.excluded = append(p.excluded, g.prefix)
		}
	}
	return p, nil
}

// keepsDeletion tells whether the command at an index has only deleted keys, and the history has their values.
func (r *reader) keepsDeletion(index uint64) bool {
	return slices.ContainsFunc(keyQueues[1:], func(q queue) bool {
		row, ok := r.lastRow(q, index)
		return ok && row.index == index && !row.op.groups()
	})
}

// add notes a change of a key. Those of one command come in their order.
func (p *past) add(row *historyRow) {
	v := p.versions[string(row.texts[textName])]
	if v == nil {
		name := row.text(textName)
		if hasAnyPrefix(name, p.excluded) {
			return
		}
		v = &pastVersion{first: lastIndex, deleted: lastIndex, ended: lastIndex}
		p.versions[name] = v
	}
	if row.op == opDelete {
		v.deleted = min(v.deleted, row.index)
	}
	if row.endsWithSession() {
		v.ended = min(v.ended, row.index)
	}
	if v.last = max(v.last, row.index); row.index < v.first {
		v.first, v.record, v.ttl, v.purged = row.index, nil, time.Duration(row.number), row.flags&rowPurged != 0
		if len(row.old) > 0 {
			v.record = bytes.Clone(row.old)
		}
	}
}

// endsWithSession tells whether the row of a key is its deletion by the end of its session.
func (r *historyRow) endsWithSession() bool {
	return r.op == opDelete && string(r.texts[textCause]) == causeSessionEnded
}

// entry returns a key that has changed since; nil: it did not exist.
func (p *past) entry(r *reader, name string) (*DirEntry, *HistoryError) {
	v := p.versions[name]
	if v.purged {
		return nil, purgedValue(name, v.first)
	}
	if v.record == nil {
		return nil, nil
	}
	e, err := decodeEntry(name, v.record)
	r.fail(err)
	return &e, nil
}

func purgedValue(name string, changed uint64) *HistoryError {
	return gone("The value that %q had before index %d was purged from the history, or too large for it", name, changed)
}

func (p *past) names() []string { return slices.Sorted(maps.Keys(p.versions)) }

// index is that of the state's last command, if the view knows it.
func (r *reader) index() uint64 {
	if v, ok := r.view.(Indexed); ok {
		return v.Index()
	}
	return lastIndex
}

// storedFormat is the format level of the state. A view that does not know it has the newest level, as in Apply.
func (r *reader) storedFormat() uint8 {
	v, ok := r.view.(Leveled)
	if !ok {
		return level.Newest
	}
	format, err := v.Format()
	r.fail(err)
	return format
}
