package segment

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// load replays a segment and makes it the current one.
func (l *Log) load(number uint64, newest bool, replay func(Group) error) error {
	f, err := l.open(number)
	if err != nil {
		return err
	}
	data := make([]byte, f.size)
	if _, err = f.f.ReadAt(data, 0); errors.Is(err, io.EOF) {
		err = nil
	}
	if err == nil {
		err = l.replay(f, data, newest, replay)
	}
	if err != nil || f.end == 0 {
		return errors.Join(err, f.f.Close())
	}
	l.files = append(l.files, f)
	return nil
}

// replay reads the groups of a segment. A segment without any, whose end stays 0, is dropped if it is the newest and
// not the only one: a crash came before its head was durable.
func (l *Log) replay(f *file, data []byte, newest bool, replay func(Group) error) error {
	var err error
	f.last, f.end, f.headedAfter, err = scan(data, f.number, func(at int64, body []byte) error {
		g := Group{Place: Place{f.number, at}, First: len(l.files) == 0 && at == HeaderBytes, Head: at == HeaderBytes, Bytes: body}
		if !g.Head {
			return replay(g)
		}
		if len(body) < 8 {
			return damaged("%s has no header", segmentName(f.number))
		}
		before := int64(binary.BigEndian.Uint64(body))
		g.At, g.Bytes = at+8, body[8:]
		if n := len(l.files); n > 0 && l.files[n-1].end != before {
			return l.cut(before)
		}
		return replay(g)
	})
	f.littered = slices.ContainsFunc(data[f.end:], func(b byte) bool { return b != 0 })
	switch {
	case err != nil:
		return err
	case f.end == 0 && f.headedAfter:
		return f.damage()
	case f.end == 0 && newest && len(l.files) > 0:
		return l.fs.Remove(l.path(segmentName(f.number)))
	case f.end == 0:
		return damaged("%s is damaged at its beginning", segmentName(f.number))
	}
	return nil
}

func (f *file) damage() error {
	return damaged("%s is damaged at byte %d", segmentName(f.number), f.end)
}

// cut says that the last segment that was read ended elsewhere before.
func (l *Log) cut(want int64) error {
	c := l.current()
	return damaged("%s is damaged at byte %d: it ended at byte %d", segmentName(c.number), c.end, want)
}

// settle makes the last group durable, because it may only be in the machine's memory. A killed process can leave it
// there, or a failed sync. settle writes it again: after a failed sync, Linux takes the pages for clean.
func (l *Log) settle() error {
	c := l.current()
	p := make([]byte, c.end-c.last)
	if _, err := c.f.ReadAt(p, c.last); err != nil {
		return err
	}
	if _, err := c.f.WriteAt(p, c.last); err != nil {
		return l.fail(err)
	}
	if err := c.sweep(); err != nil {
		return l.fail(err)
	}
	if err := c.f.Sync(); err != nil {
		return l.fail(err)
	}
	if err := l.folder.Sync(); err != nil {
		return l.fail(err)
	}
	return nil
}

// sweep overwrites what follows the end with zeros. The header of a torn group goes last, and the caller syncs that:
// until then, it keeps headedAfter out of the group's bytes.
func (f *file) sweep() error {
	if !f.littered {
		return nil
	}
	body := min(f.end+HeaderBytes, f.size)
	for at := body; at < f.size; {
		next := min(f.size, (at/zeroAhead+1)*zeroAhead)
		if _, err := f.f.WriteAt(zeros[:next-at], at); err != nil {
			return err
		}
		at = next
	}
	if err := f.f.SyncData(); err != nil {
		return err
	}
	_, err := f.f.WriteAt(zeros[:body-f.end], f.end)
	return err
}

// Drop removes the segments before one. No reader may need them any more. It fails with a *store.FailedError if the
// disk does.
func (l *Log) Drop(before uint64) error {
	if err := l.failure(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for ; n < len(l.files)-1 && l.files[n].number < before; n++ {
		if err := l.discard(l.files[n]); err != nil {
			l.files = l.files[n+1:]
			return l.fail(err)
		}
	}
	if n == 0 {
		return nil
	}
	l.files = append([]*file{}, l.files[n:]...)
	// Otherwise a crash could bring these files back without those that are dropped next, which would be a gap.
	if err := l.folder.Sync(); err != nil {
		return l.fail(err)
	}
	return nil
}

// discard removes a segment. Its file is not used again, because the old bytes could pass for headers.
func (l *Log) discard(f *file) error {
	if err := f.f.Close(); err != nil {
		return err
	}
	return l.fs.Remove(l.path(segmentName(f.number)))
}
