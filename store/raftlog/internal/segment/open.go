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

// flippedFormat is the only higher number that a flipped bit can make of format. No release may use it.
const flippedFormat = 7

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
	Bytes       []byte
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

// Open is Read without gaps, followed by Contents.Open.
func Open(disk files.FS, dir string, sizes Sizes, head func([]byte) []byte, replay func(Group) error) (*Log, error) {
	c, err := Read(disk, dir, Reader{Group: replay})
	if err != nil {
		return nil, err
	}
	return c.Open(sizes, head)
}

// Open opens the log that was read, or makes one if there was none. head appends to its argument what each new segment
// has to repeat from those before it. The caller makes sure that no other process has the folder open.
func (c *Contents) Open(sizes Sizes, head func([]byte) []byte) (*Log, error) {
	l, found := c.log, c.log.files
	l.sizes, l.head, l.files = sizes.withDefaults(), head, nil
	if err := l.recover(found, c.litter); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func (l *Log) path(name string) string { return filepath.Join(l.dir, name) }

func (l *Log) openFolder() error {
	if err := files.MakeDir(l.fs, l.dir); err != nil {
		return err
	}
	folder, err := l.fs.OpenDir(l.dir)
	if err != nil {
		return err
	}
	if l.folder != nil {
		err = l.folder.Close()
	}
	l.folder = folder
	return err
}

func (l *Log) recover(found []*file, litter []string) error {
	if err := l.openFolder(); err != nil {
		return err
	}
	for _, name := range litter {
		if err := l.remove(name); err != nil {
			return l.fail(err)
		}
	}
	if len(found) == 0 {
		return l.create()
	}
	for _, f := range found {
		if err := l.open(f); err != nil {
			return err
		}
		l.files = append(l.files, f)
	}
	return l.settle()
}

func (l *Log) checkFormat() error {
	p, err := ReadUncached(l.fs, l.path(FormatFile))
	if err != nil {
		return err
	}
	number := func(text string) int {
		n, _ := strconv.Atoi(strings.TrimSpace(text)) // 0 if it is none
		return n
	}
	if n := number(string(p)); n > number(format) && n != flippedFormat {
		return fmt.Errorf("format %q: %w (if none ever ran here, %s is damaged: write %q into it)", p, store.ErrNewer,
			l.path(FormatFile), format)
	}
	if string(p) != format {
		return damaged("%s is damaged: it says %q, and not %q (write that into it if nothing else there has changed)",
			l.path(FormatFile), p, format)
	}
	return nil
}

// create makes a new log. The file FORMAT comes last, so a log that lost its files does not look new.
func (l *Log) create() error {
	if err := l.begin(1, 0); err != nil {
		return l.fail(err)
	}
	if err := l.writeFormat(); err != nil {
		return l.fail(err)
	}
	return nil
}

func (l *Log) writeFormat() error {
	return files.Replace(l.fs, l.path(FormatFile), strings.NewReader(format))
}
