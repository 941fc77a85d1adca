package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"concord/raft"
	"concord/replica/internal/divergence"
	"concord/replica/internal/gate"
	"concord/store/raftlog/wal"
)

// entryOverhead is about what an entry takes in the log besides its data.
const entryOverhead = 32

var errInterrupted = errors.New("the server stops")

// applier applies committed entries to the ledger and the user's machine. It belongs to one background job at a time,
// and the event loop may touch it only between two jobs. The gate and the atomic fields are for both.
type applier struct {
	ledger
	machine  StateMachine
	batching Batching // the machine, or nil
	durable  Durable  // the machine, or nil
	results  *wal.Log // the receipts of a durable machine, by the index of their entry
	bulk     Bulk     // the machine, or nil
	bulkSize int

	recalled divergence.Recollection // of the state that was loaded, until the event loop takes it

	logBytes int64     // of all entries that were applied since the start
	outcomes []outcome // of the last run
	waited   bool      // the last change had to wait for a read
	view     *contents // the last snapshot of the machine, until the event loop has seen it released

	gate *gate.Gate
	// hurry asks a job to end after its present entry. From then on, steps counts its progress.
	hurry       atomic.Bool
	steps       atomic.Uint64
	interrupted atomic.Bool
}

// outcome is what the event loop has to know of an applied entry.
type outcome struct {
	entry   raft.Entry
	stamp   stamp
	receipt []byte // empty: the entry has no batch, or that was skipped
}

func newApplier(machine StateMachine, o Options) *applier {
	a := &applier{machine: machine, gate: gate.New(o.ConcurrentReads)}
	a.batching, _ = machine.(Batching)
	a.durable, _ = machine.(Durable)
	if bulk, ok := machine.(Bulk); ok {
		if a.bulkSize = bulk.BulkSize(machine); a.bulkSize > 0 {
			a.bulk = bulk
		}
	}
	return a
}

// change runs f with the machine to itself. After an error the state is unknown, so no read may see it any more.
func (a *applier) change(f func() error) error {
	a.waited = a.gate.Lock()
	defer a.gate.Unlock()
	if a.hurry.Load() { // it has waited for a slow read, whose end is progress
		a.steps.Add(1)
	}
	err := f()
	if err != nil {
		a.gate.Shut()
	}
	return err
}

// run applies entries, or at least the first if it is told to hurry.
func (a *applier) run(entries []raft.Entry) error {
	return a.change(func() (err error) {
		before := a.Commands
		for len(entries) > 0 {
			if entries, err = a.applyNext(entries); err != nil || a.hurry.Load() {
				break
			}
		}
		if errors.Is(err, errBulk) {
			return err
		}
		return errors.Join(err, a.endBatch(before))
	})
}

// forgetOutcomes ends the use of the last run's outcomes.
func (a *applier) forgetOutcomes() {
	clear(a.outcomes)
	a.outcomes = a.outcomes[:0]
}

// apply advances the ledger by one entry. execute returns the receipt of a batch that is not skipped.
func (a *applier) apply(e *raft.Entry, execute func(batch []byte) ([]byte, error)) error {
	o := outcome{entry: *e}
	switch e.Type {
	case raft.EntryConfig:
		a.configure(e.Index, *e.Config)
	case raft.EntryCommand:
		batch, st, err := cutStamp(e.Data)
		if o.stamp = st; err == nil && a.admit(batch, st) {
			o.receipt, err = execute(batch)
		}
		if err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
		a.keep(e.Index, o.receipt)
	}
	a.Meta.Index, a.Meta.Term = e.Index, e.Term
	a.logBytes, a.outcomes = a.logBytes+int64(len(e.Data))+entryOverhead, append(a.outcomes, o)
	return nil
}

// execute passes the commands of a batch to the machine. It gets a copy, because the log shares the entry.
func (a *applier) execute(batch []byte) (receipt []byte, err error) {
	r := newReceipt(batch)
	for commands := bytes.Clone(batch[commandsAt:]); len(commands) > 0; {
		var command []byte
		command, commands, _ = cutField(commands)
		a.Commands++
		r.add(a.machine.Apply(a.Commands, command))
		if a.hurry.Load() && !a.pause() {
			return nil, errInterrupted
		}
	}
	return r.bytes(), nil
}

// pause comes between two commands of a long job, and tells whether to continue. Without a transaction, the state is
// whole here. So the reads that wait may run, and the server may stop.
func (a *applier) pause() bool {
	a.steps.Add(1)
	if a.batching != nil {
		return true
	}
	a.gate.Unlock()
	a.gate.Lock()
	return !a.interrupted.Load()
}

// endBatch ends a run that began at a number of commands. A durable machine will not get these commands again after a
// restart, so their receipts must be on disk before its state can be.
func (a *applier) endBatch(before uint64) error {
	if a.durable != nil {
		if err := a.saveResults(); err != nil {
			return err
		}
	}
	if a.batching == nil || a.Commands == before {
		return nil
	}
	return machineError("EndBatch", a.batching.EndBatch(a.Commands))
}

func machineError(method string, err error) error {
	if err != nil {
		return fmt.Errorf("the state machine's %s failed: %w", method, err)
	}
	return nil
}

// restore replaces the state with that of a snapshot.
func (a *applier) restore(l ledger, state io.Reader) error {
	return a.change(func() error {
		if err := a.machine.Restore(watchedReader{state, &a.interrupted}); err != nil {
			return machineError("Restore", err)
		}
		if a.ledger = l; a.durable != nil {
			return machineError("EndBatch", a.durable.EndBatch(a.Commands))
		}
		return nil
	})
}

// watchedReader cuts a Restore short when the server stops.
type watchedReader struct {
	io.Reader
	interrupted *atomic.Bool
}

func (r watchedReader) Read(p []byte) (int, error) {
	if r.interrupted.Load() {
		return 0, errInterrupted
	}
	return r.Reader.Read(p)
}

// capture takes a snapshot of the machine, which is not written yet.
func (a *applier) capture() *contents {
	a.gate.Lock()
	defer a.gate.Unlock()
	a.view = &contents{ledger: a.ledger, state: a.machine.Snapshot(), interrupted: &a.interrupted}
	return a.view
}

// interrupt makes jobs and reads end as soon as they can.
func (a *applier) interrupt() {
	a.interrupted.Store(true)
	a.hurry.Store(true)
	a.gate.Shut()
}

// close waits for the reads that run, and closes a durable machine. No job may run any more.
func (a *applier) close() error {
	a.gate.Shut()
	if a.view != nil {
		a.view.release()
	}
	return a.change(func() error {
		if a.results == nil {
			return nil
		}
		return errors.Join(machineError("Close", a.durable.Close()), a.results.Close())
	})
}
