package linearizability

import "slices"

// WitnessStale checks the stale reads, which any server may serve from its own state. Each stale read must show the
// data exactly as it was at the index in its response, however long ago that was. ops are the operations of the
// history, whose writes made the data. committed is as for [Witness].
func WitnessStale(ops, stale []Op, committed func(value string) uint64) error {
	if err := validate(ops); err != nil {
		return err
	}
	all := slices.DeleteFunc(Place(ops, committed), func(op Op) bool { return op.Kind.Reads() })
	return replay(append(all, stale...))
}
