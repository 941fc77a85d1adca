package replica

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"concord/raft"
	"concord/replica/chunk"
	"concord/store/files"
)

const (
	snapshotName = "snapshot"
	incomingName = "snapshot.incoming"
	// outgoingName is a snapshot of a durable machine, while followers need one.
	outgoingName = "snapshot.outgoing"
)

// snapshotStore has the files of snapshots. It is used by one background job at a time.
type snapshotStore struct {
	disk     files.FS
	dir      string
	incoming files.File
	sending  []sending
}

// sending is a file that a follower gets as it is, so a cursor is an offset. It stays open when a newer one replaces
// it.
type sending struct {
	to   raft.ID
	meta raft.SnapshotMeta
	file files.File
}

func (st *snapshotStore) path(name string) string { return filepath.Join(st.dir, name) }

// removeLeftovers deletes the files that a restart has made useless, because they take the room of the log.
func (st *snapshotStore) removeLeftovers() error {
	for _, name := range []string{snapshotName + ".new", incomingName, outgoingName, outgoingName + ".new"} {
		if err := st.remove(name); err != nil {
			return err
		}
	}
	return nil
}

func (st *snapshotStore) remove(name string) error {
	if err := st.disk.Remove(st.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// write writes a file, and releases the machine's snapshot.
func (st *snapshotStore) write(name string, c *contents) error {
	defer c.release()
	if err := files.Replace(st.disk, st.path(name), sparing{c, st}); err != nil {
		return fmt.Errorf("write a snapshot: %w", err)
	}
	return nil
}

func fromStart(f files.File) io.Reader { return io.NewSectionReader(f, 0, math.MaxInt64) }

// verify checks a whole file, and returns the size of the machine's bytes.
func verify(f files.File) (h header, size int64, err error) {
	h, state, err := readSnapshot(fromStart(f))
	if err == nil {
		size, err = io.Copy(io.Discard, state)
	}
	return h, size, err
}

// read checks the present file, if there is one, and then passes it to use.
func (st *snapshotStore) read(use func(h header, size int64, state io.Reader) error) error {
	f, err := st.disk.Open(st.path(snapshotName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	h, size, err := verify(f)
	if err != nil {
		return err
	}
	total, err := f.Size()
	if err != nil {
		return err
	}
	return use(h, size, bufio.NewReaderSize(io.NewSectionReader(f, total-checksumBytes-size, size), 32<<10))
}

// beginSending opens a file for a follower, and verifies it.
func (st *snapshotStore) beginSending(name string, to raft.ID) error {
	st.closeSending(func(id raft.ID) bool { return id == to })
	f, err := st.disk.Open(st.path(name))
	if err != nil {
		return fmt.Errorf("%w: %w", errUnusable, err)
	}
	h, _, err := verify(f)
	if err != nil {
		if err = errors.Join(err, f.Close()); name == outgoingName { // its replacement needs the room
			err = errors.Join(err, st.remove(name))
		}
		return fmt.Errorf("%w %s: %w", errUnusable, st.path(name), err)
	}
	st.sending = append(st.sending, sending{to, h.Meta, f})
	return nil
}

// readChunk reads the next chunk of a file for a follower. next is nil after the last one.
func (st *snapshotStore) readChunk(name string, r raft.ChunkRead, size int) (meta raft.SnapshotMeta, data, next []byte,
	err error) {
	var at int64
	if len(r.Cursor) == 0 {
		err = st.beginSending(name, r.For)
	} else {
		at, err = offsetOf(r.Cursor)
	}
	if err != nil {
		return meta, nil, nil, err
	}
	i := slices.IndexFunc(st.sending, func(s sending) bool { return s.to == r.For })
	if i < 0 || at > 0 && st.sending[i].meta.Index != r.Meta.Index {
		return meta, nil, nil, chunk.ErrGone
	}
	data = make([]byte, size, size+checksumBytes)
	n, err := st.sending[i].file.ReadAt(data, at)
	if n == size {
		next = binary.BigEndian.AppendUint64(nil, uint64(at)+uint64(n))
	} else if err != io.EOF {
		return meta, nil, nil, err
	}
	return st.sending[i].meta, chunk.Seal(data[:n]), next, nil
}

func offsetOf(cursor []byte) (int64, error) {
	if len(cursor) != 8 || cursor[0] != 0 {
		return 0, fmt.Errorf("%w: a malformed cursor", errCorruptSnapshot)
	}
	return int64(binary.BigEndian.Uint64(cursor)), nil
}

func (st *snapshotStore) closeSending(ended func(raft.ID) bool) {
	st.sending = slices.DeleteFunc(st.sending, func(s sending) bool {
		if !ended(s.to) {
			return false
		}
		_ = s.file.Close() // it was only read
		return true
	})
}

// writeChunk adds a chunk to the incoming file. With the last one, that becomes the present file. Only
// errCorruptSnapshot leaves the store as it was.
func (st *snapshotStore) writeChunk(w *raft.ChunkWrite) error {
	data, err := chunk.Open(w.Chunk)
	if err != nil {
		return fmt.Errorf("%w: %w", errCorruptSnapshot, err)
	}
	var at int64
	if len(w.Cursor) == 0 {
		_ = st.closeIncoming() // it is replaced
		st.incoming, err = st.disk.Create(st.path(incomingName))
	} else if at, err = offsetOf(w.Cursor); st.incoming == nil {
		err = fmt.Errorf("%w: its first chunk is missing", errCorruptSnapshot)
	}
	if err == nil {
		_, err = st.incoming.WriteAt(data, at)
	}
	if err != nil || !w.Done {
		return err
	}
	h, _, err := verify(st.incoming)
	if err != nil {
		return err
	}
	if got := h.Meta; h.checkpoint || got.Index != w.Meta.Index || got.Term != w.Meta.Term ||
		got.Config.Cluster != w.Meta.Config.Cluster {
		return fmt.Errorf("%w: it is not the one that the leader has announced", errCorruptSnapshot)
	}
	f := st.incoming
	st.incoming = nil
	return files.Commit(st.disk, f, st.path(incomingName), st.path(snapshotName))
}

func (st *snapshotStore) closeIncoming() error {
	f := st.incoming
	if st.incoming = nil; f == nil {
		return nil
	}
	return f.Close()
}

func (st *snapshotStore) close() error {
	st.closeSending(func(raft.ID) bool { return true })
	if st.incoming == nil {
		return nil
	}
	return errors.Join(st.closeIncoming(), st.remove(incomingName))
}
