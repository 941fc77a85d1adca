package catalog

import (
	"cmp"
	"slices"
)

// spending is what a command has recorded so far.
type spending struct {
	budgets [len(budgets)]spent
	places  uint32 // how many changes it has made
	keys    keyChanges
	// rest has a row for each kind of which a limited command has too many changes even to name them.
	rest []recordedChange
	// lost is the common prefix of the single keys that a limited command has recorded without values; nil: none.
	lost *string
}

// spent is what a command needs of one budget.
type spent struct {
	bytes uint64 // of its rows, including what the recorder has let go
	// dropped tells that the rows are too large to stay. They would expire in the same command, so the recorder lets go of
	// them. That bounds the memory and the batch of any command.
	dropped bool
	named   uint64 // bytes of the rows that a limited command has kept without values
}

// note takes in a change. All changes pass here.
func (a *applier) note(c recordedChange) {
	c.place = a.spending.places
	a.spending.places++
	a.spending.keys.add(&c, a.cause)
	first := c.kind.queue()
	s := &a.spending.budgets[first]
	s.bytes += a.rowSize(&c)
	// A command that changes the settings may raise the budget. It has only that one change.
	if !s.dropped && s.bytes > a.recording.room(budgets[first]) && !a.reconfigured {
		a.drop(first)
	}
	a.keep(c)
}

// drop lets go of the changes so far in the budget that begins with a queue.
func (a *applier) drop(first queue) {
	a.spending.budgets[first].dropped = true
	all := a.changes
	a.changes = nil
	for _, c := range all {
		if c.kind.queue() == first {
			a.keep(c)
		} else {
			a.changes = append(a.changes, c)
		}
	}
}

func (a *applier) keep(c recordedChange) {
	switch s := &a.spending.budgets[c.kind.queue()]; {
	case a.rehearsing:
	case s.dropped && a.origin.Limited:
		a.keepName(c, s)
	case !s.dropped, c.leavesGap(): // even a gap that expires at once shows in the head's encoding
		a.changes = append(a.changes, c)
	}
}

// keepName keeps a change without its old value, and a group without its keys. Such rows may take a sixteenth of the
// budget, so that they push out few others. Further changes are only counted.
func (a *applier) keepName(c recordedChange, s *spent) {
	if c.flags&rowBelow != 0 {
		return
	}
	if c.kind == kindKey && len(c.old) > 0 {
		lost := *cmp.Or(a.spending.lost, &c.name)
		a.spending.lost = new(lost[:commonPrefix(lost, c.name)])
	}
	if len(c.old) > 0 || c.op.groups() {
		c.old, c.flags = nil, c.flags|rowPurged|rowTooLarge
	}
	if s.named += a.rowSize(&c); s.named <= a.recording.room(c.kind.budget())/16 {
		a.changes = append(a.changes, c)
		return
	}
	rest := &a.spending.rest
	i := slices.IndexFunc(*rest, func(r recordedChange) bool { return r.kind == c.kind })
	if i < 0 {
		i = len(*rest)
		*rest = append(*rest, recordedChange{kind: c.kind, op: opMany, flags: rowPurged | rowTooLarge, place: c.place})
		if c.kind == kindKey { // the prefix of other names would have no permission of its own
			(*rest)[i].name = c.name
		}
	}
	r := &(*rest)[i]
	if r.name = r.name[:commonPrefix(r.name, c.name)]; c.op.groups() {
		r.number += c.number
	} else {
		r.number++
	}
}

// allowance is how many bytes of rows the command may have in the budget that begins with a queue. With more, the
// expiry that follows would take them, after the older rows of all other commands.
func (a *applier) allowance(first queue) uint64 {
	h, b := a.recording, budgets[first]
	allowance := h.goal(b)
	if a.queueOf(first) == queueKeys { // deletions may push out what others have reserved, and writes may not
		for _, q := range b.queues {
			allowance -= a.spared(b, q)
		}
	}
	return max(allowance, h.room(b)-min(h.room(b), h.used(b.queues...)))
}

// exceeds tells whether the command has more rows than its allowance in the budget that begins with a queue.
func (a *applier) exceeds(first queue) bool {
	bytes := a.spending.budgets[first].bytes
	return bytes > 0 && bytes > a.allowance(first)
}

// limit holds a limited command to its allowance.
func (a *applier) limit() {
	for first := range queue(len(budgets)) {
		if !a.spending.budgets[first].dropped && a.exceeds(first) {
			a.drop(first)
		}
	}
	a.changes = append(a.changes, a.spending.rest...)
}

// wasTooLarge tells whether the command, which has ended, was beyond its allowance. It then has no old values if it is
// limited, and has otherwise expired its own rows.
func (a *applier) wasTooLarge() bool {
	if a.recording == nil {
		return false
	}
	return slices.ContainsFunc(a.spending.budgets[:], func(s spent) bool { return s.dropped }) ||
		slices.ContainsFunc(a.recording.expired[:], func(e expired) bool { return e.Index == a.index })
}

// MayExceed tells whether a command other than a revert or an undo can change so much that it has to be limited. The
// others have a few rows, or bound themselves as a deleted tree does.
func MayExceed(cmd Command, maxBytes uint64) bool {
	switch c := cmd.(type) {
	case *DestroySession, *Deregister, *EndKeys, *EndTokens, *DeleteAuthMethod, *CopyACL, *CopyConfigEntries:
		return true
	case *Register: // a critical check ends sessions, and so does a new name for a node's ID
		return c.ID != "" && !c.SkipNodeUpdate || c.Check.mayEndSessions() ||
			slices.ContainsFunc(c.Checks, (*HealthCheck).mayEndSessions)
	case *TxnWrite:
		var values uint64
		for i := range c.Ops {
			switch op := &c.Ops[i]; {
			case op.ReadOnly():
			case op.KV == nil, op.Verb == TxnDeleteTree:
				return true
			default:
				values += MaxValueSize + MaxKeySize
			}
		}
		return values > maxBytes/4 // the least allowance of keys is more
	}
	return false
}

func (c *HealthCheck) mayEndSessions() bool {
	return c != nil && c.Status != HealthPassing && c.Status != HealthWarning
}
