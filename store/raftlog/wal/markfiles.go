package wal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"concord/store/files"
)

// markFiles keep the mark and the log's end in two files. They are overwritten in place, so they need no new space.
// The log works without them, so no failed write is an error.
//
// COMMIT has one record. COMMIT.copy has it twice, the second time with a checksum in each byte. A power failure may
// tear all three records, but only mixes old bytes with new ones. So those checksums tell it from damage.
type markFiles struct {
	fs           files.FS
	commit, copy markFile
	mark         Mark
	buf          [copyBytes]byte
}

type markFile struct {
	path string
	f    files.File // nil: it is not kept up to date
}

const copyBytes = 3 * markBytes

// checkedNibbles has a byte for each half of one: its four bits, and their inverted CRC-4. Any two differ in 3 bits or more.
const checkedNibbles = "\x0f\x1c\x29\x3a\x43\x50\x65\x76\x84\x97\xa2\xb1\xc8\xdb\xee\xfd"

func appendChecked(p, record []byte) []byte {
	for _, b := range record {
		p = append(p, checkedNibbles[b>>4], checkedNibbles[b&15])
	}
	return p
}

// secondRecord returns the bytes of the copy's second record, or nil if one is damaged or missing.
func secondRecord(copied []byte) []byte {
	if len(copied) < copyBytes {
		return nil
	}
	checked, record := copied[markBytes:copyBytes], make([]byte, markBytes)
	for i := range record {
		record[i] = checked[2*i]&0xf0 | checked[2*i+1]>>4
	}
	if !bytes.Equal(checked, appendChecked(nil, record)) {
		return nil
	}
	return record
}

func newMarkFiles(disk files.FS, dir string) markFiles {
	path := filepath.Join(dir, "COMMIT")
	return markFiles{fs: disk, commit: markFile{path: path}, copy: markFile{path: path + ".copy"}}
}

// read returns the best record. Without one it returns an error, unless a power failure explains that.
func (m *markFiles) read() (markRecord, error) {
	p, commitErr := files.Read(m.fs, m.commit.path)
	if r := decodeRecord(p); r.isKnown() { // The copy may be older, because concord.5 writes only COMMIT.
		return r, nil
	}
	p, copyErr := files.Read(m.fs, m.copy.path)
	second := secondRecord(p)
	r := cmp.Or(decodeRecord(p), decodeRecord(second))
	// The copy is not synced with each mark, so it may name a commit that a recovery has given up.
	r.mark = Mark{Lost: r.mark.Lost}
	if r.isKnown() || second != nil {
		return r, nil
	}
	for _, err := range []error{commitErr, copyErr} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return r, fmt.Errorf("raftlog: %w", err)
		}
	}
	return r, &CorruptError{Reason: m.commit.path + " and its copy are both damaged or missing, so its end is unknown " +
		"(a cluster's only server may start all the same: an agent at once, and one of replica after Recover)"}
}

func isMissing(disk files.FS, path string) bool {
	_, err := files.Read(disk, path)
	return errors.Is(err, fs.ErrNotExist)
}

func (m *markFiles) isKept() bool { return m.commit.f != nil || m.copy.f != nil }

// encode returns the contents of both files.
func (m *markFiles) encode(r markRecord) (commit, copied []byte) {
	commit = r.append(m.buf[:0])
	return commit, appendChecked(commit, commit)
}

// store writes a record, and tells whether it is durable. The copy costs a sync only when it is new to this process.
func (m *markFiles) store(r markRecord) bool {
	commit, copied := m.encode(r)
	m.abandonFailed(m.renew(&m.commit, commit, true), m.renew(&m.copy, copied, m.copy.f == nil))
	return m.commit.f != nil
}

// renew opens a file anew, because it may have been removed, and writes it.
func (m *markFiles) renew(file *markFile, p []byte, sync bool) error {
	file.close()
	f, err := m.fs.OpenReadWrite(file.path)
	if err != nil {
		return err
	}
	file.f = f
	size, err := f.Size()
	isNew := err == nil && size < int64(len(p))
	if err = cmp.Or(err, file.write(p)); err == nil && (sync || isNew) {
		err = f.SyncData()
	}
	if err == nil && isNew {
		err = files.SyncDir(m.fs, filepath.Dir(file.path))
	}
	if err != nil && isNew {
		file.close()
		_ = m.fs.Remove(file.path) // A part of a file would look like damage.
	}
	return err
}

// note writes a record without a sync. So it is exact after anything but a power failure.
func (m *markFiles) note(r markRecord) {
	commit, copied := m.encode(r)
	m.abandonFailed(m.commit.write(commit), m.copy.write(copied))
}

// abandonFailed gives up the files whose writes have failed, until the next mark. A stale COMMIT could name a wrong
// commit, so it goes. A stale copy stays, because the signed batches require one of the files.
func (m *markFiles) abandonFailed(commitErr, copyErr error) {
	if copyErr != nil {
		m.copy.close()
	}
	if commitErr != nil {
		m.commit.close()
		_ = errors.Join(m.fs.Remove(m.commit.path), files.SyncDir(m.fs, filepath.Dir(m.commit.path))) // else the next batch voids it
	}
}

func (m *markFiles) close() {
	m.commit.close()
	m.copy.close()
}

func (f *markFile) write(p []byte) (err error) {
	if f.f != nil {
		_, err = f.f.WriteAt(p, 0)
	}
	return err
}

func (f *markFile) close() {
	if f.f != nil {
		_ = f.f.Close() // nothing relies on what was not synced
		f.f = nil
	}
}
