package catalog

import (
	"concord/catalog/acl"
	"concord/internal/field"
)

// Rehearsal applies a revert or an undo without keeping its changes, to find out whether the history can hold them:
// *Rehearsed. Only a server asks that, and itself alone. So a Rehearsal is in no message.
type Rehearsal struct {
	Command Command
	Origin  Origin
}

// Rehearsed is what a command would do now.
type Rehearsed struct {
	Result Result
	// Seen is the index of the state.
	Seen uint64
	// Exceeds tells that the command is beyond its allowance in some budget.
	Exceeds bool
	// Spare is what it leaves of its allowance for keys, in bytes.
	Spare uint64
	// Rows are for Origin.Rows.
	Rows string
	// Weight always says that it adds data, because it brings old values back.
	Weight Weight
}

func (*Rehearsal) Fields(*field.Coder)               {}
func (*Rehearsal) topics() []Topic                   { return nil }
func (*Rehearsal) effort() Effort                    { return Light }
func (*Rehearsal) redact(s *redactor, value any) any { return s.demand(value, acl.ACL, acl.Write, "") }
func (q *Rehearsal) run(r *reader) Answer            { return Answer{Value: q.rehearse(r)} }

// rehearser returns the applier of a command whose changes go to a stage.
func (r *reader) rehearser(stage Txn, cmd Command, origin Origin) *applier {
	a := &applier{reader: reader{view: stage}, txn: stage, index: r.index() + 1, unwatched: true, maxGraves: maxGraves,
		graveBatch: graveBatch, recorder: recorder{origin: origin, cause: causeOf(cmd), rehearsing: true}}
	a.origin.Limited, a.format = true, r.storedFormat()
	a.openHistory()
	return a
}

func (q *Rehearsal) rehearse(r *reader) *Rehearsed {
	if err := q.Command.validate(); err != nil {
		return &Rehearsed{Result: Result{Err: err.Error()}}
	}
	stage := newStage(r)
	a := r.rehearser(stage, q.Command, q.Origin)
	out := &Rehearsed{Result: q.Command.apply(a), Seen: r.index(), Weight: a.weight(stage)}
	if len(a.origin.Rows) <= maxLocated {
		out.Rows = a.origin.Rows
	}
	if a.recording != nil {
		for first := range queue(len(budgets)) {
			out.Exceeds = out.Exceeds || a.exceeds(first)
		}
		a.spending.keys.writes = true // also a revert that changes nothing so far may come to write
		allowance := a.allowance(queueKeys)
		out.Spare = allowance - min(allowance, a.spending.budgets[queueKeys].bytes)
	}
	r.fail(a.err)
	return out
}

// stage is the state of a rehearsal. It forgets the writes that come with each key, which may be many and large. What a
// command records does not depend on them, because only a transaction changes a key twice, and it has its own overlay.
type stage struct {
	overlay
	written uint64 // bytes, also of what it forgets
}

func newStage(r *reader) *stage { return &stage{overlay: overlay{base: unwritable{View: r.view}}} }

func comesWithKeys(k []byte) bool {
	switch k[0] {
	case tableKV, tableKeyTTLs, tableLocks, tableLockDelays, tableIndexes, tableGraves, tableGraveStats:
		return true
	}
	return false
}

func (s *stage) Set(key, value []byte) error {
	if s.written += uint64(len(key) + len(value)); comesWithKeys(key) {
		return nil
	}
	return s.overlay.Set(key, value)
}

func (s *stage) Delete(key []byte) error {
	if comesWithKeys(key) {
		return nil
	}
	return s.overlay.Delete(key)
}

func (s *stage) DeleteRange(lo, hi []byte) error {
	if comesWithKeys(lo) {
		return nil
	}
	return s.overlay.DeleteRange(lo, hi)
}

// unwritable is the base of an overlay that is never committed.
type unwritable struct {
	View
	writer
}
