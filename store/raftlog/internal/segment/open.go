package segment

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"concord/store"
	"concord/store/files"
)

// FormatFile exists once a log was made, and is never removed.
const FormatFile = "FORMAT"

const (
	// format is the content of FormatFile. A reader refuses an unknown one.
	format       = "3\n"
	segmentEnds  = ".log"
	spareEnds    = ".spare"
	pebbleBegins = "marker.manifest." // before Pebble writes any data
)

func segmentName(number uint64) string { return fmt.Sprintf("%016d%s", number, segmentEnds) }

// DamagedError says that the contents of files have changed. Everything before the place was read.
type DamagedError struct {
	Reason string
}

// Error tells what is damaged.
func (e *DamagedError) Error() string { return e.Reason }

func damaged(format string, args ...any) error {
	return &DamagedError{Reason: fmt.Sprintf(format, args...)}
}

// Group is one group that was found when a log was opened.
type Group struct {
	Place
	// First says that the group is the head of the first segment, and that everything before it has been dropped. Head
	// says that it is the head of any segment.
	First, Head bool
	Bytes       []byte // until the call returns
}

// names is what the folder of a log contains.
type names struct {
	segments []uint64
	spares   []string // dropped segments, which earlier releases kept for reuse
	format   bool
}

func list(disk files.FS, dir string) (n names, err error) {
	found, err := disk.List(dir)
	if err != nil {
		return n, err
	}
	slices.Sort(found)
	for _, name := range found {
		number, isSegment := strings.CutSuffix(name, segmentEnds)
		switch {
		case strings.HasPrefix(name, pebbleBegins):
			return n, fmt.Errorf("%s has a raft log in Pebble, as an earlier build wrote it, which this release does not read: run that build, or remove the server's data directory, so that it joins again and gets a snapshot", dir)
		case name == FormatFile:
			n.format = true
		case isSegment && len(number) == 16:
			k, err := strconv.ParseUint(number, 10, 64)
			if err != nil {
				return n, damaged("%s is not a valid segment file name", name)
			}
			n.segments = append(n.segments, k)
		case strings.HasSuffix(name, spareEnds):
			n.spares = append(n.spares, name)
		}
	}
	return n, nil
}

// Open opens the log in dir, or makes one, and calls replay with each of its groups. head appends to its argument what
// each new segment has to repeat from those before it. Damage is a *DamagedError. But an incomplete group at the very
// end is dropped: a crash has cut it off, and nobody was told that it is durable.
//
// The caller makes sure that no other process has the folder open.
func Open(disk files.FS, dir string, sizes Sizes, head func([]byte) []byte, replay func(Group) error) (*Log, error) {
	l := &Log{fs: disk, dir: dir, sizes: sizes.withDefaults(), head: head}
	err := l.recover(replay)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (l *Log) path(name string) string { return filepath.Join(l.dir, name) }

func (l *Log) recover(replay func(Group) error) error {
	err := files.MakeDir(l.fs, l.dir)
	if err == nil {
		l.folder, err = l.fs.OpenDir(l.dir)
	}
	if err != nil {
		return err
	}
	n, err := list(l.fs, l.dir)
	if err != nil {
		return err
	}
	if !n.format {
		return l.create(n)
	}
	if err := l.checkFormat(); err != nil {
		return err
	}
	if len(n.segments) == 0 {
		return damaged("all its files are missing")
	}
	for i, number := range n.segments {
		if i > 0 && number != n.segments[i-1]+1 {
			return damaged("%s is missing", segmentName(n.segments[i-1]+1))
		}
		if err := l.load(number, i == len(n.segments)-1, replay); err != nil {
			return err
		}
	}
	// Only the last segment is judged by what follows its end. Where the others end is in the heads of their successors.
	if c := l.current(); c.headedAfter {
		return c.damage()
	}
	for _, name := range n.spares {
		if err := l.fs.Remove(l.path(name)); err != nil {
			return l.fail(err)
		}
	}
	return l.settle()
}

func (l *Log) checkFormat() error {
	p, err := files.Read(l.fs, l.path(FormatFile))
	if err != nil {
		return err
	}
	number := func(text string) int {
		n, _ := strconv.Atoi(strings.TrimSpace(text)) // 0 if it is none
		return n
	}
	if number(string(p)) > number(format) {
		return fmt.Errorf("format %q: %w (if none ever ran here, %s is damaged: write %q into it)", p, store.ErrNewer,
			l.path(FormatFile), format)
	}
	if string(p) != format {
		return damaged("%s is damaged: it says %q, and not %q (write that into it if nothing else there has changed)",
			l.path(FormatFile), p, format)
	}
	return nil
}

// create makes a new log. The file FORMAT comes last, so a log that lost its files does not look new. Without FORMAT
// there may be the first file of an attempt that a crash cut short.
func (l *Log) create(n names) error {
	if len(n.segments) > 1 || len(n.segments) == 1 && n.segments[0] != 1 {
		return damaged("the format version is missing")
	}
	if len(n.segments) == 1 {
		groups := 0
		data, err := files.Read(l.fs, l.path(segmentName(1)))
		if err == nil {
			_, _, _, err = scan(data, 1, func(int64, []byte) error { groups++; return nil })
		}
		if err != nil {
			return err
		}
		if groups > 1 {
			return damaged("the format version is missing")
		}
		if err := l.fs.Remove(l.path(segmentName(1))); err != nil {
			return err
		}
	}
	if err := l.begin(1, 0); err != nil {
		return l.fail(err)
	}
	if err := files.Replace(l.fs, l.path(FormatFile), strings.NewReader(format)); err != nil {
		return l.fail(err)
	}
	return nil
}
