package segment

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"concord/internal/sys/media"
	"concord/store/files"
)

// Extent is how far a log reaches: its newest segment, and where the last group of that begins and ends.
type Extent struct {
	Segment   uint64
	Last, End int64
}

// Covers tells whether a place lies before the end.
func (e Extent) Covers(p Place) bool {
	return p.Segment < e.Segment || p.Segment == e.Segment && p.At < e.End
}

// Reader says how to read a log.
type Reader struct {
	// Group is called with each group.
	Group func(Group) error
	// Gap is called in the place of groups that cannot be read, which its owner may not need; nil: damage ends the
	// reading. A head must follow a gap, because only that repeats what the lost groups have said.
	Gap func(damage error)
	// Reached is how far the log was durable at some time; zero: unknown.
	Reached Extent
	// Pace, if not nil, is called before each read, which then goes past the page cache. Its error ends the reading.
	Pace func(bytes int) error
}

// Contents is what Read has found in a folder.
type Contents struct {
	// Torn tells that the log lacks exactly the last group of Reader.Reached.
	Torn bool

	reader Reader
	log    *Log // whose files are not open
	litter []string
	gap    error // that no head has followed yet
}

// Read reads the log in dir, and changes nothing. Damage is a *DamagedError, or the error of a read. But an incomplete
// group at the very end is left out: a crash may have cut it off before anybody was told that it is durable.
func Read(disk files.FS, dir string, r Reader) (*Contents, error) {
	c := &Contents{reader: r, log: &Log{fs: disk, dir: dir}}
	n, err := list(disk, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	// A folder that has lost one file may have lost its newest segment too, and only Reached would show that.
	if !n.format && r.Reached.Segment == 0 {
		return c, c.checkUnused(n)
	}
	c.litter = n.spares
	badFormat := c.log.checkFormat()
	if badFormat != nil && (!IsDamage(badFormat) || n.format && len(n.segments) == 0) {
		return nil, badFormat
	}
	if len(n.segments) == 0 {
		return nil, damaged("all its files are missing")
	}
	if badFormat != nil {
		c.log.NoteDamage(NoSegment, badFormat)
	}
	for i, number := range n.segments {
		if i > 0 && number != n.segments[i-1]+1 {
			err = c.skip(number-1, damaged("%s is missing", segmentName(n.segments[i-1]+1)))
		}
		if err == nil {
			err = c.load(number, i == len(n.segments)-1)
		}
		if err != nil {
			return nil, err
		}
	}
	return c, c.checkEnd()
}

// Damage returns the damage that Read has passed over, or nil.
func (c *Contents) Damage() error { return c.log.Damage() }

// checkUnused makes sure that a folder without FormatFile has at most the first file of a log, whose making a crash has
// cut short.
func (c *Contents) checkUnused(n names) error {
	if len(n.segments) == 0 {
		return nil
	}
	if len(n.segments) > 1 || n.segments[0] != 1 {
		return damaged("the format version is missing")
	}
	c.litter = []string{segmentName(1)}
	data, err := files.Read(c.log.fs, c.log.path(segmentName(1)))
	if last, _, _, _ := scan(data, 1, ignore); last > 0 {
		return damaged("the format version is missing")
	}
	return err
}

// skip passes over damage in a segment, or returns it if the reader allows no gaps.
func (c *Contents) skip(segment uint64, damage error) error {
	if c.reader.Gap == nil {
		return damage
	}
	c.gap = cmp.Or(c.gap, damage)
	c.log.NoteDamage(segment, damage)
	c.reader.Gap(damage)
	return nil
}

// load reads the groups of a segment. One without any is left out if it is the newest and not the only one: a crash
// came before its head was durable.
func (c *Contents) load(number uint64, newest bool) error {
	l, f := c.log, &file{number: number}
	data, err := l.readFile(number, wholeFile, c.reader.Pace)
	if err != nil && !IsDamage(err) {
		return err
	}
	f.unreadable = err
	if err := c.replay(f, data); err != nil {
		return err
	}
	rest := data[f.end:]
	f.littered = slices.ContainsFunc(rest, func(b byte) bool { return b != 0 })
	if f.unreadable != nil && f.end > 0 && !f.littered && len(rest) >= HeaderBytes { // only zeros are unreadable
		l.NoteDamage(number, f.unreadable)
		f.unreadable = nil
	}
	if f.end == 0 && newest && len(l.files) > 0 && !f.headedAfter && f.unreadable == nil {
		c.litter = append(c.litter, segmentName(number))
		return nil
	}
	l.files = append(l.files, f)
	if f.end == 0 {
		return c.skip(number, f.damage())
	}
	return nil
}

// replay goes on behind a damaged group only if its header is whole. A search could be fooled by the group's bytes.
func (c *Contents) replay(f *file, data []byte) (err error) {
	each := func(at int64, body []byte) error { return c.group(Place{f.number, at}, body) }
	for from := int64(0); err == nil; err = c.skip(f.number, f.damage()) {
		f.last, f.end, f.headedAfter, err = scanFrom(data, f.number, from, each)
		if err != nil || !f.headedAfter || !headed(data, f.number, f.end) {
			break
		}
		from = f.end + HeaderBytes + int64(binary.BigEndian.Uint32(data[f.end:]))
	}
	return err
}

func (c *Contents) group(at Place, body []byte) error {
	if at.At != HeaderBytes {
		return c.reader.Group(Group{Place: at, Bytes: body})
	}
	if len(body) < 8 {
		return damaged("%s has no header", segmentName(at.Segment))
	}
	first, ended := len(c.log.files) == 0, int64(binary.BigEndian.Uint64(body))
	if !first && c.log.current().end != ended {
		if err := c.skip(at.Segment-1, c.log.current().cut(ended)); err != nil {
			return err
		}
	}
	c.gap, at.At = nil, at.At+8
	return c.reader.Group(Group{Place: at, First: first, Head: true, Bytes: body[8:]})
}

// liveCopy is the usual cause of a log that ends too early: the copy has read the segment first, and Reached later.
const liveCopy = " (a copy of a running server's files ends early like this, and `snapshot salvage` saves its data)"

// checkEnd judges the newest segment. Where the others end is in the heads of their successors.
func (c *Contents) checkEnd() error {
	switch f, want := c.log.current(), c.reader.Reached; {
	case c.gap != nil:
		return c.gap
	case f.headedAfter || f.unreadable != nil:
		return f.damage()
	case f.number < want.Segment:
		return damaged("%s is missing or empty%s", segmentName(f.number+1), liveCopy)
	case f.number == want.Segment && f.end < want.Last:
		return damaged("%v%s", f.cut(want.End), liveCopy)
	default:
		c.Torn = want.Covers(Place{f.number, f.end})
		return nil
	}
}

func (f *file) damage() error {
	if f.end == 0 && !f.headedAfter {
		return cmp.Or(f.unreadable, damaged("%s is damaged at its beginning", segmentName(f.number)))
	}
	return cmp.Or(f.unreadable, damaged("%s is damaged at byte %d", segmentName(f.number), f.end))
}

// cut says that the segment ended elsewhere before.
func (f *file) cut(want int64) error {
	return cmp.Or(f.unreadable, damaged("%s is damaged at byte %d: it ended at byte %d", segmentName(f.number), f.end, want))
}

const (
	wholeFile = 1<<63 - 1
	readBytes = 256 << 10
)

// readFile reads at most limit bytes of a segment, by its name. With an error it returns those before the failure.
func (l *Log) readFile(number uint64, limit int64, pace func(int) error) ([]byte, error) {
	return readFile(l.fs, l.path(segmentName(number)), limit, pace)
}

// ReadUncached reads a small file past the page cache.
func ReadUncached(disk files.FS, path string) ([]byte, error) {
	return readFile(disk, path, readBytes, func(int) error { return nil })
}

func readFile(disk files.FS, path string, limit int64, pace func(int) error) ([]byte, error) {
	f, err := disk.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if pace != nil {
		media.DropCache(f)
	}
	data := make([]byte, min(size, limit))
	for at, step := 0, readBytes; at < len(data); {
		p := data[at:min(at+step, len(data))]
		if pace != nil {
			if err := pace(len(p)); err != nil {
				return nil, err
			}
		}
		switch n, err := f.ReadAt(p, int64(at)); {
		case err == nil:
			at += n
		case errors.Is(err, io.EOF):
			return data[:at+n], nil
		case step > sector: // the sectors before the bad one may be all that is needed
			step = sector
		default:
			return data[:at], fmt.Errorf("%s is unreadable at byte %d: %w", filepath.Base(path), at, err)
		}
	}
	return data, nil
}
