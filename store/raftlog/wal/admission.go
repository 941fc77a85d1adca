package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"concord/internal/text/checksum"
	"concord/raft"
	"concord/store"
	"concord/store/files"
	"concord/store/raftlog/internal/segment"
)

// admissionFile keeps raft.HardState.Admission. That is no item of the log, because earlier releases refuse a log with
// an unknown item, and ignore an unknown file.
type admissionFile struct {
	fs     files.FS
	path   string
	stored atomic.Pointer[raft.Position] // nil while the file is being replaced
}

func newAdmissionFile(disk files.FS, dir string) *admissionFile {
	return &admissionFile{fs: disk, path: filepath.Join(dir, "ADMISSION")}
}

// read returns the zero position if there is no file.
func (f *admissionFile) read() (p raft.Position, err error) {
	text, err := segment.ReadUncached(f.fs, f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, fmt.Errorf("raftlog: %w", err)
	}
	if _, err = checksum.Open(text); errors.Is(err, checksum.ErrNewer) {
		return p, fmt.Errorf("raftlog: %s: %w", f.path, store.ErrNewer)
	}
	if _, err = fmt.Sscanf(string(text), "%d %d\n", &p.Index, &p.Term); err != nil || !bytes.Equal(text, encodeAdmission(p)) {
		return p, &CorruptError{Reason: f.damage().Error()}
	}
	return p, nil
}

func (f *admissionFile) damage() error { return &segment.DamagedError{Reason: f.path + " is damaged"} }

// check compares the file with what it should say.
func (f *admissionFile) check(want raft.Position) error {
	p, err := f.read()
	if _, corrupt := errors.AsType[*CorruptError](err); corrupt || err == nil && p != want {
		return f.damage()
	}
	return err
}

// verify is check beside the writer.
func (f *admissionFile) verify() error {
	if want := f.stored.Load(); want != nil {
		if err := f.check(*want); f.stored.Load() == want {
			return err
		}
	}
	return nil
}

func encodeAdmission(p raft.Position) []byte {
	return checksum.Append(fmt.Appendf(nil, "%d %d\n", p.Index, p.Term))
}

func (f *admissionFile) replace(p raft.Position) error {
	f.stored.Store(nil)
	defer f.stored.Store(&p)
	return files.Replace(f.fs, f.path, bytes.NewReader(encodeAdmission(p)))
}

func (f *admissionFile) write(p raft.Position) error {
	if err := f.replace(p); err != nil {
		return fmt.Errorf("raftlog: %w", &store.FailedError{Err: store.Explain(err)})
	}
	return nil
}
