package wire

import (
	"bytes"
	"time"

	"concord/catalog"
	"concord/internal/msgpack"
	"concord/internal/msgpack/codec"
)

// Entry makes the data of a log entry from an encoded command. A leader wraps a command up to three times: call Reset,
// then any of Guard, Stamp and SetOrigin in this order, then Bytes. Only Bytes copies the command, which may be large.
//
// An Entry that is used again allocates nothing but the results of Bytes.
type Entry struct {
	// The data is these four parts. body is the end of the caller's command, and is never written to. The others are the
	// Entry's own memory.
	origin, head, body, tail []byte
}

// Reset begins with a command, which must not change until Bytes has returned.
func (e *Entry) Reset(command []byte) { *e = Entry{e.origin[:0], e.head[:0], command, e.tail[:0]} }

// Guard puts the command into a catalog.Guarded, without decoding it.
func (e *Entry) Guard(client *catalog.Client, now time.Time) {
	e.head = append(msgpack.AppendArray(append(e.head, Version), guardedFields), kindGuarded)
	e.head = msgpack.AppendInt(appendRecord(e.head, client), now.UnixNano())
	e.body = e.body[1:] // behind its version
}

// guardedFields is the number of elements in a catalog.Guarded.
const guardedFields = 4

// Stamp adds a stamp. A command that cannot be decoded stays as it is: it has no effect.
func (e *Entry) Stamp(s *Stamp) {
	if len(e.head) > 0 { // Guard has written it
		e.head[1], e.tail = msgpack.CodeArray|(guardedFields+1), s.append(e.tail)
		return
	}
	r := codec.Begin(e.body)
	n := r.Array()
	if len(r.P) == 0 {
		return
	}
	switch kind := r.P[0]; {
	case kind == kindKVWrite || kind == kindGuarded || IsRestore(e.body): // these omit no field
	case kind == kindRegister && n == usualRegister: // it is too frequent to be encoded again
		n, e.tail = n+1, append(e.tail, msgpack.CodeStr)
	default:
		e.encodeStamped(s, kind == kindMarked)
		return
	}
	e.head, e.body, e.tail = msgpack.AppendArray(append(e.head, Version), n+1), r.P, s.append(e.tail)
}

// encodeStamped encodes the command again with the fields that it has omitted, because the stamp must follow them.
func (e *Entry) encodeStamped(s *Stamp, marked bool) {
	c, err := DecodeCommand(e.body)
	if err != nil {
		return
	}
	whole := &paddedCommand{catalog.AnyCommand{Command: c}}
	if marked {
		whole.Needs = CommandKind(e.body)
	}
	p := appendMessage(make([]byte, 0, len(e.body)+64), whole)
	e.body = s.append(p[:len(p)-1])
}

// SetOrigin wraps the command for the log of a cluster that records its changes. Only the leader does that:
// DecodeCommand refuses the result.
func (e *Entry) SetOrigin(o *catalog.Origin) {
	kind, added := byte(catalog.SinceHistory), 0
	if o.Limited {
		kind = catalog.SinceAllowance
	}
	switch {
	case o.NoExpiry:
		added = 4
	case o.Checks:
		added = 2 + min(1, len(o.Definitions))
	case o.Rows != "":
		added = 1
	}
	p := append(msgpack.AppendArray(append(e.origin, Version), 6+added), kind)
	p = msgpack.AppendString(msgpack.AppendInt(p, o.Time.UnixNano()), o.Agent)
	p = msgpack.AppendString(msgpack.AppendString(p, o.Address), o.Token)
	e.origin = msgpack.AppendBytesHead(p, len(e.head)+len(e.body)+len(e.tail))
	if added > 0 {
		e.tail = msgpack.AppendString(e.tail, o.Rows)
	}
	if added > 1 {
		e.tail = msgpack.AppendBool(e.tail, o.Checks)
	}
	if added > 2 {
		e.tail = msgpack.AppendString(e.tail, o.Definitions)
	}
	if added > 3 {
		e.tail = msgpack.AppendBool(e.tail, o.NoExpiry)
	}
}

// Bytes ends the entry and returns its data. That is the command itself if nothing was added, and otherwise new memory.
func (e *Entry) Bytes() []byte {
	defer e.Reset(nil)
	if len(e.origin)+len(e.head) == 0 {
		return e.body
	}
	return bytes.Join([][]byte{e.origin, e.head, e.body, e.tail}, nil) // unlike make, it does not clear the memory first
}

// AppendGuarded appends a command to dst as Entry.Guard alone makes it.
func AppendGuarded(dst []byte, client *catalog.Client, now time.Time, command []byte) []byte {
	e := Entry{body: command}
	e.Guard(client, now)
	return append(dst, e.Bytes()...)
}

// Stamped returns a command as Entry.Stamp alone makes it.
func Stamped(command []byte, s *Stamp) []byte {
	e := Entry{body: command}
	e.Stamp(s)
	return e.Bytes()
}

// WithOrigin returns a command as Entry.SetOrigin alone makes it.
func WithOrigin(o *catalog.Origin, command []byte) []byte {
	e := Entry{body: command}
	e.SetOrigin(o)
	return e.Bytes()
}
