// Package machinetest saves and restores the state of a machine in memory, for tests and the simulator. Package archive
// does it with files, goroutines and random IDs.
package machinetest

import (
	"errors"
	"fmt"
	"hash/crc32"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/store/memstore"
)

// Archive is a saved state.
type Archive struct {
	Index   uint64
	Records []catalog.Portable
	chunks  [][]byte
	needs   uint8
}

// chunkBytes is small, so that a restore has several steps.
const chunkBytes = 2048

// Save keeps the portable records alone, and rebuilds the other rows from them, as package archive does.
func Save(m *machine.Machine) (*Archive, error) {
	a := &Archive{}
	for q := (&catalog.SnapshotQuery{ID: "archive"}); ; {
		answer, _, err := m.Read(q)
		if err != nil {
			return nil, err
		}
		page := answer.Value.(*catalog.SnapshotPage)
		if err := a.add(page); err != nil {
			return nil, err
		}
		if q.Cursor = page.Next; q.Cursor == nil {
			return a, errors.Join(a.addTTLs(m), a.load())
		}
	}
}

// addTTLs adds the TTLs of keys. The state does not change during Save, so a query agrees with the pages.
func (a *Archive) addTTLs(m *machine.Machine) error {
	answer, _, err := m.Evaluate(&catalog.KeyTTLsQuery{})
	ttls, _ := answer.Value.([]*catalog.KeyTTL)
	for _, t := range ttls {
		a.Records = append(a.Records, t)
	}
	return err
}

func (a *Archive) add(page *catalog.SnapshotPage) error {
	a.Index = page.Index
	for rest := page.Records; len(rest) > 0; {
		var k, value []byte
		k, value, rest, _ = catalog.CutRecord(rest)
		record, err := catalog.Export(k, value)
		if err != nil {
			return err
		}
		if record != nil {
			a.Records = append(a.Records, record)
		}
	}
	return nil
}

func (a *Archive) load() error {
	st := memstore.Open(memstore.NewDisk())
	defer st.Close()
	b := st.NewBatch()
	defer b.Close()
	var restorer catalog.Restorer
	for _, r := range a.Records {
		refusal, err := restorer.Restore(b, r)
		a.needs = max(a.needs, catalog.Needs(r), restorer.Needs)
		if err != nil {
			return err
		}
		if refusal != "" {
			return fmt.Errorf("a %T is refused: %s", r, refusal)
		}
	}
	if err := catalog.Settle(b); err != nil {
		return err
	}
	return b.Scan([]byte{catalog.FirstKey}, []byte{catalog.LastKey}, func(k, value []byte) bool {
		if len(a.chunks) == 0 || len(a.chunks[len(a.chunks)-1]) > chunkBytes {
			a.chunks = append(a.chunks, nil)
		}
		last := &a.chunks[len(a.chunks)-1]
		*last = catalog.AppendRecord(*last, k, value)
		return true
	})
}

// Commands are the steps that restore the whole archive, also its revoked tokens. No two restores may have the same ID.
func (a *Archive) Commands(id string) (steps [][]byte) {
	add := func(step wire.Restore) {
		step.ID, step.Needs = id, a.needs
		steps = append(steps, wire.AppendRestore(nil, &step))
	}
	add(wire.Restore{Step: wire.RestoreBegin, Checked: true})
	sum := uint32(0)
	for i, chunk := range a.chunks {
		add(wire.Restore{Step: wire.RestoreChunk, Seq: uint64(i), Data: chunk})
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), chunk)
	}
	add(wire.Restore{Step: wire.RestoreEnd, Seq: uint64(len(a.chunks)), Checksum: sum, Index: a.Index,
		ReviveTokens: true})
	return steps
}
