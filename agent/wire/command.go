package wire

import (
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/msgpack/codec"
)

// Commands that are written here. Those of the catalog have their numbers in catalog/core_kinds.go.
const (
	kindRegister = 1
	kindKVWrite  = 3
	kindRestore  = 5
	kindGuarded  = 15
	kindMarked   = 42
)

// usualCommand is more bytes than most commands have.
const usualCommand = 256

// AppendCommand appends an encoded command to dst.
func AppendCommand(dst []byte, c catalog.Command) []byte {
	w := newCoder()
	defer w.release()
	w.command.Command, w.command.Needs = c, 0
	dst = slices.Grow(dst, usualCommand)
	p := w.append(append(dst, Version), &w.command)
	if w.command.Needs = w.fields.Needs(); w.command.Needs > 0 {
		p = w.append(append(dst, Version), &w.command)
	}
	return p
}

// CommandKind is the number of an encoded command's kind, or of the youngest fields in it; 0: there is none. A server
// must know this number to apply the command, and this release may not know it. If it is a catalog.Guarded, the command
// in it counts.
func CommandKind(p []byte) uint8 {
	r := codec.Begin(p)
	r.Fields(1)
	kind := r.Small()
	if kind == kindGuarded {
		r.Skip(2)
		r.Fields(1)
		kind = r.Small()
	}
	if kind == kindMarked {
		kind = r.Small()
	}
	if r.Err != nil {
		return 0
	}
	return kind
}

// IsKVWrite tells whether an encoded command is a catalog.KVWrite.
func IsKVWrite(p []byte) bool { return CommandKind(p) == kindKVWrite }

// DecodeCommand decodes what AppendCommand wrote. The values of KV entries alias p.
func DecodeCommand(p []byte) (catalog.Command, error) {
	r := codec.Begin(p)
	w := newCoder()
	defer w.release()
	w.read(r, &w.command)
	if err := r.End(); err != nil {
		return nil, err
	}
	return w.command.Command, nil
}

// CutOrigin undoes Entry.SetOrigin. Any other entry of the log is returned as it is. The command aliases the entry.
func CutOrigin(entry []byte) (catalog.Origin, []byte) {
	r := codec.Begin(entry)
	more := r.Fields(1)
	kind := r.Small()
	if kind != catalog.SinceHistory && kind != catalog.SinceAllowance || more < 5 {
		return catalog.Origin{}, entry
	}
	o := catalog.Origin{Time: time.Unix(0, r.Int()).UTC(), Agent: r.Str(), Address: r.Str(), Token: r.Str(),
		Limited: kind == catalog.SinceAllowance}
	command := r.Bytes()
	if more -= 5; more > 0 {
		o.Rows, more = r.Str(), more-1
	}
	if more > 0 {
		o.Checks, more = r.Bool(), more-1
	}
	if more > 0 {
		o.Definitions, more = r.Str(), more-1
	}
	if more > 0 {
		o.NoExpiry, more = r.Bool(), more-1
	}
	if r.Skip(more); r.End() != nil {
		return catalog.Origin{}, entry
	}
	return o, command
}
