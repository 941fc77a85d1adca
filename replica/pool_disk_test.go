package replica

import (
	"errors"
	"io"
	"path"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/prng"
	"concord/store/files"
	"concord/store/files/pebblefs"
)

var errInjected = errors.New("an injected failure")

// poolDisk can fail at each operation that changes it, and loses what is not synced when the power is cut.
type poolDisk struct {
	files.FS
	memory *vfs.MemFS
	// batches are the states of a durable machine since its last Sync.
	batches []poolBatch

	successes, failures int  // the next operations
	fatal, dead         bool // the first failure ends the process; it has
}

type poolBatch struct {
	state []uint32
	last  uint64
}

func newPoolDisk() *poolDisk {
	memory := vfs.NewCrashableMem()
	return &poolDisk{FS: pebblefs.Adapt(memory), memory: memory, batches: []poolBatch{{}}}
}

// failSoon lets one of the next operations end the process, or a few of them fail as on a full disk.
func (d *poolDisk) failSoon(rng *prng.Rand, within int) {
	d.successes, d.failures, d.fatal = rng.IntN(within), 1+rng.IntN(3), rng.Chance(1, 2)
}

func (d *poolDisk) operate(f func() error) error {
	if d.successes--; !d.dead && (d.failures == 0 || d.successes >= 0) {
		return f()
	}
	d.failures, d.dead = max(0, d.failures-1), d.dead || d.fatal
	return errInjected
}

// restart follows the end of a process. Half of the time the power was cut.
func (d *poolDisk) restart(rng *prng.Rand) {
	if d.failures, d.dead = 0, false; rng.Chance(1, 2) {
		d.syncSome(rng, "/")
		d.memory = d.memory.CrashClone(vfs.CrashCloneCfg{}) // its own choice of survivors follows the order of a map
		d.FS, d.batches = pebblefs.Adapt(d.memory), []poolBatch{pick(rng, d.batches)}
	}
}

func (d *poolDisk) syncSome(rng *prng.Rand, name string) {
	if f, err := d.memory.Open(name); err == nil && rng.Chance(1, 3) {
		_ = f.Sync() // it cannot fail
	}
	children, _ := d.List(name) // a file has none
	for _, child := range children {
		d.syncSome(rng, path.Join(name, child))
	}
}

func (d *poolDisk) List(dir string) ([]string, error) {
	names, err := d.FS.List(dir)
	slices.Sort(names)
	return names, err
}

func (d *poolDisk) open(open func(string) (files.File, error), name string) (files.File, error) {
	if err := d.operate(func() error { return nil }); err != nil {
		return nil, err
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return poolFile{f, d}, nil
}

func (d *poolDisk) Create(name string) (files.File, error)  { return d.open(d.FS.Create, name) }
func (d *poolDisk) OpenDir(name string) (files.File, error) { return d.open(d.FS.OpenDir, name) }
func (d *poolDisk) OpenReadWrite(name string) (files.File, error) {
	return d.open(d.FS.OpenReadWrite, name)
}

func (d *poolDisk) Remove(name string) error {
	return d.operate(func() error { return d.FS.Remove(name) })
}

func (d *poolDisk) Rename(from, to string) error {
	return d.operate(func() error { return d.FS.Rename(from, to) })
}

type poolFile struct {
	files.File
	disk *poolDisk
}

func (f poolFile) Sync() error                 { return f.disk.operate(f.File.Sync) }
func (f poolFile) SyncData() error             { return f.Sync() }
func (f poolFile) Write(p []byte) (int, error) { return f.write(f.File, p) }
func (f poolFile) WriteAt(p []byte, at int64) (int, error) {
	return f.write(io.NewOffsetWriter(f.File, at), p)
}

// write takes two operations, so that a failure can tear it.
func (f poolFile) write(w io.Writer, p []byte) (n int, err error) {
	for _, end := range [...]int{len(p) / 2, len(p)} {
		if err == nil {
			err = f.disk.operate(func() error {
				written, err := w.Write(p[n:end])
				n += written
				return err
			})
		}
	}
	return n, err
}
