package machine

import (
	"errors"

	"concord/raft"
	"concord/replica/chunk"
	"concord/store"
)

// SpareKeeper are Stores that may have a state which the server has set aside. It may be whole after all, if only the
// log was damaged, or if a read error has passed.
type SpareKeeper interface {
	// Spare opens that state for reading. Nil: there is none.
	Spare() (store.Store, error)
}

// ErrNoSpare says that the server has set no state aside.
var ErrNoSpare = errors.New("no state was set aside")

// CheckSpare reads all of the state that was set aside, and returns its description if it is whole.
func (m *Machine) CheckSpare() (meta raft.SnapshotMeta, err error) {
	err = m.withSpare(func(spare store.Store) error {
		a, _, err := readState(spare)
		if err == nil {
			err = checkReceived(spare)
		}
		if err != nil {
			return err
		}
		meta = a.Meta()
		return spare.Scan(nil, nil, func(_, _ []byte) bool { return true })
	})
	return meta, err
}

// checkReceived fails for the first part of a snapshot, which already has the applied index of the whole.
func checkReceived(r store.Reader) error {
	_, partial, err := r.Get(keyReceived)
	if partial {
		return errors.New("the state is only a part of a snapshot that was being received")
	}
	return err
}

// installSpare copies that state as if a leader sent it, so the original stays as it is.
func (m *Machine) installSpare(meta raft.SnapshotMeta) error {
	return m.withSpare(func(spare store.Store) error {
		for w := (raft.ChunkWrite{Meta: meta}); !w.Done; w.Cursor = w.Next {
			data, next, err := records(spare, w.Cursor, nil, m.chunkBytes)
			if err != nil {
				return err
			}
			w.Chunk, w.Next, w.Done = chunk.Seal(data), next, next == nil
			if err := m.WriteChunk(w); err != nil {
				return err
			}
		}
		return nil
	})
}

func (m *Machine) withSpare(read func(store.Store) error) error {
	keeper, ok := m.stores.(SpareKeeper)
	if !ok {
		return ErrNoSpare
	}
	spare, err := keeper.Spare()
	if err != nil {
		return err
	}
	if spare == nil {
		return ErrNoSpare
	}
	defer spare.Close() // nothing was written to it, so a failure loses nothing
	return read(spare)
}
