package catalog

import (
	"cmp"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/catalog/level"
	"concord/internal/field"
)

// Growth says how a command changes the size of the data. As disks fill up, a leader refuses these in their order.
type Growth uint8

const (
	// Adds is the growth of a command that adds data.
	Adds Growth = iota
	// Essential commands add what discovery, locks, or an operator's remedies depend on.
	Essential
	// Keeps is that of an overwrite that does not grow, and of a command that changes nothing.
	Keeps
	// Frees is that of a deletion.
	Frees
)

// Weight is what a command would do to a server's disk.
type Weight struct {
	Growth Growth
	// Written is the size of the rows that it writes, and Recorded that of its rows in the history.
	Written, Recorded uint64
	// Freed is by how much it shrinks the data. From ManyFreed on, it may be any amount more.
	Freed uint64
	// Denial is the result if its client may not give it.
	Denial *Result
}

// ManyFreed bounds the scan of a deleted range.
const ManyFreed = 8 << 20

// Weighing applies a command without keeping its changes: *Weight. So no kind of command needs a rule to be refused
// when it adds data. Only a leader that is short of space asks that, and itself alone. So a Weighing is in no message.
type Weighing struct {
	Command Command
	Origin  Origin
}

func (*Weighing) Fields(*field.Coder)               {}
func (*Weighing) topics() []Topic                   { return nil }
func (*Weighing) effort() Effort                    { return Light }
func (*Weighing) redact(s *redactor, value any) any { return s.demand(value, acl.ACL, acl.Write, "") }

func (q *Weighing) run(r *reader) Answer {
	cmd := q.Command
	if cmd.validate() != nil {
		return Answer{Value: &Weight{Growth: Keeps}}
	}
	s := &scale{stage: newStage(r)}
	a := r.rehearser(s, cmd, q.Origin)
	a.format = level.Newest
	result := cmd.apply(a)
	r.fail(a.err)
	if g, ok := cmd.(*Guarded); ok {
		cmd = g.Command
	}
	w := a.weight(s.stage)
	w.Freed = uint64(max(0, s.inRanges-s.grown))
	switch {
	case result.IsDenial():
		w.Growth, w.Denial = Keeps, &result
	case isDeletion(cmd), s.grown <= 0 && s.deleted:
		w.Growth = Frees
	case s.grown <= 0:
		w.Growth = Keeps
	case r.isEssential(cmd, s.grown, q.Origin.Agent):
		w.Growth = Essential
	}
	return Answer{Value: &w}
}

// weight has the sizes of a command that was applied to a stage.
func (a *applier) weight(s *stage) Weight {
	w := Weight{Written: s.written}
	if h := a.recording; h != nil {
		for i, b := range budgets {
			w.Recorded += min(a.spending.budgets[i].bytes, h.room(b))
		}
	}
	return w
}

// isDeletion tells whether a command is one of the deletions that may enlarge some record, as by a mark or an output.
func isDeletion(cmd Command) bool {
	switch c := cmd.(type) {
	case *WriteConfigEntry: // with this one an operator shrinks the history
		return c.Entry.Kind == entry.KindHistory
	case *Deregister, *DestroySession, *DeletePeering, *DeleteConfigEntry, *PurgeHistory:
		return true
	}
	return false
}

const (
	// maxLockGrowth is how many bytes a lock, a session or a check of an external node may add and still be essential.
	maxLockGrowth = 8 << 10
	// semaphoreFlags mark the keys of a semaphore in Consul's clients. Its list of holders is written without a lock.
	semaphoreFlags = 0xe0f69a2baa414de0
)

// isEssential tells that of a command that adds so many bytes, and that came in at an agent.
func (r *reader) isEssential(cmd Command, grown int, agent string) bool {
	small := grown <= maxLockGrowth
	switch c := cmd.(type) {
	case *Register:
		member, _ := r.check(fold(c.Node), fold(SerfCheckID))
		return member != nil || strings.EqualFold(agent, c.Node) || small && r.addsOnlyChecks(c)
	case *KVWrite:
		return small && (c.Op == KVLock || c.Op == KVUnlock || c.Op == KVCAS && c.Flags == semaphoreFlags)
	case *WriteWithTTL:
		return r.isEssential(&c.Write, grown, agent)
	case *TxnWrite:
		return small && !slices.ContainsFunc(c.Ops, func(op TxnOp) bool {
			return op.Check == nil && (op.Verb == TxnSet || op.Verb == TxnCAS)
		})
	case *WriteConfigEntry: // with this one an operator slows a writer down
		return c.Entry.Kind == entry.KindRateLimit
	case *CreateSession, *BootstrapACL, *SetAutopilot:
		return small
	}
	return false
}

// addsOnlyChecks tells whether a registration has neither a new node nor a new instance. Many programs repeat the
// instance with each result of its check.
func (r *reader) addsOnlyChecks(c *Register) bool {
	if c.Service == nil {
		return r.node(fold(c.Node)) != nil
	}
	known, _ := r.service(fold(c.Node), fold(cmp.Or(c.Service.ID, c.Service.Service)))
	return known != nil && (c.Check != nil || len(c.Checks) > 0)
}

// scale is a stage that adds up by how much its writes enlarge the data. For that a deleted range counts as empty,
// because only a part of it is scanned.
type scale struct {
	*stage
	grown    int
	deleted  bool
	inRanges int // bytes of the deleted ranges, up to about ManyFreed
}

// rowSlack is by how much a row may grow without more data, because its indexes and times have no fixed length.
const rowSlack = 16

func (s *scale) Set(k, value []byte) error {
	before, err := s.sizeAt(k)
	if err != nil {
		return err
	}
	grown := dataSize(k, value) - before
	if k[0] == tableKV || before == 0 || grown < 0 || grown > rowSlack {
		s.grown += grown
	}
	return s.stage.Set(k, value)
}

func (s *scale) Delete(k []byte) error {
	before, err := s.sizeAt(k)
	if err != nil {
		return err
	}
	s.grown, s.deleted = s.grown-before, s.deleted || before > 0
	return s.stage.Delete(k)
}

func (s *scale) DeleteRange(lo, hi []byte) error {
	if isData(lo) {
		s.deleted = true
		_ = s.Scan(lo, hi, func(k, value []byte) bool { // a damaged range can still be deleted
			s.inRanges += len(k) + len(value)
			return s.inRanges < ManyFreed
		})
	}
	return s.stage.DeleteRange(lo, hi)
}

func (s *scale) sizeAt(k []byte) (int, error) {
	if !isData(k) {
		return 0, nil
	}
	value, ok, err := s.Get(k)
	if !ok {
		return 0, err
	}
	return dataSize(k, value), err
}

// isData tells whether a row is more than the bookkeeping that comes with other rows.
func isData(k []byte) bool { return k[0] == tableKV || !comesWithKeys(k) }

func dataSize(k, value []byte) int {
	if !isData(k) {
		return 0
	}
	if k[0] == tableKV {
		if e, err := decodeEntry("", value); err == nil {
			value = e.Value
		}
	}
	return len(k) + len(value)
}
