package machine

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"

	"concord/catalog"
	"concord/raft"
	"concord/replica/chunk"
	"concord/store"
)

// ErrSnapshotGone says that the server no longer holds the snapshot; begin a new one.
var ErrSnapshotGone = chunk.ErrGone

// senders are the snapshots being read: one for each follower that lacks the log, and a few for archives.
type senders struct {
	mu   sync.Mutex
	open map[target]*sender
	last uint64 // of sender.order
}

// target is the receiver of a snapshot: a follower, or the archive of a save.
type target struct {
	follower raft.ID
	save     string
}

type sender struct {
	snap  store.Snapshot
	meta  raft.SnapshotMeta
	line  lineage
	idle  int    // how often the state was flushed since it was read from
	order uint64 // when it was read from last
	// finished tells that the last read was the end of a save, so it stays open only for a repetition of that read.
	finished bool
}

// close closes the snapshot for a target, if there is one; the caller holds s.mu.
func (s *senders) close(to target) {
	if o := s.open[to]; o != nil {
		o.snap.Close()
		delete(s.open, to)
	}
}

// closeAll closes all of them; the caller holds s.mu.
func (s *senders) closeAll() {
	for to := range s.open {
		s.close(to)
	}
}

// ReadChunk reads a chunk of the snapshot that req names, or begins a new one if the cursor is empty. next is the
// beginning of the following chunk; done tells that there is none.
func (m *Machine) ReadChunk(req raft.ChunkRead) (meta raft.SnapshotMeta, data, next []byte, done bool, err error) {
	m.sending.mu.Lock()
	defer m.sending.mu.Unlock()
	if len(req.Cursor) == 0 {
		if err := m.beginSending(target{follower: req.For}); err != nil {
			return meta, nil, nil, false, err
		}
	}
	s := m.sending.use(target{follower: req.For})
	if s == nil || len(req.Cursor) != 0 && s.meta.Index != req.Meta.Index {
		return meta, nil, nil, false, ErrSnapshotGone
	}
	if data, next, err = records(s.snap, req.Cursor, nil, m.chunkBytes); err != nil {
		return meta, nil, nil, false, fmt.Errorf("read snapshot: %w", err)
	}
	return s.meta, chunk.Seal(data), next, next == nil, nil
}

// CloseSnapshot closes the snapshot that is open for a follower. The next read of it fails with ErrSnapshotGone.
func (m *Machine) CloseSnapshot(follower raft.ID) {
	m.sending.mu.Lock()
	defer m.sending.mu.Unlock()
	m.sending.close(target{follower: follower})
}

// use returns the snapshot for a target, nil if there is none.
func (s *senders) use(to target) *sender {
	o := s.open[to]
	if o != nil {
		s.last++
		o.idle, o.order, o.finished = 0, s.last, false
	}
	return o
}

// records reads a chunk of about chunkBytes of the records in [lo, hi). next is the key after them, nil if there is
// none.
func records(r catalog.View, lo, hi []byte, chunkBytes int) (chunk, next []byte, err error) {
	err = r.Scan(lo, hi, func(k, v []byte) bool {
		if len(chunk) > 0 && len(chunk)+len(k)+len(v) > chunkBytes {
			next = bytes.Clone(k)
			return false
		}
		chunk = catalog.AppendRecord(chunk, k, v)
		return true
	})
	return chunk, next, err
}

func (m *Machine) beginSending(to target) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	snap, err := m.st.NewSnapshot()
	if err != nil {
		return fmt.Errorf("begin snapshot: %w", err)
	}
	a, line, err := readApplied(snap)
	if err != nil {
		return errors.Join(err, snap.Close())
	}
	m.sending.close(to)
	if m.sending.open == nil {
		m.sending.open = map[target]*sender{}
	}
	m.sending.open[to] = &sender{snap: snap, meta: a.Meta(), line: line}
	return nil
}

// closeIdle closes the snapshots that nobody reads: their receivers have them, or are gone. An open snapshot keeps
// overwritten data on the disk. Raft knows which followers still need theirs.
func (s *senders) closeIdle(sending []raft.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for to, o := range s.open {
		if to.save != "" {
			continue
		}
		if o.idle++; o.idle > 1 && !slices.Contains(sending, to.follower) {
			s.close(to)
		}
	}
}

func (m *Machine) adopt(meta raft.SnapshotMeta) error {
	st := m.receive.st
	a, line, err := readState(st)
	if err == nil && (a.Index != meta.Index || a.Term != meta.Term) {
		err = fmt.Errorf("receive snapshot: it contains index %d term %d, not %d term %d", a.Index, a.Term, meta.Index, meta.Term)
	}
	if err != nil {
		return errors.Join(err, m.receive.discard(m.stores))
	}
	m.sending.mu.Lock() // until the end, so that nobody begins to send from the store that is about to close
	defer m.sending.mu.Unlock()
	m.sending.closeAll()
	m.cache.begin(nil, true)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lists.closeAll()
	if err := m.stores.Adopt(st); err != nil {
		m.cache.clear(m.line.index(m.applied.Index))
		return errors.Join(fmt.Errorf("install snapshot: %w", err), m.receive.abandon())
	}
	m.receive, m.applied = receiver{}, a
	m.setStore(st)
	m.setEpoch(a.Config, line)
	m.index.Store(a.Index)
	m.setLine(line)
	m.cache.clear(line.index(a.Index))
	m.journal.reset(line.index(a.Index))
	m.ranges.reset(line.index(a.Index))
	m.keyChanges.reset(line.index(a.Index))
	m.bases.reset()
	m.known.Reset()
	m.rows = cachedRows{}
	return m.receipts.load(st, a.Index)
}

// loadChunk writes a chunk's records and what else is to be in the same batch.
func loadChunk(st store.Store, p []byte, also func(store.Batch) error) error {
	p, err := chunk.Open(p)
	if err != nil {
		return err
	}
	batch := st.NewWriteBatch()
	defer batch.Close()
	for len(p) > 0 {
		var k, v []byte
		var ok bool
		if k, v, p, ok = catalog.CutRecord(p); !ok {
			return errors.New("receive snapshot: chunk is malformed")
		}
		if err := batch.Set(k, v); err != nil {
			return err
		}
	}
	if err := also(batch); err != nil {
		return err
	}
	return batch.Commit(store.NoSync)
}
