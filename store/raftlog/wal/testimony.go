package wal

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"path/filepath"

	"concord/raft"
	"concord/store/files"
)

// testimonyFile keeps a raft.Testimony: the version, the length and the checksum of its JSON, and then that JSON. The
// file is overwritten in place and never synced. The log works without it, so neither damage nor a failure is an error.
type testimonyFile struct {
	fs     files.FS
	path   string
	stored []byte
}

const testimonyHeader = 1 + 4 + 4

func newTestimonyFile(disk files.FS, dir string) testimonyFile {
	return testimonyFile{fs: disk, path: filepath.Join(dir, "TESTIMONY")}
}

func frameTestimony(text []byte) []byte {
	p := binary.BigEndian.AppendUint32([]byte{version}, uint32(len(text)))
	return append(binary.BigEndian.AppendUint32(p, crc32.Checksum(text, castagnoli)), text...)
}

func (f *testimonyFile) read() (t raft.Testimony) {
	p, _ := files.Read(f.fs, f.path)
	if len(p) < testimonyHeader {
		return t
	}
	text := p[testimonyHeader:]
	text = text[:min(uint64(len(text)), uint64(binary.BigEndian.Uint32(p[1:])))]
	if !bytes.HasPrefix(p, frameTestimony(text)) || json.Unmarshal(text, &t) != nil {
		return raft.Testimony{}
	}
	return t
}

func (f *testimonyFile) write(t *raft.Testimony) {
	text, _ := json.Marshal(t) // it has only strings and numbers
	p := frameTestimony(text)
	if bytes.Equal(p, f.stored) {
		return
	}
	file, err := f.fs.OpenReadWrite(f.path)
	if err != nil {
		return
	}
	defer file.Close()
	if _, err := file.WriteAt(p, 0); err == nil {
		f.stored = p
	}
}
