package catalog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"concord/internal/field"
)

// ErrCorrupt says that a record of the state cannot be read. Replace the state: from the log, or by a snapshot of
// another server.
var ErrCorrupt = errors.New("catalog: corrupt record in the state store; let this server rebuild it from a snapshot of another")

// ErrVersion says that a record was written by a newer version.
var ErrVersion = errors.New("catalog: record of an unknown version in the state store; start a version at least as new as the one that wrote it")

// codecVersion is the first byte of each record. Its indexes and its fields follow. A record with fields that have a
// number (field.Coder.Since) has the greatest of them in its place. So a release that does not know them refuses the
// record, and does not write it again without them.
const codecVersion = 1

// RaftIndex has the indexes of the log at which a record was made and last changed.
type RaftIndex struct {
	CreateIndex uint64
	ModifyIndex uint64
}

// indexes are in the head of a record on disk (encode).
func (i *RaftIndex) indexes(c *field.Coder) {
	if c.On(field.Wire) {
		c.Uint64(&i.CreateIndex)
		c.Uint64(&i.ModifyIndex)
	}
}

// record is a type with records of its own in the state.
type record interface {
	field.Record
	at() *RaftIndex
}

// recordOf is the pointer to a T that has records.
type recordOf[T any] interface {
	*T
	record
}

func (i *RaftIndex) at() *RaftIndex { return i }

// recordSize is more than most records have.
const recordSize = 192

func encode(r record) []byte { return encodeWith(new(field.Coder), make([]byte, 0, recordSize), r) }

// encodeWith overwrites a buffer with the record.
func encodeWith(c *field.Coder, buffer []byte, r record) []byte {
	b := binary.AppendUvarint(append(buffer[:0], codecVersion), r.at().CreateIndex)
	c.Write(field.Disk, binary.AppendUvarint(b, r.at().ModifyIndex))
	r.Fields(c)
	if b = c.Written(); c.Needs() > 0 {
		b[0] = c.Needs()
	}
	return b
}

func decode[T any, P recordOf[T]](p []byte) (*T, error) {
	return decodeWith[T, P](new(field.Coder), p)
}

func decodeWith[T any, P recordOf[T]](c *field.Coder, p []byte) (*T, error) {
	if err := checkVersion(p); err != nil {
		return nil, err
	}
	c.Read(field.Disk, p[1:])
	v := new(T)
	c.Uint64(&P(v).at().CreateIndex)
	c.Uint64(&P(v).at().ModifyIndex)
	P(v).Fields(c)
	if err := c.End(); err != nil {
		return nil, fmt.Errorf("%w: %T: %w", ErrCorrupt, v, err)
	}
	return v, nil
}

func checkVersion(record []byte) error {
	if len(record) == 0 {
		return fmt.Errorf("%w: it is empty", ErrCorrupt)
	}
	if v := record[0]; v != codecVersion && (v <= kindMarked || v > NewestCommand()) {
		return fmt.Errorf("%w: version %d", ErrVersion, record[0])
	}
	return nil
}

// modified returns the ModifyIndex of a well-formed record.
func modified(record []byte) uint64 {
	rest := record[min(1, len(record)):]
	_, n := binary.Uvarint(rest)
	index, _ := binary.Uvarint(rest[max(n, 0):])
	return index
}

// sameBody tells whether two records are equal, apart from their indexes.
func sameBody(a, b []byte) bool { return bytes.Equal(body(a), body(b)) }

// body returns a well-formed record without version and indexes.
func body(record []byte) []byte {
	rest := record[min(1, len(record)):]
	for range 2 {
		_, n := binary.Uvarint(rest)
		rest = rest[max(n, 0):]
	}
	return rest
}
