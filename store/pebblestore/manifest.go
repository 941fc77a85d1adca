package pebblestore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"concord/internal/sys/media"
)

// The MANIFEST is a log of the changes to a store's set of files, and a marker file names the one in use. Pebble takes
// any bad record for the torn end that a crash leaves, and a missing marker for a new store. It then deletes the tables
// that it does not know. So both are checked before Pebble sees them.

// syncedPrefix begins the name of an empty file, synced.MANIFEST-000001.4711, which says how many bytes of a MANIFEST
// are durable at least. No crash tears those. Pebble never appends to the MANIFEST of an earlier run, so the file stays
// true under releases that ignore it.
const syncedPrefix = "synced."

// manifestFile is a MANIFEST that is written.
type manifestFile struct {
	vfs.File
	d      *disk
	name   string
	size   int64
	synced string // the path of the file that has the size at the last sync
}

func (f *manifestFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.size += int64(n)
	return n, err
}

func (f *manifestFile) Sync() error {
	if err := f.File.Sync(); err != nil {
		return err
	}
	return f.d.write(func() error { f.noteSynced(); return nil })
}

// noteSynced needs no sync and may fail, because an older size or none is true as well.
func (f *manifestFile) noteSynced() {
	disk, dir, old := f.d.FS, f.d.PathDir(f.name), f.synced
	f.synced = disk.PathJoin(dir, fmt.Sprintf("%s%s.%d", syncedPrefix, disk.PathBase(f.name), f.size))
	if old != "" && disk.Rename(old, f.synced) == nil {
		return
	}
	names, _ := disk.List(dir)
	for _, name := range names {
		if strings.HasPrefix(name, syncedPrefix) {
			_ = disk.Remove(disk.PathJoin(dir, name))
		}
	}
	if empty, err := disk.Create(f.synced, vfs.WriteCategoryUnspecified); err == nil {
		_ = empty.Close()
	}
}

// checkManifest reads the markers and the MANIFEST, given the names in the store's directory. It calls pace, which may
// end it, with the size of each read.
func (s *pebbleStore) checkManifest(names []string, pace func(bytes int) error) error {
	hasData := slices.ContainsFunc(names, isTable) || slices.ContainsFunc(names, isBlob)
	var current string
	for _, marker := range []string{"format-version", "manifest"} {
		var err error
		if current, err = atomicfs.ReadMarker(s.disk.FS, s.dir, marker); err == nil && current == "" && hasData {
			err = fmt.Errorf("the file marker.%s.* is missing", marker)
		}
		if err != nil || current == "" {
			return asDamage(s.dir, err)
		}
	}
	var synced int64
	for _, name := range names {
		if size, ok := strings.CutPrefix(name, syncedPrefix+current+"."); ok {
			synced, _ = strconv.ParseInt(size, 10, 64)
		}
	}
	name := s.disk.PathJoin(s.dir, current)
	f, err := s.disk.FS.Open(name)
	if err != nil {
		return asDamage(name, err)
	}
	defer f.Close()
	media.DropCache(f)
	intact, err := intactBytes(f, pace)
	if err == nil && intact < synced {
		err = fmt.Errorf("%d bytes were written, and only the first %d are intact", synced, intact)
	}
	return asDamage(name, err)
}

// A MANIFEST has blocks of chunks. A chunk's header has a checksum, two bytes of length, and the type.
const (
	manifestBlock = 32 << 10
	chunkHeader   = checksumBytes + 3
	// A record begins with a chunk of one of the first two types.
	fullChunk, firstChunk, lastChunk = 1, 2, 4
)

// intactBytes returns where the intact chunks of a MANIFEST end. Each record is synced before the next one is written,
// so it is an error if one follows. Pebble's reader cannot look beyond a bad chunk.
func intactBytes(manifest io.Reader, pace func(bytes int) error) (intact int64, err error) {
	torn, block := false, make([]byte, manifestBlock)
	for start, n := int64(0), manifestBlock; n == manifestBlock; start += manifestBlock {
		n, err = io.ReadFull(manifest, block)
		if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			err = pace(n)
		}
		if err != nil {
			return 0, err
		}
		for at := 0; at+chunkHeader <= n; {
			kind := block[at+chunkHeader-1]
			end := at + chunkHeader + int(binary.LittleEndian.Uint16(block[at+checksumBytes:]))
			switch {
			case kind < fullChunk || kind > lastChunk || end > n || !matches(block[at+chunkHeader-1:end], block[at:]):
				torn, end = true, at+1
			case !torn:
				intact = start + int64(end)
			case kind <= firstChunk:
				return 0, fmt.Errorf("the record at byte %d is corrupt", intact)
			}
			at = end
		}
	}
	return intact, nil
}
