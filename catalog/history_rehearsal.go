package catalog

import (
	"slices"
	"strings"

	"concord/acl"
	"concord/internal/field"
)

// Rehearsal applies a command without keeping its changes, to find out whether the history can hold them: *Rehearsed.
// Only a server asks that, and itself alone. So a Rehearsal is in no message.
type Rehearsal struct {
	Command Command
	Origin  Origin
}

// Rehearsed is what a command would do now. For a small registration it has only Seen.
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
}

func (*Rehearsal) Fields(*field.Coder)               {}
func (*Rehearsal) topics() []Topic                   { return nil }
func (*Rehearsal) effort() Effort                    { return Light }
func (*Rehearsal) redact(s *redactor, value any) any { return s.demand(value, acl.ACL, acl.Write, "") }
func (q *Rehearsal) run(r *reader) Answer            { return Answer{Value: q.rehearse(r)} }

func (q *Rehearsal) rehearse(r *reader) *Rehearsed {
	if r.staysSmall(q.Command) {
		return &Rehearsed{Seen: r.index()}
	}
	stage := &stage{overlay{base: unwritable{View: r.view}}}
	a := &applier{reader: reader{view: stage}, txn: stage, index: r.index() + 1, unwatched: true, maxGraves: maxGraves,
		graveBatch: graveBatch, recorder: recorder{origin: q.Origin, cause: causeOf(q.Command), rehearsing: true}}
	if err := q.Command.validate(); err != nil {
		return &Rehearsed{Result: Result{Err: err.Error()}}
	}
	a.origin.Limited = true
	a.openHistory()
	out := &Rehearsed{Result: q.Command.apply(a), Seen: r.index()}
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

// MayExceed tells whether a command other than a revert can change so much that it needs a rehearsal. The others have
// a few rows, or bound themselves as a deleted tree does.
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

// fewChecks is how many checks a small registration has at most.
const fewChecks = 8

// staysSmall tells whether a command is a registration that changes only its own few records, because it can neither
// end a session nor rename a node. Most do, and finding that out costs a small part of applying them.
func (r *reader) staysSmall(cmd Command) bool {
	if guarded, is := cmd.(*Guarded); is {
		cmd = guarded.Command
	}
	c, is := cmd.(*Register)
	if !is || len(c.Checks) > fewChecks {
		return false
	}
	node := fold(c.Node)
	if c.ID != "" {
		if owner, taken := r.get(key(tableNodeIDs, strings.ToLower(c.ID))); taken && string(owner) != node {
			return false
		}
	}
	return !r.exists(key(tableNodeSessions, node))
}

func (c *HealthCheck) mayEndSessions() bool {
	return c != nil && c.Status != HealthPassing && c.Status != HealthWarning
}

// stage is the state of a rehearsal. It forgets the writes that come with each key, which may be many and large. What a
// command records does not depend on them, because only a transaction changes a key twice, and it has its own overlay.
type stage struct{ overlay }

func comesWithKeys(k []byte) bool {
	switch k[0] {
	case tableKV, tableKeyTTLs, tableLocks, tableLockDelays, tableIndexes, tableGraves, tableGraveStats:
		return true
	}
	return false
}

func (s *stage) Set(key, value []byte) error {
	if comesWithKeys(key) {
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
