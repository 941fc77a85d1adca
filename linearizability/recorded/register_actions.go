package recorded

import lin "concord/linearizability"

// Register returns the Initial state of an object that holds one value, for a history that is in no file. Its actions are
// [Read] and [Write]. The object is checked and explained like a register in a file, so each operation needs a Source.
func Register(initial string) lin.State { return register{value: initial} }

// Read is a read of a [Register] that has returned a value.
func Read(value string) lin.Action { return read{"read", value} }

// Write is a write of a value to a [Register].
func Write(value string) lin.Action { return write{"write", value} }
