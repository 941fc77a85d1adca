package sim

import (
	"fmt"
	"reflect"
	"slices"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/sim/invariants"
)

// spare is a state machine that follows the committed log and never fails. Servers apply batches, but this one applies
// one entry at a time, so the checks see the state before and after each.
type spare struct {
	machine *machine.Machine
	disk    *trackedDisk
	results []invariants.Results
	inputs  []keyRanges     // of each result
	watches catalog.Watches // by the place in results
}

func newSpare(queries []catalog.Query) *spare {
	disk := &trackedDisk{engine: newEngine(Options{})()}
	m, err := machine.Open(&stateDisk{current: disk})
	if err != nil {
		panic(err) // the store is empty, and in memory
	}
	s := &spare{machine: m, disk: disk, inputs: make([]keyRanges, len(queries))}
	for i, q := range queries {
		s.results = append(s.results, invariants.Results{Query: q})
		s.watches.Add(uint64(i), catalog.Topics(q))
	}
	return s
}

func (s *spare) read(q catalog.Query) any { return readNow[any](s.machine, q) }

// follows gives the spare an entry that some server is about to apply.
func (c *checkers) follows(e *raft.Entry) {
	s, o, common := c.spare, &c.w.Options, &c.w.common
	// Like the judges of the protocols, these checks would end a run before a workload can show the harm of a bug.
	judged := !o.Unjudged || common.keepsEntryChecks
	if common.forksLog || !judged && !o.History && !common.keepsSpare || e.Index != s.machine.Index()+1 {
		return
	}
	_, data := wire.CutOrigin(e.Data)
	cmd, _ := wire.DecodeCommand(data) // other entries have none
	if g, ok := cmd.(*catalog.Guarded); ok {
		cmd = g.Command
	}
	conditions := invariants.Reader(s.read).Conditions(cmd)
	checkNode := c.expectSameNode(cmd)
	s.disk.read, s.disk.written = s.disk.read[:0], s.disk.written[:0]
	out, err := s.machine.Apply([]raft.Entry{*e})
	if c.verify("storage", err); err != nil || e.Type != raft.EntryCommand || wire.IsLevels(e.Data) {
		return
	}
	if o.History {
		c.addPast(e, &out)
	}
	for _, see := range c.w.hooks.onSpareApplied {
		see(e.Term, cmd)
	}
	if !judged {
		return
	}
	checkNode()
	for _, condition := range conditions {
		c.w.cover(fmt.Sprintf("the condition of %s holds: %v", condition.Kind, condition.Holds()))
		c.verify("check-and-set", condition.Applied(&out.Results[0]))
	}
	if out.Restored {
		c.restored(c.w.past.restoreOf(data).archive)
	} else if common.undoesWrites && slices.Contains(out.Topics, catalog.Topic{Kind: catalog.TopicLocks}) {
		c.verify("locks", c.holders.Applied(s.read, cmd, c.w.Now()))
	}
	if err := c.compareResults(&out); err != nil {
		c.verify("query results", fmt.Errorf("%w\nafter entry %d: %s", err, e.Index, invariants.Brief(cmd)))
	}
}

// compareResults compares the result of each query with that before the entry, and with that in the cache.
func (c *checkers) compareResults(out *machine.Outcome) error {
	s := c.spare
	woken := s.watches.Touched(out.Topics)
	for i := range s.results {
		q, wakes := s.results[i].Query, out.Restored || slices.Contains(woken, uint64(i))
		if !wakes && s.inputs[i] != nil && !s.inputs[i].overlap(s.disk.written) {
			continue
		}
		s.disk.read = s.disk.read[:0]
		now, _, err := s.machine.Evaluate(q)
		if s.inputs[i] = append(s.inputs[i][:0], s.disk.read...); err != nil {
			return err
		}
		changed, err := s.results[i].After(now, invariants.Effect{Failed: !out.Results[0].OK, Wakes: wakes})
		if err != nil {
			return err
		}
		if !changed {
			continue
		}
		c.w.cover(changedResult(q))
		if err := invariants.SameAsStored(q, s.read(q), now.Value); err != nil {
			return err
		}
	}
	return nil
}

// changedResult is the name of a kind of query in the coverage table.
func changedResult(q catalog.Query) string {
	return "a changed result of " + reflect.TypeOf(q).Elem().Name()
}
