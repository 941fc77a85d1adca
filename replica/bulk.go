package replica

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"concord/raft"
)

// errBulk leaves the machine's state unknown, so no EndBatch may commit it.
var errBulk = errors.New("the state machine's ApplyBulk failed")

// applyNext applies the first of some entries, or as many as share a call of a Bulk machine. It returns the others.
func (a *applier) applyNext(entries []raft.Entry) (rest []raft.Entry, err error) {
	if a.bulk == nil {
		return entries[1:], a.apply(&entries[0], a.execute)
	}
	commands, counts := a.gather(entries)
	if len(counts) == 0 {
		return entries[1:], a.apply(&entries[0], a.executeInBulks)
	}
	results, err := a.applyBulk(commands)
	for i := 0; err == nil && i < len(counts); i++ {
		err = a.apply(&entries[i], func(batch []byte) ([]byte, error) {
			r := newReceipt(batch)
			r.add(results[:counts[i]]...)
			return r.bytes(), nil
		})
		results = results[counts[i]:]
	}
	return entries[len(counts):], err
}

// gather returns the commands of the first entries that fit into one call, and how many each has. The machine gets them
// before the ledger does, so it takes only batches that the ledger is sure to admit, whatever their results.
func (a *applier) gather(entries []raft.Entry) (commands [][]byte, counts []int) {
	for i := range entries {
		batch, _, err := cutStamp(entries[i].Data)
		if entries[i].Type != raft.EntryCommand || err != nil || notBefore(batch) != applyBatch {
			break
		}
		id := batchID(batch)
		if a.receipt(id) != nil || slices.ContainsFunc(entries[:i], func(e raft.Entry) bool { return batchID(e.Data) == id }) {
			break
		}
		more, rest := cutCommands(batch[commandsAt:], a.bulkSize-len(commands))
		if len(more) == 0 || len(rest) > 0 {
			break
		}
		commands, counts = append(commands, more...), append(counts, len(more))
	}
	return commands, counts
}

// cutCommands returns up to limit commands, and the fields behind them.
func cutCommands(fields []byte, limit int) (commands [][]byte, rest []byte) {
	for len(fields) > 0 && len(commands) < limit {
		var command []byte
		command, fields, _ = cutField(fields)
		commands = append(commands, command)
	}
	return commands, fields
}

// executeInBulks is execute for a Bulk machine.
func (a *applier) executeInBulks(batch []byte) ([]byte, error) {
	r := newReceipt(batch)
	for fields := batch[commandsAt:]; len(fields) > 0; {
		var commands [][]byte
		commands, fields = cutCommands(fields, a.bulkSize)
		results, err := a.applyBulk(commands)
		if err != nil {
			return nil, err
		}
		r.add(results...)
		if a.hurry.Load() && !a.pause() {
			return nil, errInterrupted
		}
	}
	return r.bytes(), nil
}

// applyBulk passes copies of the commands to the machine, because the log shares their entries.
func (a *applier) applyBulk(commands [][]byte) ([][]byte, error) {
	for i := range commands {
		commands[i] = bytes.Clone(commands[i])
	}
	results, err := a.bulk.ApplyBulk(a.Commands+1, commands)
	if err == nil && len(results) != len(commands) {
		err = fmt.Errorf("it returned %d results for %d commands", len(results), len(commands))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBulk, err)
	}
	a.Commands += uint64(len(commands))
	return results, nil
}
