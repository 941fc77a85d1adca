package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"concord/internal/checksum"
	"concord/raft"
	"concord/store"
	"concord/store/files"
)

// admissionFile keeps raft.HardState.Admission. That is no item of the log, because earlier releases refuse a log with
// an unknown item, and ignore an unknown file.
type admissionFile struct {
	fs   files.FS
	path string
}

func newAdmissionFile(disk files.FS, dir string) admissionFile {
	return admissionFile{disk, filepath.Join(dir, "ADMISSION")}
}

// read returns the zero position if there is no file.
func (f admissionFile) read() (p raft.Position, err error) {
	text, err := files.Read(f.fs, f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, fmt.Errorf("raftlog: %w", err)
	}
	if text, err = checksum.Open(text); errors.Is(err, checksum.ErrNewer) {
		return p, fmt.Errorf("raftlog: %s: %w", f.path, store.ErrNewer)
	}
	if err == nil {
		_, err = fmt.Sscanf(string(text), "%d %d\n", &p.Index, &p.Term)
	}
	if err != nil {
		return p, &CorruptError{Reason: f.path + " is damaged"}
	}
	return p, nil
}

func (f admissionFile) write(p raft.Position) error {
	text := checksum.Append(fmt.Appendf(nil, "%d %d\n", p.Index, p.Term))
	if err := files.Replace(f.fs, f.path, bytes.NewReader(text)); err != nil {
		return fmt.Errorf("raftlog: %w", &store.FailedError{Err: store.Explain(err)})
	}
	return nil
}
