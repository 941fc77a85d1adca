package wire

import "concord/internal/msgpack"

// ProcedureOf returns the kind of procedure that an encoded request calls, without decoding it. The result has no
// arguments, and must not be changed. It is nil for any other request, and for a procedure that is a write with an ID.
func ProcedureOf(request []byte) Procedure {
	p, _ := peekProcedure(request)
	return p
}

// NamesWrites reports whether an encoded request may have WhoAreYou.Writes, which is left out if it is empty.
func NamesWrites(request []byte) bool {
	const addedBefore = 9 // the columns between the first five and that one
	_, added := peekProcedure(request)
	return added > addedBefore
}

func peekProcedure(request []byte) (p Procedure, addedColumns int) {
	r := reader{Reader: msgpack.Reader{P: request}}
	r.Byte() // the version
	r.Fields(6)
	r.Skip(4)                // the ID, the hops, the timeout and the command
	if !r.Nil() || r.Nil() { // it is a read, or has no procedure
		return nil, 0
	}
	added := r.Fields(5)
	if number := int(r.Small()); r.Err == nil && number < len(procedures) {
		return procedures[number], added
	}
	return nil, 0
}
