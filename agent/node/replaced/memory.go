package replaced

import (
	"concord/agent/wire"
	"concord/catalog"
	"concord/store"
)

// InMemory returns the copies of a server without a disk. They are snapshots of its store.
func InMemory() *Copies { return newCopies(snapshots{}, nil) }

type snapshots map[uint64]store.Snapshot

func (s snapshots) write(c wire.StateCopy, st store.Store, _ []catalog.RowRange) (uint64, error) {
	if c.Index == 0 {
		return 0, nil
	}
	snap, err := st.NewSnapshot()
	if err == nil {
		s[c.Index] = snap
	}
	return 0, err
}

func (s snapshots) open(c wire.StateCopy) (store.Snapshot, error) { return unclosed{s[c.Index]}, nil }

func (s snapshots) remove(c wire.StateCopy) error {
	defer delete(s, c.Index)
	return s[c.Index].Close()
}

type unclosed struct{ store.Reader }

func (unclosed) Close() error { return nil }
