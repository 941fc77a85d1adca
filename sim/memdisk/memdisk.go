// Package memdisk is the disk of a node in the lab and in studies: a file system in memory that can lose power.
package memdisk

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"concord/prng"
	"concord/store/files"
)

// ErrPowerCut is the Failure of a disk without power.
var ErrPowerCut = errors.New("the machine has crashed")

// Disk is a file system in memory that knows what is durable. It can fail at any of its operations that change
// something.
type Disk struct {
	names   map[string]*inode // by path
	durable map[string]*inode
	renames []renaming // that are not durable, oldest first

	fuse    int // operations until the failure; 0: none is planned
	Failure error
	Failed  string // the operation that met it

	synced      bool   // since TakeSynced
	BeforeWrite func() // if not nil, it precedes each operation, and may cut the power
	// Step does the same, and also follows each sync.
	Step func(what, name string, done bool)
	// BeginSync, if not nil, lets syncs take time. Each becomes durable only by its finish, which must follow the earlier ones.
	BeginSync func(dir bool, finish func())
}

// renaming gives a name to a file, takes one from it, or both at once.
type renaming struct {
	from, to string
	file     *inode
}

type inode struct {
	dir            bool
	data, synced   []byte
	unsyncedWrites []write
}

type write struct {
	at   int64
	data []byte
}

// New returns a disk that has only Dir.
func New() *Disk {
	root := &inode{dir: true}
	return &Disk{names: map[string]*inode{"/": root, Dir: root}, durable: map[string]*inode{"/": root, Dir: root}}
}

// Dir is the directory of each node.
const Dir = "/data"

// clean returns a name as the disk keeps it: with slashes, so that a run is the same on Windows.
func clean(name string) string { return path.Clean(filepath.ToSlash(name)) }

// FailAfter lets so many more operations succeed. All later ones fail.
func (d *Disk) FailAfter(operations int, err error) { d.fuse, d.Failure = operations+1, err }

// CutPower fails the disk now, between two of its operations.
func (d *Disk) CutPower() { d.Failed, d.Failure = BetweenOperations, ErrPowerCut }

// BetweenOperations is what has Failed after CutPower.
const BetweenOperations = "no operation"

// Repair ends a failure, or cancels a planned one.
func (d *Disk) Repair() { d.fuse, d.Failure, d.Failed = 0, nil, "" }

// PowerCut tells whether the disk has lost power.
func (d *Disk) PowerCut() bool { return d.Failed != "" && d.Failure == ErrPowerCut }

// TakeSynced tells whether something was synced since the last call.
func (d *Disk) TakeSynced() (synced bool) {
	synced, d.synced = d.synced, false
	return synced
}

// operation tells whether a change may happen.
func (d *Disk) operation(what, name string) error {
	if d.BeforeWrite != nil {
		d.BeforeWrite()
	}
	if d.Step != nil {
		d.Step(what, name, false)
	}
	if d.fuse > 0 {
		if d.fuse--; d.fuse == 0 {
			d.Failed = what + " " + strings.TrimLeft(path.Base(name), "0123456789")
		}
	}
	if d.Failed == "" {
		return nil
	}
	return &fs.PathError{Op: what, Path: name, Err: d.Failure}
}

// LoseNames is the first half of a power cut: it undoes the changes of names that are not durable. With r, the first
// of them may survive.
func (d *Disk) LoseNames(r *prng.Rand) {
	if r != nil {
		for _, change := range d.renames[:r.IntN(len(d.renames)+1)] {
			change.apply(d.durable)
		}
	}
	d.names, d.renames = maps.Clone(d.durable), nil
}

// LoseWrites is the second half: it undoes the writes that are not durable. With r, any of them may survive, or a part.
func (d *Disk) LoseWrites(r *prng.Rand) {
	for _, name := range slices.Sorted(maps.Keys(d.names)) {
		file := d.names[name]
		if d.names[path.Dir(name)] == nil {
			delete(d.names, name)
			delete(d.durable, name)
		}
		for _, w := range file.unsyncedWrites {
			if r != nil && r.Chance(1, 2) {
				file.synced = write{w.at, w.data[:min(len(w.data), r.IntN(2*len(w.data)+1))]}.to(file.synced)
			}
		}
		file.data, file.unsyncedWrites = slices.Clone(file.synced), nil
	}
}

func (w write) to(data []byte) []byte {
	if end := int(w.at) + len(w.data); end > len(data) {
		data = append(data, make([]byte, end-len(data))...)
	}
	copy(data[w.at:], w.data)
	return data
}

func (r renaming) apply(names map[string]*inode) {
	if delete(names, r.from); r.to != "" {
		names[r.to] = r.file
	}
}

func (d *Disk) rename(what string, r renaming) error {
	if r.to != "" {
		if _, err := d.find(path.Dir(r.to)); err != nil {
			return err
		}
	}
	if err := d.operation(what, r.name()); err != nil {
		return err
	}
	r.apply(d.names)
	d.renames = append(d.renames, r)
	return nil
}

func (r renaming) name() string {
	if r.from != "" {
		return r.from
	}
	return r.to
}

func (d *Disk) find(name string) (*inode, error) {
	if file := d.names[clean(name)]; file != nil {
		return file, nil
	}
	return nil, &fs.PathError{Op: "open", Path: filepath.ToSlash(name), Err: fs.ErrNotExist}
}

func (d *Disk) Open(name string) (files.File, error) {
	file, err := d.find(name)
	if err != nil {
		return nil, err
	}
	return &openFile{disk: d, name: clean(name), inode: file}, nil
}

func (d *Disk) OpenDir(name string) (files.File, error) { return d.Open(name) }

func (d *Disk) OpenReadWrite(name string) (files.File, error) {
	if f, err := d.Open(name); err == nil {
		return f, nil
	}
	return d.Create(name)
}

func (d *Disk) Create(name string) (files.File, error) {
	if err := d.rename("create", renaming{to: clean(name), file: &inode{}}); err != nil {
		return nil, err
	}
	return d.Open(name)
}

func (d *Disk) List(dir string) (names []string, err error) {
	for name := range d.names {
		if path.Dir(name) == clean(dir) && name != "/" {
			names = append(names, path.Base(name))
		}
	}
	slices.Sort(names)
	_, err = d.find(dir)
	return names, err
}

func (d *Disk) Rename(from, to string) error {
	file, err := d.find(from)
	if err != nil {
		return err
	}
	return d.rename("rename", renaming{clean(from), clean(to), file})
}

func (d *Disk) Remove(name string) error {
	if _, err := d.find(name); err != nil {
		return err
	}
	return d.rename("remove", renaming{from: clean(name)})
}

func (d *Disk) MkdirAll(dir string) error {
	if _, err := d.find(dir); err == nil || !path.IsAbs(clean(dir)) {
		return err
	}
	if err := d.MkdirAll(path.Dir(clean(dir))); err != nil {
		return err
	}
	return d.rename("mkdir", renaming{to: clean(dir), file: &inode{dir: true}})
}

type openFile struct {
	*inode
	disk   *Disk
	name   string
	offset int64
}

func (f *openFile) Close() error         { return nil }
func (f *openFile) Size() (int64, error) { return int64(len(f.data)), nil }
func (f *openFile) SyncData() error      { return f.Sync() }

func (f *openFile) ReadAt(p []byte, at int64) (int, error) {
	n := copy(p, f.data[min(at, int64(len(f.data))):])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *openFile) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.offset)
	f.offset += int64(n)
	return n, err
}

func (f *openFile) WriteAt(p []byte, at int64) (int, error) {
	if err := f.disk.operation("write", f.name); err != nil {
		return 0, err
	}
	w := write{at, slices.Clone(p)}
	f.data, f.unsyncedWrites = w.to(f.data), append(f.unsyncedWrites, w)
	return len(p), nil
}

func (f *openFile) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.offset)
	f.offset += int64(n)
	return n, err
}

func (f *openFile) Sync() error {
	d := f.disk
	if err := d.operation("sync", f.name); err != nil {
		return err
	}
	if d.Step != nil {
		defer d.Step("sync", f.name, true)
	}
	d.synced = true
	writes, renames := f.unsyncedWrites, []renaming(nil)
	f.unsyncedWrites = nil
	d.renames = slices.DeleteFunc(d.renames, func(r renaming) bool {
		here := f.dir && path.Dir(r.name()) == f.name
		if here {
			renames = append(renames, r)
		}
		return here
	})
	finish := func() {
		for _, w := range writes {
			f.synced = w.to(f.synced)
		}
		for _, r := range renames {
			r.apply(d.durable)
		}
	}
	if d.BeginSync != nil {
		d.BeginSync(f.dir, finish)
	} else {
		finish()
	}
	return nil
}
