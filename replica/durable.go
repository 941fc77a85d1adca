package replica

import (
	"errors"
	"fmt"
	"path/filepath"

	"concord/protocol"
	"concord/raft"
	"concord/store/files"
	"concord/store/raftlog/wal"
)

// The folders of a durable machine, and of the log with its receipts.
const (
	machineName = "machine"
	resultsName = "results"
)

var errMachineMismatch = errors.New("the state machine's files and the log are inconsistent")

// openDurable opens a durable machine, and returns how many commands it has.
func (a *applier) openDurable(env *protocol.Env, sizes wal.Sizes) (commands uint64, err error) {
	dir := filepath.Join(env.Dir, machineName)
	if err := files.MakeDir(env.Files, dir); err != nil {
		return 0, err
	}
	results, err := wal.OpenSized(env.Files, filepath.Join(env.Dir, resultsName), sizes)
	if err != nil {
		return 0, err
	}
	if commands, err = a.durable.Open(dir); err != nil {
		return 0, errors.Join(machineError("Open", err), results.Close())
	}
	a.results = results
	return commands, nil
}

// saveResults writes the receipts of the last run. They replace those of a run that the machine has lost.
func (a *applier) saveResults() error {
	entries := make([]raft.Entry, len(a.outcomes))
	for i, o := range a.outcomes {
		entries[i] = raft.Entry{Index: o.entry.Index, Type: raft.EntryCommand, Data: o.receipt}
	}
	return a.results.Write(wal.Task{Entries: entries})
}

// checkpoint makes a durable machine's state durable, and returns the ledger that belongs to it. The receipts up to
// the previous checkpoint are no longer needed.
func (a *applier) checkpoint(previous uint64) (c *contents, err error) {
	err = a.change(func() error { return machineError("Sync", a.durable.Sync()) })
	if err == nil {
		err = a.results.CompactTo(raft.SnapshotMeta{Index: previous})
	}
	return &contents{ledger: a.ledger, checkpoint: true, interrupted: &a.interrupted}, err
}

// restartResults empties the log of receipts, when a checkpoint has all of the machine's commands.
func (a *applier) restartResults() error {
	return a.results.Reset(raft.SnapshotMeta{Index: a.Meta.Index})
}

// catchUp advances the ledger of a checkpoint to the commands that the machine has, without calling the machine.
func (a *applier) catchUp(log *wal.Log, commands uint64) error {
	switch {
	case commands < a.lastCommand():
		return fmt.Errorf("%w: its Open returned %d, but it had synced %d commands", errMachineMismatch, commands,
			a.Commands)
	case commands <= a.Commands:
		return a.restartResults()
	}
	for a.Commands < commands {
		next, last := a.Meta.Index+1, min(log.State().LastIndex, a.results.State().LastIndex)
		if next > last || next < max(log.State().FirstIndex, a.results.State().FirstIndex) {
			break
		}
		saved, err := a.results.Entries(next, last, runBytes)
		if err != nil {
			return err
		}
		entries, err := log.Entries(next, saved[len(saved)-1].Index, runBytes)
		for i := 0; err == nil && i < len(entries) && a.Commands < commands; i++ {
			err = a.apply(&entries[i], func(batch []byte) ([]byte, error) { return a.recall(batch, saved[i].Data) })
		}
		a.recalled.Add(forComparison(a.outcomes))
		if a.forgetOutcomes(); err != nil {
			return err
		}
	}
	if a.Commands != commands {
		return fmt.Errorf("%w: its Open returned %d, and no batch in the log ends there", errMachineMismatch, commands)
	}
	return nil
}

// recall counts the commands of a batch that the machine already has, and returns its saved receipt.
func (a *applier) recall(batch, receipt []byte) ([]byte, error) {
	if id := batchID(batch); len(receipt) < len(id) || receiptID(receipt) != id {
		return nil, fmt.Errorf("%w: the saved results are those of another log", errMachineMismatch)
	}
	for commands := batch[commandsAt:]; len(commands) > 0; a.Commands++ {
		_, commands, _ = cutField(commands)
	}
	return receipt, nil
}
