package pebblestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/store"
)

// spill is a file with the values of a batch that is too large for memory. A short log entry can rewrite any amount of
// data, as the end of a session does with the keys that it holds, and Pebble takes no batch of more than 4 GiB.
//
// The batch has these keys with empty values. To commit, it writes all its changes into one sstable, which Pebble
// ingests atomically.
type spill struct {
	s      *pebbleStore
	name   string
	file   vfs.File
	size   int64
	values map[string]extent // by key
}

type extent struct {
	at       int64
	size     int
	checksum uint32
}

// spillPrefix begins the names of a spill's files, which Pebble ignores.
const spillPrefix = "spill-"

func (s *pebbleStore) newSpill() (*spill, error) {
	p := &spill{s: s, name: s.disk.PathJoin(s.dir, fmt.Sprint(spillPrefix, s.spills.Add(1))), values: map[string]extent{}}
	return p, s.onDisk(func() (err error) {
		p.file, err = s.disk.Create(p.name, vfs.WriteCategoryUnspecified)
		return err
	})
}

// onDisk is await for a call from outside the store.
func (s *pebbleStore) onDisk(f func() error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.await(f)
}

// removeSpills removes what a crash has left.
func (s *pebbleStore) removeSpills() error {
	names, err := s.disk.List(s.dir)
	for _, name := range names {
		if strings.HasPrefix(name, spillPrefix) {
			err = errors.Join(err, s.disk.FS.Remove(s.disk.PathJoin(s.dir, name)))
		}
	}
	return err
}

func (p *spill) put(key, value []byte) error {
	checksum := crc32.ChecksumIEEE(value)
	value = bytes.Clone(value) // a file may change what it is given, and may still have it after a failure
	if err := p.s.onDisk(func() error { _, err := p.file.Write(value); return err }); err != nil {
		return err
	}
	p.values[string(key)] = extent{p.size, len(value), checksum}
	p.size += int64(len(value))
	return nil
}

// forget notes that a key was written again. The spill may be nil, also for forgetRange, value and close.
func (p *spill) forget(key []byte) {
	if p != nil {
		delete(p.values, string(key))
	}
}

func (p *spill) forgetRange(lo, hi []byte) {
	if p != nil {
		maps.DeleteFunc(p.values, func(key string, _ extent) bool { return key >= string(lo) && key < string(hi) })
	}
}

// value returns the value of a key, given the one that the batch has.
func (p *spill) value(key, inBatch []byte) ([]byte, error) {
	if p == nil {
		return inBatch, nil
	}
	e, spilled := p.values[string(key)]
	if !spilled {
		return inBatch, nil
	}
	value := make([]byte, e.size)
	if n, err := p.file.ReadAt(value, e.at); n < e.size {
		return nil, fmt.Errorf("pebblestore: read %s: %w", p.name, err)
	}
	if crc32.ChecksumIEEE(value) != e.checksum {
		return nil, fmt.Errorf("pebblestore: read %s: checksum mismatch: check the disk", p.name)
	}
	return value, nil
}

// ingest puts the changes of an indexed batch into the store. They are durable at once, so all earlier commits must be.
func (p *spill) ingest(b *pebble.Batch) error {
	s, name := p.s, p.name+"-table"
	file, err := s.disk.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer s.disk.Remove(name)
	table := sstable.NewWriter(objstorageprovider.NewFileWritable(file), s.tableOptions)
	if err := errors.Join(p.write(table, b), table.Close()); err != nil {
		return err
	}
	if err := s.db.Flush(); err != nil {
		return err
	}
	return s.db.Ingest(context.Background(), []string{name})
}

// write gives a table the outcome of a batch for each of its keys. The deleted ranges of a table spare its own keys.
func (p *spill) write(table *sstable.Writer, b *pebble.Batch) error {
	keys, ranges, err := touched(b)
	if err != nil {
		return err
	}
	for _, key := range keys {
		value, exists, err := reader{p.s, b}.Get(key)
		if err == nil {
			value, err = p.value(key, value)
		}
		switch {
		case err != nil:
		case exists:
			err = table.Set(key, value)
		default:
			err = table.Delete(key)
		}
		if err != nil {
			return err
		}
	}
	for _, r := range ranges {
		if err := table.DeleteRange(r.lo, r.hi); err != nil {
			return err
		}
	}
	return nil
}

// touched returns the keys that a batch sets or deletes, and the ranges that it deletes, in order and without overlaps.
func touched(b *pebble.Batch) (keys [][]byte, ranges []keyRange, err error) {
	var all []keyRange
	for r := b.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		if err != nil {
			return nil, nil, err
		}
		if !ok {
			break
		}
		if kind != pebble.InternalKeyKindRangeDelete {
			keys = append(keys, key)
		} else if bytes.Compare(key, value) < 0 {
			all = append(all, keyRange{key, value})
		}
	}
	slices.SortFunc(all, func(a, b keyRange) int { return bytes.Compare(a.lo, b.lo) })
	for _, r := range all {
		if last := len(ranges) - 1; last < 0 || bytes.Compare(ranges[last].hi, r.lo) < 0 {
			ranges = append(ranges, r)
		} else if bytes.Compare(ranges[last].hi, r.hi) < 0 {
			ranges[last].hi = r.hi
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal), ranges, nil
}

// close removes the file. After the store has failed or was closed, the next Open does that.
func (p *spill) close() error {
	if p == nil {
		return nil
	}
	closed := p.file.Close()
	if err := p.s.onDisk(func() error { return p.s.disk.Remove(p.name) }); !errors.Is(err, store.ErrClosed) {
		return errors.Join(closed, err)
	}
	return closed
}
