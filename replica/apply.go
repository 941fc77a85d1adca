package replica

import (
	"time"

	"concord/raft"
	"concord/replica/internal/divergence"
	"concord/store/raftlog/wal"
)

// applying is the event loop's side of the state machine: what it has applied, and the job that it runs.
type applying struct {
	applied summary // as of the end of the last job
	backlog backlog

	busy  bool
	begun time.Duration // of the job

	divergence *divergence.Core
	stampedAt  time.Duration // when this server made or applied the last stamp
}

// onCommitted takes entries from Raft. Now and then it saves their index, so that a restart need not load a long
// backlog into Raft's memory.
func (s *server) onCommitted(entries []raft.Entry) {
	b, before := &s.backlog, s.backlog.last
	for i := range entries {
		if b.add(&entries[i], s.cfg.windowBytes()); entries[i].Type == raft.EntryCommand {
			s.onBatchCommitted(entries[i].Data)
		}
	}
	if b.last.ConfigIndex != before.ConfigIndex {
		s.onConfig(before.Config)
	}
	s.raft.Applied(s.now, b.last.Index)
	s.copies.trim(b.last.Index)
	if b.unmarked >= s.cfg.windowBytes() {
		b.unmarked, s.self.Committed = 0, b.last
		s.writes.Add(s.now, s, wal.Task{Promise: s.self.encode()}, nil)
	}
}

// useMachine gives an idle state machine its next job.
func (s *server) useMachine() {
	if s.busy || s.transfers.installing || s.stopped || s.divergence.InDoubt() || s.startSnapshotJob() ||
		s.backlog.last.Index <= s.applied.Meta.Index {
		return
	}
	a, log, first := s.applier, s.log, s.applied.Meta.Index+1
	entries, readUpTo := s.backlog.next(s.applied.Meta.Index)
	entries = s.beginRun(entries)
	s.machineJob(func() (err error) {
		if entries == nil {
			if entries, err = log.Entries(first, readUpTo, min(runBytes, s.cfg.windowBytes())); err != nil {
				return advise(err)
			}
		}
		return a.run(entries)
	}, func() {
		s.endRun()
		s.onRun()
	})
}

// machineJob runs work that uses the applier. Its error stops the server.
func (s *server) machineJob(work func() error, done func()) {
	s.busy, s.begun = true, s.now
	s.applier.hurry.Store(false)
	s.machineMoved()
	s.background(work, func(err error) {
		if s.busy = false; err != nil {
			s.stop(err)
			return
		}
		done()
	})
}

// onApplied responds to the callers of a run's commands.
func (s *server) onApplied() {
	a, before := s.applier, s.applied.Meta
	defer a.forgetOutcomes()
	for i := range a.outcomes {
		o := &a.outcomes[i]
		if o.entry.Type == raft.EntryCommand {
			s.commands.settle(batchID(o.entry.Data), o.receipt)
			s.snapshots.noteBatch(&o.entry)
			if !s.leads() {
				s.stampedAt = s.now
			}
		}
	}
	s.applied = a.summary
	s.backlog.drop(s.applied.Meta.Index)
	if s.applied.Meta.Term != before.Term {
		s.commands.endTermsBefore(s.applied.Meta.Term)
	}
}

// adopt continues from a state that was loaded or installed. Raft hands out the entries behind committed.
func (s *server) adopt(saved snapshot, committed raft.SnapshotMeta) {
	s.directory.learn(s.members(), committed.Config, s.self.ID)
	s.applied, s.stampedAt = s.applier.summary, s.now
	s.backlog = backlog{last: committed, removed: s.applied.Removed, fresh: s.backlog.fresh, soonFresh: s.backlog.fresh}
	s.copies = newCopies(&s.applier.ledger)
	s.carryOutComparison(s.divergence.Load(s.now, s.applier.recalled, s.applied.Meta.Index), nil)
	s.applier.recalled = divergence.Recollection{}
	s.snapshots.marks = nil
	s.snapshotted(saved)
}
