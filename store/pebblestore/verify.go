package pebblestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"

	"concord/internal/sys/media"
	"concord/store"
)

// Verify reads every file of the store from the disk, past all caches. After each read it calls pace, which may wait,
// or end the pass with an error. A complete pass returns nil, which ends an earlier Damage, or the first
// store.ErrDamaged. Close does not wait for it, and makes it return store.ErrClosed.
func (s *pebbleStore) Verify(ctx context.Context, pace func(bytes int) error) error {
	before := s.damage.Load()
	p := &pass{s: s, ctx: ctx, pace: pace}
	p.manifest()
	for name, size := range p.liveFiles() { // in random order, so that passes that are cut short cover different files
		err := p.file(liveFile{name, size})
		// Files are not pinned, because a slow pass would keep their space. So a compaction may have removed this one.
		if err != nil && p.liveFiles()[name] > 0 {
			p.note(err)
		}
		if p.stopped != nil {
			break
		}
	}
	if err := cmp.Or(p.stopped, p.damage); err != nil {
		return err
	}
	if s.damage.CompareAndSwap(before, nil) { // otherwise a read has met damage meanwhile
		s.rewrites.suspended.Store(false)
	}
	return s.Damage()
}

// pass is one call of Verify.
type pass struct {
	s       *pebbleStore
	ctx     context.Context
	pace    func(bytes int) error
	damage  error // the first
	stopped error // why the pass is incomplete
}

// step follows each read, and tells whether the pass must stop.
func (p *pass) step(bytes int) error {
	if p.stopped == nil {
		p.stopped = cmp.Or(p.pace(bytes), p.ctx.Err(), p.s.usable())
	}
	return p.stopped
}

// note takes the outcome of a file. The files of a closed store may be gone, which is no damage.
func (p *pass) note(err error) {
	switch {
	case err == nil || p.step(0) != nil:
	case errors.Is(p.s.noteDamage(err), store.ErrDamaged):
		p.damage = cmp.Or(p.damage, err)
	default:
		p.stopped = err
	}
}

// manifest looks twice before it reports damage, because a listing can miss a marker that Pebble is just replacing.
func (p *pass) manifest() {
	check := func() error {
		names, err := p.s.disk.List(p.s.dir)
		if err != nil {
			return asDamage(p.s.dir, err)
		}
		return p.s.checkManifest(names, p.step)
	}
	if check() != nil {
		p.note(check())
	}
}

// liveFile is a table or a blob file that the MANIFEST lists.
type liveFile struct {
	name string
	size uint64
}

// liveFiles returns their sizes by name, or nil if the pass must stop.
func (p *pass) liveFiles() map[string]uint64 {
	live := map[string]uint64{}
	if p.stopped = cmp.Or(p.stopped, p.s.onDisk(func() error { return p.s.listLive(live) })); p.stopped != nil {
		return nil
	}
	return live
}

// listLive adds the files of Pebble's current version, which is the only list of the blob files. A version may be read
// only while an iterator holds it.
func (s *pebbleStore) listLive(sizes map[string]uint64) error {
	version := s.db.DebugCurrentVersion()
	holder, err := s.db.NewIter(nil)
	if err != nil {
		return err
	}
	defer holder.Close()
	if version != s.db.DebugCurrentVersion() {
		return s.listLive(sizes)
	}
	for level := range version.Levels {
		for table := range version.Levels[level].All() {
			sizes[table.TableBacking.DiskFileNum.String()+".sst"] = table.TableBacking.Size
		}
	}
	for file := range version.BlobFiles.All() {
		sizes[file.Physical.FileNum.String()+".blob"] = file.Physical.Size
	}
	return nil
}

// openLive opens a file by its name, because an open handle would hide that it is missing.
func (s *pebbleStore) openLive(live liveFile) (*checkedFile, error) {
	f, err := openChecked(s.disk.FS, s.disk.PathJoin(s.dir, live.name))
	if err == nil && uint64(f.info.Size()) != live.size {
		err = fmt.Errorf("it has %d bytes instead of %d", f.info.Size(), live.size)
		return nil, errors.Join(asDamage(f.name, err), f.Close())
	}
	return f, err
}

func (p *pass) file(live liveFile) error {
	f, err := p.s.openLive(live)
	if err != nil {
		return err
	}
	defer f.Close()
	media.DropCache(f.File)
	f.afterRead = func(bytes int, err error) error { return cmp.Or(err, p.step(bytes)) }
	if isBlob(live.name) {
		return verifyBlob(f)
	}
	return asDamage(f.name, verifyTable(f, p.s.readerOptions))
}

func verifyTable(f *checkedFile, options sstable.ReaderOptions) error {
	whole, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return err
	}
	table, err := sstable.NewReader(context.Background(), whole, options) // it holds nothing but the file
	if err != nil {
		return err
	}
	if err := table.ValidateBlockChecksums(); err != nil || !table.Attributes.Has(sstable.AttributeValueBlocks) {
		return err
	}
	// Pebble's check leaves out the blocks with the older values of keys.
	layout, err := table.Layout()
	if err != nil {
		return err
	}
	return readBlocks(f, layout.ValueBlock)
}

// verifyBlob reads a blob file's footer, index and values. Pebble has no such check, and does not export the decoder of
// the index: after four bytes with the length of the first column, the second column has the offsets of the blocks.
func verifyBlob(f *checkedFile) error {
	r, err := f.blobReader()
	if err != nil {
		return err
	}
	index, err := r.ReadIndexBlock(context.Background(), block.NoReadEnv, nil)
	if err != nil {
		return asDamage(f.name, err)
	}
	defer index.Release()
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), 4)
	offsets := colblk.DecodeColumn(&columns, 1, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	blocks := make([]block.Handle, columns.Rows())
	for i := range blocks {
		blocks[i] = block.Handle{Offset: offsets.At(i), Length: offsets.At(i+1) - offsets.At(i) - block.TrailerLen}
	}
	return readBlocks(f, blocks)
}

func readBlocks(f *checkedFile, blocks []block.Handle) error {
	var buffer []byte
	for _, b := range blocks {
		size := int(b.Length) + block.TrailerLen
		buffer = slices.Grow(buffer[:0], size)
		if _, err := f.ReadAt(buffer[:size], int64(b.Offset)); err != nil {
			return err
		}
	}
	return nil
}
