package machine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"concord/raft"
	"concord/store"
)

// durableChunks is how many chunks of a snapshot are made durable at once. After a restart the leader sends at most so
// many again.
const durableChunks = 16

// ErrNoRoom says that a snapshot does not fit on the disk. What had arrived of it is removed.
var ErrNoRoom = errors.New("the disk has no room for the snapshot")

// Limited are Stores on a disk that may fill up.
type Limited interface {
	// Fits tells whether a fresh store may take so many more bytes. fresh is nil for one that is yet to be opened.
	Fits(fresh store.Store, bytes int) bool
	// Discard frees the space of a fresh store that is closed.
	Discard(fresh store.Store)
}

// receiver is the snapshot being received. Each chunk is written together with the place of the next one. So whatever
// part of it survives a crash, it says itself where to go on.
type receiver struct {
	st     store.Store
	has    raft.Receiving
	chunks int // since the last flush
}

// Receiving tells how much of a snapshot the state's disk already has.
func (m *Machine) Receiving() raft.Receiving { return m.receive.has }

// resume finds the snapshot that was being received before a restart.
func (r *receiver) resume(stores Stores, applied uint64) error {
	resumer, ok := stores.(Resumer)
	if !ok {
		return nil
	}
	st, err := resumer.Resume(func(st store.Store) (bool, error) {
		p, found, err := st.Get(keyReceived)
		if err != nil || !found {
			return false, err
		}
		r.has, found = decodeReceiving(p)
		return found && r.has.Index > applied, nil
	})
	if err != nil || st == nil {
		r.has = raft.Receiving{}
		return err
	}
	r.st = st
	return nil
}

func encodeReceiving(r raft.Receiving) []byte {
	p := binary.BigEndian.AppendUint64(nil, r.Index)
	p = binary.BigEndian.AppendUint64(p, r.Term)
	return append(binary.BigEndian.AppendUint64(p, r.Leader), r.Next...)
}

func decodeReceiving(p []byte) (r raft.Receiving, ok bool) {
	if len(p) <= 24 {
		return r, false
	}
	return raft.Receiving{Index: binary.BigEndian.Uint64(p), Term: binary.BigEndian.Uint64(p[8:]),
		Leader: binary.BigEndian.Uint64(p[16:]), Next: bytes.Clone(p[24:])}, true
}

// overtaken gives up a snapshot whose entries meanwhile came from the log. If the state is damaged, it keeps one with
// just the same entries, because that is its replacement.
func (r *receiver) overtaken(applied uint64, damaged bool) *receiver {
	old := &receiver{}
	if r.has.Index < applied || r.has.Index == applied && !damaged {
		*old, *r = *r, *old
	}
	return old
}

// close keeps what was received for the next start.
func (r *receiver) close() error {
	if r.st == nil {
		return nil
	}
	return errors.Join(r.st.Flush(), r.abandon())
}

func (r *receiver) abandon() error {
	if r.st == nil {
		return nil
	}
	st := r.st
	*r = receiver{}
	return st.Close()
}

// discard is abandon, and frees the space at once.
func (r *receiver) discard(stores Stores) error {
	if disk, ok := stores.(Limited); ok && r.st != nil {
		defer disk.Discard(r.st)
	}
	return r.abandon()
}

// WriteChunk adds a chunk to the snapshot being received and, with the last one, makes it the
// state.
func (m *Machine) WriteChunk(w raft.ChunkWrite) error {
	if w.Own {
		return m.installSpare(w.Meta)
	}
	if len(w.Cursor) == 0 {
		if err := m.receive.discard(m.stores); err != nil {
			return err
		}
		if !m.fits(w.Chunk) { // the opening of a store would wait for space
			return ErrNoRoom
		}
		st, err := m.stores.Fresh()
		if err != nil {
			return fmt.Errorf("receive snapshot: %w", err)
		}
		m.receive = receiver{st: st, has: raft.Receiving{Index: w.Meta.Index, Term: w.Meta.Term, Leader: w.Leader}}
	}
	r := &m.receive
	if r.st == nil || r.has.Index != w.Meta.Index || !bytes.Equal(r.has.Next, w.Cursor) {
		return fmt.Errorf("receive snapshot: chunk does not follow on the last one: %w", ErrSnapshotGone)
	}
	if !m.fits(w.Chunk) {
		return errors.Join(ErrNoRoom, r.discard(m.stores))
	}
	if err := r.write(w); err != nil {
		return errors.Join(err, r.discard(m.stores))
	}
	if !w.Done {
		return nil
	}
	return m.adopt(w.Meta)
}

func (m *Machine) fits(chunk []byte) bool {
	disk, limited := m.stores.(Limited)
	return !limited || disk.Fits(m.receive.st, len(chunk))
}

func (r *receiver) write(w raft.ChunkWrite) error {
	r.has.Next = bytes.Clone(w.Next)
	if err := loadChunk(r.st, w.Chunk, func(b store.Batch) error {
		if w.Done {
			return b.Delete(keyReceived)
		}
		return b.Set(keyReceived, encodeReceiving(r.has))
	}); err != nil {
		return err
	}
	if r.chunks++; r.chunks < durableChunks || w.Done {
		return nil
	}
	r.chunks = 0
	return r.st.Flush()
}
