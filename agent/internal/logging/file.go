package logging

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// FileConfig says where log files are and when a new one begins, with Consul's names and meanings.
type FileConfig struct {
	// Path is the file that is written. Older ones get the time into their names. If it is a folder, or ends in a slash,
	// the file is consul.log in there. Empty: there is no file.
	Path string
	// MaxBytes and MaxAge bound a file; 0: no bound.
	MaxBytes int64
	MaxAge   time.Duration
	// MaxFiles is how many older files stay; 0: all, below 0: none.
	MaxFiles int
}

// File is a log in files, one after the other. It is used by one goroutine.
type File struct {
	cfg         FileConfig
	before, ext string // of the time in the name of an older file
	f           *os.File
	began       time.Time
}

// OpenFile continues or begins a log file.
func OpenFile(cfg FileConfig) (*File, error) {
	if info, err := os.Stat(cfg.Path); err == nil && info.IsDir() || strings.HasSuffix(cfg.Path, "/") {
		cfg.Path = filepath.Join(cfg.Path, "consul.log")
	}
	ext := filepath.Ext(cfg.Path)
	l := &File{cfg: cfg, before: strings.TrimSuffix(cfg.Path, ext) + "-", ext: cmp.Or(ext, ".log")}
	return l, l.open()
}

// Write implements io.Writer. If a disk has no room for all of p, the file gets nothing of it. Otherwise the next line
// would continue the one that was cut off.
func (l *File) Write(p []byte) (int, error) {
	own, err := l.f.Stat()
	if err != nil {
		return 0, fmt.Errorf("log file: %w", err)
	}
	there, err := os.Stat(l.cfg.Path)
	switch moved := err == nil && !os.SameFile(own, there); { // by a program such as logrotate
	case moved || errors.Is(err, os.ErrNotExist):
		err = l.open()
	case l.cfg.MaxBytes > 0 && own.Size() >= l.cfg.MaxBytes || l.cfg.MaxAge > 0 && time.Since(l.began) >= l.cfg.MaxAge:
		err = l.next()
	default:
		err = nil
	}
	if err != nil {
		return 0, err
	}
	n, err := l.f.Write(p)
	if err != nil && n > 0 {
		if now, failed := l.f.Stat(); failed == nil && l.f.Truncate(now.Size()-int64(n)) == nil {
			n = 0
		}
	}
	return n, err
}

func (l *File) open() error {
	f, err := openAppending(l.cfg.Path)
	if err != nil {
		return fmt.Errorf("log file: %w", err)
	}
	if l.f != nil {
		l.f.Close()
	}
	l.f, l.began = f, time.Now()
	return nil
}

// next begins another file and removes the oldest ones if there are too many. If there can be no other file, the
// present one goes on.
func (l *File) next() error {
	aside := fmt.Sprintf("%s%d%s", l.before, time.Now().UnixNano(), l.ext)
	if os.Rename(l.cfg.Path, aside) != nil {
		return nil
	}
	if err := l.open(); err != nil {
		return os.Rename(aside, l.cfg.Path)
	}
	if l.cfg.MaxFiles == 0 {
		return nil
	}
	// Only a whole timestamp counts, because agent-2.log beside agent.log is the log of another agent.
	stamp := strings.Repeat("[0-9]", len(aside)-len(l.before)-len(l.ext))
	old, _ := filepath.Glob(l.before + stamp + l.ext) // fails only if the path has brackets: then nothing is removed
	slices.Sort(old)
	for _, name := range old[:max(0, len(old)-max(0, l.cfg.MaxFiles))] {
		os.Remove(name) // the next file tries again to remove them
	}
	return nil
}
