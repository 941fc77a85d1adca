package replica

import (
	"slices"
	"time"

	"concord/raft"
	"concord/replica/receipts"
)

// A leader decides whether a batch is applied, and writes that into the entry in place of its sender's notBefore. No
// clock reaches the first of these times, and none precedes the second.
const (
	applyBatch time.Duration = 1 << 62
	skipBatch  time.Duration = 0
)

// A server remembers a copy for copyRetention, unless maxCopies later ones are in its log.
const (
	copyRetention = 2 * receipts.Retention
	maxCopies     = 1 << 18
)

// copies are the recent batches in this server's log, committed or not. They belong to the event loop, so a leader
// decides without its state machine and without any result.
type copies struct {
	list  []loggedCopy          // in the order of the log
	count map[receipts.ID]int32 // of each ID in the list, so that a new batch needs no search
	// forgotten is the replicated clock at the last copy that is no longer in the list, and start that at the state
	// behind which the log was read.
	forgotten, start time.Duration
}

type loggedCopy struct {
	id    receipts.ID // zero if the leader has decided to skip it
	index uint64
	clock time.Duration
}

// newCopies begins with the batches of which a state has receipts.
func newCopies(l *ledger) copies {
	c := copies{count: map[receipts.ID]int32{}, forgotten: l.Expired, start: l.Clock}
	for _, g := range [...]*receipts.Generation{&l.Receipts.Old, &l.Receipts.Young} {
		for receipt := range g.All() {
			c.push(loggedCopy{receiptID(receipt), l.Meta.Index, g.Time})
		}
	}
	return c
}

// add notes entries that Raft has appended. They replace those of the same or a higher index.
func (c *copies) add(entries ...raft.Entry) {
	for len(entries) > 0 && len(c.list) > 0 && c.list[len(c.list)-1].index >= entries[0].Index {
		c.uncount(c.list[len(c.list)-1].id)
		c.list = c.list[:len(c.list)-1]
	}
	for i := range entries {
		e := &entries[i]
		if e.Type != raft.EntryCommand || len(e.Data) < commandsAt+stampBytes { // applying a malformed one fails
			continue
		}
		logged := loggedCopy{index: e.Index, clock: c.clock() + stampOf(e.Data).advance()}
		if notBefore(e.Data) != skipBatch {
			logged.id = batchID(e.Data)
		}
		c.push(logged)
	}
}

func (c *copies) push(logged loggedCopy) {
	c.list = append(c.list, logged)
	c.count[logged.id]++
}

func (c *copies) uncount(id receipts.ID) {
	if c.count[id]--; c.count[id] == 0 {
		delete(c.count, id)
	}
}

// clock is the replicated clock at the end of the log.
func (c *copies) clock() time.Duration {
	if len(c.list) == 0 {
		return max(c.start, c.forgotten)
	}
	return max(c.start, c.list[len(c.list)-1].clock)
}

// trim forgets old copies. Those behind the commit index stay, because they may still be replaced.
func (c *copies) trim(committed uint64) {
	oldest := c.clock() - copyRetention
	for len(c.list) > 0 && c.list[0].index <= committed && (len(c.list) > maxCopies || c.list[0].clock < oldest) {
		c.uncount(c.list[0].id)
		c.forgotten, c.list = c.list[0].clock, c.list[1:]
	}
}

// decide returns skipBatch if the log has, or may have, a copy of a batch that its sender has not seen.
func (c *copies) decide(batch []byte) time.Duration {
	id, unseen := batchID(batch), notBefore(batch)
	if unseen <= c.forgotten {
		return skipBatch
	}
	if c.count[id] == 0 {
		return applyBatch
	}
	for _, logged := range slices.Backward(c.list) {
		if logged.clock < unseen {
			break
		}
		if logged.id == id {
			return skipBatch
		}
	}
	return applyBatch
}

// decided tells whether a batch in the log has a leader's decision. Earlier releases left it to the receipts.
func decided(batch []byte) bool {
	return notBefore(batch) == applyBatch || notBefore(batch) == skipBatch
}

// readCopies notes the entries that the log has at a start. It does not keep a long backlog in memory.
func (s *server) readCopies() error {
	config := s.applied.Meta.Config
	for next, last := s.applied.Meta.Index+1, s.log.State().LastIndex; next <= last; {
		entries, err := s.log.Entries(next, last, runBytes)
		if err != nil {
			return err
		}
		for i := 0; i < len(entries) && entries[i].Index <= s.backlog.last.Index; i++ {
			s.backlog.count(&entries[i], &config)
		}
		s.copies.add(entries...)
		s.copies.trim(s.backlog.last.Index)
		next += uint64(len(entries))
	}
	return nil
}
