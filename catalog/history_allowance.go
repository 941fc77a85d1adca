package catalog

import "slices"

// spending is what a command has recorded so far.
type spending struct {
	budgets [len(budgets)]spent
	places  uint32 // how many changes it has made
	keys    keyChanges
}

// spent is what a command needs of one budget.
type spent struct {
	bytes uint64 // of its rows, including those that the recorder has let go
	// dropped tells that the rows are larger than the whole budget. They would expire in the same command, so the
	// recorder only counts them. That bounds the memory and the batch of any command.
	dropped bool
}

// note takes in a change. All changes pass here.
func (a *applier) note(c recordedChange) {
	c.place = a.spending.places
	a.spending.places++
	a.spending.keys.add(&c, a.cause)
	b := c.kind.queue()
	s := &a.spending.budgets[b]
	s.bytes += a.rowSize(&c)
	// A command that changes the settings may raise the budget. It has only that one change.
	if !s.dropped && s.bytes > a.recording.room(budgets[b]) && !a.reconfigured {
		s.dropped = true
		a.changes = slices.DeleteFunc(a.changes, func(c recordedChange) bool { return c.kind.queue() == b && !c.leavesGap() })
	}
	if !s.dropped || c.leavesGap() { // even a gap that expires at once shows in the head's encoding
		a.changes = append(a.changes, c)
	}
}
