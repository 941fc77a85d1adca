package wire

import "concord/internal/msgpack"

// ProcedureOf returns the kind of procedure that an encoded request calls, without decoding it. The result has no
// arguments, and must not be changed. It is nil for any other request, and for a procedure that is a write with an ID.
func ProcedureOf(request []byte) Procedure {
	r := reader{Reader: msgpack.Reader{P: request}}
	r.Byte() // the version
	r.Fields(6)
	r.Skip(4)                // the ID, the hops, the timeout and the command
	if !r.Nil() || r.Nil() { // it is a read, or has no procedure
		return nil
	}
	r.Fields(5)
	if number := int(r.Small()); r.Err == nil && number < len(procedures) {
		return procedures[number]
	}
	return nil
}
