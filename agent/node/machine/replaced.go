package machine

import (
	"bytes"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/replica/chunk"
	"concord/store"
)

// Keeper are Stores that keep a copy of each state that a restore replaces. Copies are no part of the replicated state:
// all servers apply the same entries whether or not they have one.
type Keeper interface {
	// Keep copies the spans of a store, and returns when the copy is durable or has failed. index is that of the restore.
	Keep(st store.Store, index uint64, spans []catalog.RowRange)
}

// beginsBatch tells whether the store must have all earlier entries before an entry is applied.
func (m *Machine) beginsBatch(e *raft.Entry) bool {
	if _, keeps := m.stores.(Keeper); !keeps || e.Type != raft.EntryCommand {
		return false
	}
	_, data := wire.CutOrigin(e.Data)
	if !wire.IsRestore(data) {
		return false
	}
	c, err := wire.DecodeRestore(data)
	return err == nil && c.Step == wire.RestoreEnd
}

// keepReplaced runs between the end of a restore and the commit of its batch, so the store has the replaced state. After
// a crash there is the copy, or the entry is applied again.
func (m *Machine) keepReplaced(command []byte, index uint64) {
	keeper, keeps := m.stores.(Keeper)
	if c, _ := wire.DecodeRestore(command); keeps && !c.Initial {
		keeper.Keep(m.st, index, m.line.spans())
	}
}

// spans have the catalog, and the keys that say which half it is in.
func (l lineage) spans() []catalog.RowRange {
	lo, hi := bounds(l.upper)
	return []catalog.RowRange{{From: keyApplied, To: keyRestore}, {From: lo, To: hi}}
}

// WithStore calls a function with what Keeper.Keep would get now.
func (m *Machine) WithStore(use func(store.Store, []catalog.RowRange) error) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return use(m.st, m.readers.Load().spans())
}

// PageOfCopy reads a copy as a catalog.SnapshotQuery reads the present state.
func PageOfCopy(kept store.Reader, cursor []byte) (*catalog.SnapshotPage, error) {
	a, line, err := readIndex(kept)
	if err != nil {
		return nil, err
	}
	lo := []byte{catalog.FirstKey}
	if bytes.Compare(cursor, lo) > 0 {
		lo = cursor
	}
	page := &catalog.SnapshotPage{Index: line.index(a.Index), Term: a.Term}
	if lo[0] < catalog.LastKey {
		page.Records, page.Next, err = records(line.view(kept), lo, []byte{catalog.LastKey}, chunk.Bytes)
	}
	return page, err
}
