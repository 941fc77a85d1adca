package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/internal/prng"
	"concord/store/raftlog"
)

// logSizes are small, so that within a run the log begins new files and drops old ones.
var logSizes = raftlog.Sizes{Segment: 64 << 10, Ahead: 8 << 10}

// logDisk holds a Raft log, in a file system in memory. After a crash, that has exactly the synced data.
type logDisk struct {
	fs   *vfs.MemFS
	name string // of the file written last
	at   int64  // where

	wrap func(vfs.FS) vfs.FS // if not nil, the log is opened through its result
}

func newLogDisk() *logDisk { return &logDisk{fs: vfs.NewCrashableMem()} }

func (l *logDisk) open() (*raftlog.Log, error) {
	var fs vfs.FS = watchedFS{l.fs, l}
	if l.wrap != nil {
		fs = l.wrap(fs)
	}
	log, err := raftlog.OpenSized(fs, "log", logSizes)
	if err != nil {
		return nil, err
	}
	return log, log.Claim("sim")
}

// size is that of all files.
func (l *logDisk) size() (total int64) {
	names, _ := l.fs.List("log") // before the first start there is none
	for _, name := range names {
		if info, err := l.fs.Stat("log/" + name); err == nil {
			total += info.Size()
		}
	}
	return total
}

func (l *logDisk) crash() { l.fs = l.fs.CrashClone(vfs.CrashCloneCfg{}) }

// keepTestimony takes over the file that the log never syncs, as it was before a crash.
func (l *logDisk) keepTestimony(before *vfs.MemFS) error {
	const name = "log/TESTIMONY"
	if _, err := before.Stat(name); err != nil {
		return nil // none was written yet
	}
	if err := vfs.CopyAcrossFS(before, name, l.fs, name); err != nil {
		return err
	}
	dir, err := l.fs.OpenDir("log")
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// corrupt changes a byte that was written before the last write, because damage of the last write looks like one that
// was cut off. The byte may be one that is no longer needed.
func (l *logDisk) corrupt(r *prng.Rand) (what string, err error) {
	if l.name == "" {
		return "nothing", nil
	}
	var names []string
	found, err := l.fs.List("log")
	for _, name := range found {
		if strings.HasSuffix(name, ".log") && "log/"+name <= l.name {
			names = append(names, "log/"+name)
		}
	}
	if err != nil || len(names) == 0 {
		return "nothing", err
	}
	slices.Sort(names) // the file system lists them in any order
	name := names[r.IntN(len(names))]
	f, err := l.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return "", err
	}
	defer f.Close()
	p, err := io.ReadAll(f)
	if err != nil {
		return "", err
	}
	used := len(bytes.TrimRight(p, "\x00"))
	if name == l.name { // honest disks: damage to the last write would look like a torn one
		used = int(l.at)
	}
	if used == 0 {
		return "nothing", nil
	}
	at := r.IntN(used)
	p[at] ^= 1 << r.IntN(8)
	if _, err = f.WriteAt(p[at:at+1], int64(at)); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s, byte %d", name, at), f.Sync()
}

// damageLastWrite changes the header of the last batch.
func (l *logDisk) damageLastWrite() error {
	f, err := l.fs.OpenReadWrite(l.name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err = f.WriteAt([]byte{0xff}, l.at); err != nil {
		return err
	}
	return f.Sync()
}

// watchedFS remembers where the log was last written.
type watchedFS struct {
	vfs.FS
	disk *logDisk
}

func (w watchedFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := w.FS.OpenReadWrite(name, c, opts...)
	return watchedFile{f, name, w.disk}, err
}

type watchedFile struct {
	vfs.File
	name string
	disk *logDisk
}

func (w watchedFile) WriteAt(p []byte, at int64) (int, error) {
	if strings.HasSuffix(w.name, ".log") && len(bytes.TrimLeft(p, "\x00")) > 0 { // not room for later
		w.disk.name, w.disk.at = w.name, at
	}
	return w.File.WriteAt(p, at)
}
