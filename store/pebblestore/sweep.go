package pebblestore

import (
	"bytes"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"concord/store"
)

// Pebble learns that a single value is dead only when a compaction brings it together with its replacement. Tables that
// point to large values are so small that this may never happen. A sweep makes it happen.

const (
	// rewriteRoom is about the size of the largest blob file.
	rewriteRoom = maxFileSize
	// A store that is short of space is swept for a 64th of its tables, within these bounds.
	minSweep = 256 << 10
	maxSweep = 4 << 20
	// unknown stands for the dead bytes that a store had when it was opened.
	unknown = math.MaxInt64 / 2
)

// churn estimates the dead bytes that commits have left, without a search for them. It relies on callers that read a
// large value through the batch which replaces it.
type churn struct {
	large   int64    // bytes of the large values that were read
	keys    keyRange // includes their keys, and hi too
	all     int64    // bytes of all that was read or written, and a guess for each deletion
	deleted int64    // those guesses alone, which are rather too high
}

// everyKey includes the keys of all callers.
var everyKey = keyRange{[]byte{}, bytes.Repeat([]byte{0xff}, 16)}

func (c *churn) read(key, value []byte) {
	if c.all += int64(len(value)); len(value) >= leastBlob {
		key = bytes.Clone(key)
		c.add(churn{large: int64(len(value)), keys: keyRange{key, key}})
	}
}

func (c *churn) add(more churn) {
	if c.large == 0 {
		c.keys = more.keys
	} else if more.large > 0 {
		c.keys = c.keys.with(more.keys)
	}
	c.large, c.all, c.deleted = c.large+more.large, c.all+more.all, c.deleted+more.deleted
}

// churned notes a commit.
func (s *pebbleStore) churned(c churn) {
	r := &s.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.churn.add(c); c.large > 0 {
		s.lookSoon()
	}
}

// suspectAll makes up for the count that a restart has lost. If most bytes are in blob files, a sweep costs little.
func (s *pebbleStore) suspectAll() {
	c := churn{all: unknown}
	if m := s.db.Metrics(); m.BlobFiles.LiveSize > max(maxReclaim, uint64(m.Total().TablesSize)) {
		c.large, c.keys = unknown, everyKey
	}
	s.churned(c)
}

// flushed takes the end of a flush. Its input is a little larger than the batches in it.
func (s *pebbleStore) flushed(i pebble.FlushInfo) {
	s.unflushed.Add(-min(s.unflushed.Load(), int64(i.InputBytes)))
}

// Usage implements store.OnDisk.
func (s *pebbleStore) Usage() store.Usage {
	if s.enter() != nil {
		return store.Usage{}
	}
	defer s.leave()
	unflushed := s.unflushed.Load()
	var m *pebble.Metrics
	if s.await(func() error { m = s.db.Metrics(); return nil }) != nil {
		return store.Usage{}
	}
	return store.Usage{Live: m.Total().TablesSize + int64(m.BlobFiles.LiveSize), Unflushed: unflushed,
		Compaction: max(0, s.largestCompaction(m)-m.Compact.InProgressBytes)}
}

// SetShort implements store.OnDisk.
func (s *pebbleStore) SetShort(short bool, room int64) {
	r := &s.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.short, r.room = short, room; !short || room < rewriteRoom {
		r.deadShare.Store(nil)
	} else if r.deadShare.Load() == nil { // the next sweep also has the blob files rewritten
		r.churn.all = unknown
	}
	if short && (r.churn.all >= minSweep || len(r.deleted) > 0) {
		s.lookSoon()
	}
}

// dueSweep returns the keys to sweep, if that is worth it and has room. The dead ranges have so many bytes.
func (s *pebbleStore) dueSweep(dead []keyRange, deleted int64) (keys keyRange, due bool) {
	m, r := s.db.Metrics(), &s.reclaimer
	tables, blobs := m.Total().TablesSize, int64(m.BlobFiles.LiveSize)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch c := r.churn; {
	case !r.short && c.large >= max((tables+blobs)/8, minReclaim):
		r.churn.large = 0
		return c.keys, true
	case r.short && c.all+deleted >= min(max(tables/64, minSweep), maxSweep) && s.fits(m, deleted+c.deleted):
		r.deleted = slices.DeleteFunc(r.deleted, func(d keyRange) bool { return slices.ContainsFunc(dead, d.equals) })
		if r.churn = (churn{}); r.room >= rewriteRoom {
			r.deadShare.Store(new(minReclaim / float64(blobs+1)))
		}
		return everyKey, true
	}
	return keyRange{}, false
}

// sweep moves the tables with some keys into the last level. It takes one at a time, because Pebble would compact a
// range in one piece, and need room for a copy of it.
func (s *pebbleStore) sweep(keys keyRange) error {
	if err := s.db.Flush(); err != nil {
		return err
	}
	after := func(key []byte) []byte { return append(slices.Clip(key), 0) }
	for level := 0; ; level++ {
		levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(keys.lo, after(keys.hi)))
		if err != nil || level == len(levels)-1 {
			return err
		}
		for _, table := range levels[level] {
			first := table.Smallest.UserKey
			if err := s.db.Compact(s.reclaimer.ctx, first, after(first), false); err != nil {
				return err
			}
		}
	}
}
