package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
	"concord/replica/receipts"
	"concord/transport"
)

const (
	// maxPendingBytes bounds the batches of one server that are not applied yet. Further commands wait.
	maxPendingBytes = 16 << 20
	// maxLag is by how many entries a server's machine may be behind before it sends only one batch at a time. Callers
	// that give up and retry would otherwise let the backlog grow without a bound.
	maxLag = 256
)

// commands are the calls of Apply at this server. It applies the log, too, so it needs no response from the leader.
type commands struct {
	waiting callList
	timed   bool       // one of those may have a deadline
	pending []*pending // ordered by ID
	bytes   int        // of pending
	due     time.Duration

	session, last uint64 // make up the IDs
}

// pending is a batch that was sent, and is not applied here yet.
type pending struct {
	batch  []byte
	calls  []*protocol.Call
	due    time.Duration // when to send it again
	sent   int
	sealed time.Duration
	// term is that of ApplyIn, in which alone the batch may enter the log; 0: any.
	term      uint64
	committed bool // a copy waits for the state machine
}

func (p *pending) wanted() bool {
	return p.committed || slices.ContainsFunc(p.calls, func(c *protocol.Call) bool { return !abandoned(c) })
}

// resend makes a batch due.
func (c *commands) resend(p *pending) { p.committed, p.due, c.due = false, 0, 0 }

// onRole sends all batches to the next leader. This server no longer leads in any earlier term.
func (c *commands) onRole() {
	c.waiting.calls = slices.DeleteFunc(c.waiting.calls, refuseBound)
	c.keep(func(p *pending) bool {
		if p.term != 0 && p.sent == 0 {
			p.refuseTerm()
			return false
		}
		if !p.committed {
			c.resend(p)
		}
		return true
	})
}

// refuseBound refuses a call if it is one of ApplyIn.
func refuseBound(call *protocol.Call) (bound bool) {
	if bound = requestOf(call).term != 0; bound {
		call.Refuse(ErrNotLeader)
	}
	return bound
}

// endTermsBefore refuses the batches of ApplyIn that were not applied before an entry of a later term.
func (c *commands) endTermsBefore(term uint64) {
	c.keep(func(p *pending) bool {
		over := p.term != 0 && p.term < term
		if over {
			p.refuseTerm()
		}
		return !over
	})
}

func (p *pending) refuseTerm() {
	for _, call := range p.calls {
		call.Waiting(func() { requestOf(call).sent = false })
		call.Refuse(ErrNotLeader)
	}
}

// onBatchCommitted stops the retries of a batch that waits for the state machine.
func (s *server) onBatchCommitted(entry []byte) {
	if len(entry) < commandsAt {
		return
	}
	if i, own := s.commands.find(batchID(entry)); own {
		p, commits := s.commands.pending[i], &s.deadlines.commits
		p.committed, p.due = true, protocol.Never
		commits[0], commits[1] = s.now-p.sealed, commits[0]
	}
}

// uncommitted counts the commands that were sent after the last committed batch.
func (c *commands) uncommitted() (n int) {
	for i := len(c.pending) - 1; i >= 0 && !c.pending[i].committed; i-- {
		n += len(c.pending[i].calls)
	}
	return n
}

// firstDeadline returns the first deadline after a time among this server's callers of a batch.
func (c *commands) firstDeadline(id receipts.ID, after time.Duration) time.Duration {
	first := protocol.Never
	if i, own := c.find(id); own {
		for _, call := range c.pending[i].calls {
			if call.Deadline > after {
				first = min(first, call.Deadline)
			}
		}
	}
	return first
}

// lastTimeout is how much time the callers of the newest batch had when it was sent.
func (c *commands) lastTimeout() time.Duration {
	p := c.pending[len(c.pending)-1]
	return c.firstDeadline(batchID(p.batch), 0) - p.sealed
}

func (c *commands) find(id receipts.ID) (int, bool) {
	return slices.BinarySearchFunc(c.pending, id, func(p *pending, id receipts.ID) int {
		return bytes.Compare(p.batch[idAt:notBeforeAt], id[:])
	})
}

// keep drops the batches for which f is false.
func (c *commands) keep(f func(*pending) bool) {
	c.pending = slices.DeleteFunc(c.pending, func(p *pending) bool {
		kept := f(p)
		if !kept {
			c.bytes -= len(p.batch)
		}
		return !kept
	})
}

// sendCommands sends the batches that are due, and new ones.
func (s *server) sendCommands() {
	c := &s.commands
	if s.expireHeld(); s.view.Leader == "" || s.cluster() == "" {
		return
	}
	if c.due <= s.now {
		c.due = protocol.Never
		c.keep((*pending).wanted)
		for _, p := range c.pending {
			if p.due <= s.now {
				p.batch = append(make([]byte, 0, len(p.batch)+stampBytes), p.batch...) // the log may hold the old bytes
				s.send(p)
			}
			c.due = min(c.due, p.due)
		}
	}
	if !s.stalls.disputed && s.maySeal() {
		s.sendWaiting()
	}
}

// maySeal tells whether to send a new batch now. A leader's could not be written before its present write ends. So it
// waits, and grows.
func (s *server) maySeal() bool {
	return s.commands.bytes < maxPendingBytes && !(s.leads() && s.writing)
}

func (s *server) sendWaiting() {
	c, most := &s.commands, math.MaxInt
	oneAtATime := s.backlog.last.Index-s.applied.Meta.Index > maxLag
	if s.holdLateCommands() { // a deadline bounds the backlog
		most, oneAtATime = s.batchCommands(), false
	}
	for len(c.waiting.calls) > 0 && s.maySeal() && !(oneAtATime && len(c.pending) > 0) {
		if p := c.seal(most, s.cfg.messageBytes(), s.stalled()); len(p.calls) > 0 {
			c.pending, c.bytes, p.sealed = append(c.pending, p), c.bytes+len(p.batch), s.now
			s.send(p)
			c.due = min(c.due, p.due)
		}
	}
	c.timed = c.timed && len(c.waiting.calls) > 0
}

// seal makes a batch of the oldest calls that have the same term. why is the reason for which they will wait, if any.
func (c *commands) seal(maxCommands, maxBytes int, why string) *pending {
	count, size, term := 0, 0, requestOf(c.waiting.calls[0]).term
	for _, call := range c.waiting.calls {
		q := requestOf(call)
		n := len(q.Command) + binary.MaxVarintLen32
		if count > 0 && size+n > maxBytes || count == maxCommands || q.term != term {
			break
		}
		count, size = count+1, size+n
	}
	c.last++
	var id receipts.ID
	binary.BigEndian.PutUint64(id[:], c.session)
	binary.BigEndian.PutUint64(id[8:], c.last)
	calls := c.waiting.calls[:count:count]
	p := &pending{batch: newBatch(id, size), calls: calls[:0], term: term}
	for _, call := range calls {
		call.Waiting(func() {
			q := requestOf(call)
			p.batch, p.calls = appendField(p.batch, q.Command), append(p.calls, call)
			q.sent, q.why = true, why
		})
	}
	if c.waiting.calls = c.waiting.calls[count:]; len(c.waiting.calls) == 0 {
		c.waiting = callList{calls: make([]*protocol.Call, 0, count)}
	}
	return p
}

// send proposes a batch, or forwards it to the leader.
func (s *server) send(p *pending) {
	setNotBefore(p.batch, s.applied.Clock+1)
	switch p.due = protocol.Never; {
	case p.term != 0 && !s.leadsIn(p.term): // the next leader's first entry decides
		return
	case !s.leads():
		s.forward(p)
	case s.propose(p.batch) != nil: // otherwise it is applied unless the leader changes
		p.due = s.now + s.cfg.Raft.HeartbeatInterval
		return
	}
	if p.sent++; p.sent > 1 {
		s.counters.Retries++
	}
}

func (s *server) forward(p *pending) {
	p.due = s.now + s.cfg.Raft.ElectionTimeout<<min(p.sent, 3)
	message := appendField([]byte{forwardMessage}, []byte(s.cluster()))
	s.env.SendOn(transport.Bulk, s.directory.of(s.view.Leader), append(message, p.batch...))
}

// onForward proposes another server's batch. If that fails, the sender retries.
func (s *server) onForward(p []byte) error {
	cluster, batch, ok := cutField(p)
	switch {
	case !ok || !validBatch(batch) || len(batch) > commandsAt+binary.MaxVarintLen32+MaxCommandBytes:
		return errBatch
	case s.foreign(string(cluster)):
		return errOtherCluster
	case s.leads():
		_ = s.propose(append(make([]byte, 0, len(batch)+stampBytes), batch...))
	}
	return nil
}

// propose writes the leader's decision and stamp into a batch, and gives it to the log.
func (s *server) propose(batch []byte) error {
	if s.divergence.InDoubt() || s.stalls.disputed {
		return errDisputed
	}
	st := s.nextStamp()
	setNotBefore(batch, s.copies.decide(batch))
	entry := st.append(batch)
	index, _, err := s.raft.Propose(s.now, entry)
	if err == nil {
		s.copies.add(raft.Entry{Index: index, Type: raft.EntryCommand, Data: entry}) // a copy may come before the Ready
		s.stampedAt = s.now
		s.divergence.Stamped(st.to)
	}
	return err
}

// settle responds to the calls of a batch that is this server's own. Without a receipt the batch was skipped.
func (c *commands) settle(id receipts.ID, receipt []byte) {
	i, own := c.find(id)
	switch {
	case !own:
	case receipt == nil:
		c.resend(c.pending[i])
	default:
		p := c.pending[i]
		p.respond(receipt)
		c.bytes -= len(p.batch)
		if i == 0 { // as usual
			c.pending[0], c.pending = nil, c.pending[1:]
		} else {
			c.pending = slices.Delete(c.pending, i, i+1)
		}
	}
}

func (p *pending) respond(receipt []byte) {
	results := resultsOf(receipt)
	for _, call := range p.calls {
		var result []byte
		if result, results, _ = cutField(results); len(result) == 0 {
			call.Respond(nil)
		} else {
			call.Respond(bytes.Clone(result))
		}
	}
}

var errReceiptExpired = errors.New("this server fell so far behind that the command's receipt has expired")

// settleAll looks for this server's batches in a snapshot that has replaced a part of the log. seen is the replicated
// clock before.
func (c *commands) settleAll(l *ledger, seen time.Duration) {
	defer c.endTermsBefore(l.Meta.Term)
	c.keep(func(p *pending) bool {
		if receipt := l.receipt(batchID(p.batch)); receipt != nil {
			p.respond(receipt)
			return false
		}
		if seen >= l.Expired {
			c.resend(p)
			return true
		}
		for _, call := range p.calls {
			call.Refuse(errReceiptExpired) // the caller adds ErrUnknownOutcome
		}
		return false
	})
}
