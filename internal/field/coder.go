// Package field describes a record once. Its method Fields names the fields in their order, and a Coder writes, reads
// or draws them. There are two forms: MessagePack for other nodes, and a compact one for the state on disk.
//
// A record only grows at its end, behind a call of Later. Releases that do not know a field skip it, and take a missing
// field for empty. No input makes a Coder panic, or allocate more than a small multiple of its length.
package field

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"concord/internal/msgpack"
)

// Record has fields.
type Record interface {
	// Fields calls a method of the Coder for each field. The order is part of the format.
	Fields(*Coder)
}

// Form is the format of fields in bytes.
type Form uint8

const (
	// Wire is MessagePack. A record is a list of its fields, so that a reader can skip unknown ones.
	Wire Form = iota
	// Disk has no marks of types. A record inside another one is written as if its fields were that one's own.
	Disk
)

type mode uint8

const (
	writeWire = mode(Wire)
	writeDisk = mode(Disk)
	readWire  = 2 + writeWire
	readDisk  = 2 + writeDisk
	drawing   = 4
)

// Coder writes, reads or draws fields. The first error sticks; every field that is read after it stays empty.
type Coder struct {
	mode mode
	frame
	out    []byte // what was written, up to at, and the room behind it
	at     int
	raw    msgpack.Reader // of what is still to be read
	source Source
	texts  strings.Builder // the strings that were read share its memory
	room   int             // of the next texts
	needs  uint8           // see Needs
}

// frame is how far the record, list or map at hand is.
type frame struct {
	n      int   // elements written, or left to be read
	later  bool  // an older release may have written no more elements
	nested bool  // on disk the record at hand is inside another one
	empty  int   // where the last group of fields begins that is left out if it is empty; 0: there is none
	kept   int   // where that ends which is not left out
	keptN  int   // and how many fields that is
	since  uint8 // the number of the last group (Since); 0: it has none
}

// Writer appends fields to p.
func Writer(f Form, p []byte) *Coder {
	c := new(Coder)
	c.Write(f, p)
	return c
}

// Reader reads fields from p. Byte slices that it reads alias p; strings are copies.
func Reader(f Form, p []byte) *Coder {
	c := new(Coder)
	c.Read(f, p)
	return c
}

// Write makes c a Writer, whatever it was before.
func (c *Coder) Write(f Form, p []byte) {
	c.mode, c.frame, c.needs = mode(f), frame{}, 0
	c.put(p)
}

// Read makes c a Reader, whatever it was before.
func (c *Coder) Read(f Form, p []byte) {
	c.mode, c.frame = 2+mode(f), frame{n: math.MaxInt}
	c.raw.P, c.raw.Err = p, nil
	if f == Disk {
		c.room = max(c.room, len(p)) // most of a record is text
	}
}

// Forget releases everything that c wrote or read, so that c can be kept for later.
func (c *Coder) Forget() {
	c.out, c.raw.P, c.raw.Err, c.room = nil, nil, nil, 0
	c.texts.Reset()
}

// Written returns what a Writer appended to.
func (c *Coder) Written() []byte {
	if c.mode == writeDisk && c.empty > 0 {
		c.settle()
		return c.out[:c.kept]
	}
	return c.out[:c.at]
}

// put keeps the bytes that were appended.
func (c *Coder) put(p []byte) { c.out, c.at = p[:cap(p)], len(p) }

// putByte writes one.
func (c *Coder) putByte(b byte) {
	if c.at == len(c.out) {
		c.put(append(c.out, b))
		return
	}
	c.out[c.at] = b
	c.at++
}

// Reading tells whether the Coder sets the fields: it reads or draws them.
func (c *Coder) Reading() bool { return c.mode > writeDisk }

// On tells whether fields are written to or read from that form. A drawn record has the fields of the wire.
func (c *Coder) On(f Form) bool {
	return c.mode == mode(f) || c.mode == 2+mode(f) || c.mode == drawing && f == Wire
}

// End is the error after a whole record or message was read.
func (c *Coder) End() error {
	if c.mode == readWire && len(c.raw.P) > 0 {
		c.Fail("bytes after the end")
	}
	return c.raw.Err
}

// Rest returns the bytes behind the record, and the error of reading it.
func (c *Coder) Rest() ([]byte, error) { return c.raw.P, c.raw.Err }

// Fail says that the bytes cannot be a valid record.
func (c *Coder) Fail(what string) { c.raw.Fail(what) }

// Later says that the fields behind it are younger than those before it, so they may be missing. On disk, empty ones at
// the end are left out. So equal content has equal bytes, whichever release wrote it.
func (c *Coder) Later() {
	switch {
	case c.mode == writeWire || c.mode == drawing:
		return
	case c.nested:
		panic("field: a record inside another one cannot grow on disk")
	case c.mode == writeDisk:
		c.settle()
		c.empty, c.since = c.at, 0
		return
	case c.mode == readDisk && len(c.raw.P) == 0:
		c.n = 0
	case c.mode == readWire && c.n == 1 && len(c.raw.P) > 0 && c.raw.P[0] == msgpack.CodeExt8:
		c.raw.Skip(1) // an extension is no field: it follows the last one that its writer knew
		c.n = 0
	}
	c.later = true
}

// Rare is Later for fields that the wire, too, leaves out if they are empty, together with all behind them. A release
// that adds fields puts them behind a Rare of their own. So records without them have the bytes that they had before.
func (c *Coder) Rare() {
	c.Later()
	if c.mode == writeWire {
		c.settle()
		c.empty, c.since = c.at, 0
	}
}

// Since is Rare for fields that have a number: a server must know it before it may get a record in which they are set.
// Numbers only grow.
func (c *Coder) Since(number uint8) {
	c.Rare()
	c.since = number
}

// Needs is the greatest number of the fields that were written (Since), and are not empty; 0: there is none. On disk it
// is known after Written.
func (c *Coder) Needs() uint8 { return c.needs }

// settle ends a group of fields: it is kept, with those before it, unless it is empty.
func (c *Coder) settle() {
	text, no := byte(0), byte(0)
	if c.mode == writeWire {
		text, no = msgpack.CodeStr, msgpack.CodeFalse
	}
	if c.empty == 0 || !blank(c.out[c.empty:c.at], text, no) {
		c.kept, c.keptN, c.needs = c.at, c.n, max(c.needs, c.since)
	}
}

// blank tells whether all fields are empty. Each then takes a byte: no is the code of false.
func blank(p []byte, text, no byte) bool {
	for _, b := range p {
		if b != 0 && b != text && b != no && b != msgpack.CodeNil {
			return false
		}
	}
	return true
}

// more tells whether the next field is there, and counts it.
func (c *Coder) more() bool {
	if c.n > 0 {
		c.n--
		return true
	}
	if !c.later {
		c.Fail("a field is missing")
	}
	return false
}

// Record is a record that is part of another one.
func (c *Coder) Record(r Record) {
	if c.mode <= writeDisk {
		c.n++
	} else if !c.more() {
		return
	}
	c.record(r)
}

// Encoded writes one field that another Writer of the same form has written.
func (c *Coder) Encoded(p []byte) {
	c.n++
	c.put(append(c.out[:c.at], p...))
}

func (c *Coder) record(r Record) {
	switch c.mode {
	case writeWire:
		c.writeRecord(r)
	case writeDisk:
		nested := c.nested
		c.nested = true
		r.Fields(c)
		c.nested = nested
	case readWire:
		outer := c.frame
		c.frame = frame{n: c.raw.Array()}
		r.Fields(c)
		c.raw.Skip(c.n)
		c.frame = outer
	default:
		outer := c.frame
		c.frame = frame{n: math.MaxInt, nested: true}
		r.Fields(c)
		c.frame = outer
	}
}

// writeRecord writes a record as the list of its fields. The number of them comes into its head at the end, which has
// room for up to 15.
func (c *Coder) writeRecord(r Record) {
	// One by one: the processor waits for what was just written.
	head, n, empty, kept, keptN, since := c.at, c.n, c.empty, c.kept, c.keptN, c.since
	c.putByte(msgpack.CodeArray)
	c.n, c.empty, c.since = 0, 0, 0
	r.Fields(c)
	if c.empty > 0 {
		c.settle()
		c.at, c.n = c.kept, c.keptN
	}
	if c.n < 16 {
		c.out[head] |= byte(c.n)
	} else {
		c.putByte(0)
		c.putByte(0)
		copy(c.out[head+3:c.at], c.out[head+1:])
		c.out[head] = msgpack.CodeArray16
		binary.BigEndian.PutUint16(c.out[head+1:], uint16(c.n))
	}
	c.n, c.empty, c.kept, c.keptN, c.since = n, empty, kept, keptN, since
}

// Kind is the number that says which of several records follows; what names them all. An unknown number is refused.
func (c *Coder) Kind(v *uint8, what string, known []uint8) {
	if c.mode == drawing {
		*v = known[c.source.Uint(uint64(len(known)-1))]
		return
	}
	if c.Uint8(v); c.Reading() && !slices.Contains(known, *v) {
		c.Fail(fmt.Sprintf("%s of unknown kind %d", what, *v))
	}
}

// Mark comes before the kind of a message whose fields may have numbers. If needs is not 0, the result of Needs, it
// writes that behind the number of the mark itself. Releases without marks take this for an unknown kind, and so does
// this one if it needs more than newest.
func (c *Coder) Mark(number, needs, newest uint8) {
	switch {
	case c.mode == writeWire && needs > 0:
		c.Uint8(&number)
		c.Uint8(&needs)
	case c.mode == readWire && len(c.raw.P) > 0 && c.raw.P[0] == number:
		c.Uint8(&number)
		if c.Uint8(&needs); needs > newest {
			c.Fail(fmt.Sprintf("fields of unknown kind %d", needs))
		}
	}
}
