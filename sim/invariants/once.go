package invariants

import "fmt"

// Once: a write is in a log at most once, however often and on whichever paths it was sent.
type Once struct{ at map[string]uint64 }

// Committed sees each entry that has the name of a write: its ID, or a value that only this write has.
func (o *Once) Committed(write string, index uint64) error {
	if o.at == nil {
		o.at = map[string]uint64{}
	}
	if first, seen := o.at[write]; seen && first != index {
		return fmt.Errorf("the write %s is in the log at %d and at %d", write, first, index)
	}
	o.at[write] = index
	return nil
}
