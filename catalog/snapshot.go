package catalog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"concord/catalog/acl"
	"concord/catalog/level"
	"concord/internal/field"
)

// SnapshotQuery reads the whole state of one moment, page by page (GET /v1/snapshot). agent/node/machine answers it with a
// *SnapshotPage; Run cannot.
type SnapshotQuery struct {
	// ID names the snapshot. The reader chooses an ID that no other reader has.
	ID string
	// Cursor is Next of the page before. If it is empty, the server takes a snapshot now, and returns the first page.
	Cursor []byte
	// ACLs leaves out all but the tables that other datacenters copy.
	ACLs bool
	// Level is the format level of the reader's release.
	Level uint8
	// Keep says that the last page is not the end of the reading: the reader may go back, and sends ReleaseSnapshot.
	Keep bool
	// ForRestore says that a restore reads the state that it replaces. No rate limit may prevent that.
	ForRestore bool
}

// ReleaseSnapshot returns the query that closes a snapshot. It asks for the empty page behind all tables.
func ReleaseSnapshot(id string) *SnapshotQuery {
	return &SnapshotQuery{ID: id, Cursor: []byte{LastKey}, Level: level.Newest}
}

// Releases tells whether the query is that of ReleaseSnapshot.
func (q *SnapshotQuery) Releases() bool { return len(q.Cursor) > 0 && q.Cursor[0] >= LastKey }

// Range is where the keys of the snapshot begin and end.
func (q *SnapshotQuery) Range() (from, to []byte) {
	if q.ACLs {
		return key(tableTokens), key(tableAuthMethods)
	}
	if q.Level == level.Concord7 { // such an agent would fail at a table that it does not know
		return []byte{FirstKey}, key(tableGatewayNames)
	}
	return []byte{FirstKey}, []byte{LastKey}
}

func (q *SnapshotQuery) Fields(c *field.Coder) {
	c.String(&q.ID)
	c.Bytes(&q.Cursor)
	c.Rare()
	c.Bool(&q.ACLs)
	c.Rare()
	c.Uint8(&q.Level)
	c.Rare()
	c.Bool(&q.Keep)
	c.Rare()
	c.Bool(&q.ForRestore)
}

func (*SnapshotQuery) topics() []Topic               { return nil }
func (*SnapshotQuery) effort() Effort                { return Light }
func (*SnapshotQuery) redact(s *redactor, v any) any { return s.demand(v, acl.ACL, acl.Write, "") }

func (*SnapshotQuery) run(r *reader) Answer {
	r.fail(errors.New("a snapshot is not read from one view"))
	return Answer{}
}

// SnapshotPage is a part of a snapshot.
type SnapshotPage struct {
	// Index is that of the last command in the snapshot, so no record has a greater one. Term is its Raft term.
	Index, Term uint64
	// Records are encoded with AppendRecord, in order of their keys.
	Records []byte
	// Next is the beginning of the next page; empty: this is the last one.
	Next []byte
	// Kept confirms SnapshotQuery.Keep. Agents of concord.7 need it.
	Kept bool
}

// Fields describes a SnapshotPage. Its records alias the message that it is read from.
func (p *SnapshotPage) Fields(c *field.Coder) {
	c.Uint64(&p.Index)
	c.Uint64(&p.Term)
	c.Bytes(&p.Records)
	c.Bytes(&p.Next)
	c.Rare()
	c.Bool(&p.Kept)
}

// The keys of all tables are in [FirstKey, LastKey).
const (
	FirstKey byte = 0x10
	LastKey  byte = 0x7f
)

// AppendRecord appends a key with its value to dst.
func AppendRecord(dst, key, value []byte) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(key))), key...)
	return append(binary.AppendUvarint(dst, uint64(len(value))), value...)
}

// CutRecord splits off a record of AppendRecord. The results alias p.
func CutRecord(p []byte) (key, value, rest []byte, ok bool) {
	if key, rest, ok = cutBytes(p); ok {
		value, rest, ok = cutBytes(rest)
	}
	return key, value, rest, ok
}

func cutBytes(p []byte) (field, rest []byte, ok bool) {
	n, size := binary.Uvarint(p)
	if size <= 0 || n > uint64(len(p)-size) {
		return nil, nil, false
	}
	return p[size : size+int(n)], p[size+int(n):], true
}

// CheckRecord tells why a record of another state cannot be taken over. None of its indexes may be above maxIndex.
func CheckRecord(k, value []byte, maxIndex uint64) error {
	if len(k) == 0 || k[0] < FirstKey || k[0] >= LastKey {
		return fmt.Errorf("%w: key %q is in no table", ErrCorrupt, k)
	}
	r, err := readRow(k, value)
	if err != nil {
		return fmt.Errorf("%w: key %q", err, k)
	}
	if r.index > maxIndex {
		return fmt.Errorf("%w: key %q has index %d, which is above that of the whole, %d",
			ErrCorrupt, k, r.index, maxIndex)
	}
	return nil
}
