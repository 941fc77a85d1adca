package replica

import (
	"fmt"
	"io"
)

const (
	// logReserve is the room that a snapshot leaves on the disk. If it filled the disk even for a moment, a write to the
	// log could fail, and that stops the server.
	logReserve = 4 << 20
	// reserveStep is after how many bytes a snapshot looks again. A smaller one is always written, because it lets the
	// log shrink.
	reserveStep = 1 << 20
)

// sparing writes a snapshot, unless that would take the room of the log.
type sparing struct {
	io.WriterTo
	store *snapshotStore
}

func (s sparing) WriteTo(w io.Writer) (int64, error) {
	return s.WriterTo.WriteTo(&sparingWriter{w: w, store: s.store})
}

type sparingWriter struct {
	w         io.Writer
	store     *snapshotStore
	unchecked int // bytes since the last look
}

func (s *sparingWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if s.unchecked == reserveStep {
			if err := s.store.checkRoom(); err != nil {
				return written, err
			}
			s.unchecked = 0
		}
		var n int
		n, err = s.w.Write(p[written:min(len(p), written+reserveStep-s.unchecked)])
		written, s.unchecked = written+n, s.unchecked+n
	}
	return written, err
}

// checkRoom passes if the file system cannot tell its room.
func (st *snapshotStore) checkRoom() error {
	disk, tells := st.disk.(interface{ Free(string) (int64, error) })
	if !tells {
		return nil
	}
	if free, err := disk.Free(st.dir); err == nil && free < logReserve+reserveStep {
		return fmt.Errorf("the disk has only %d KiB left, which the log needs: free some space", free>>10)
	}
	return nil
}
