package pebblestore

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// reclaimDelay is how long after a deletion of a range its files are looked at. What a queue such as the history
	// drops in that time may stay on disk: its files overlap too little for Pebble to compact them.
	reclaimDelay = time.Second
	// shortDelay is that time while the disk is short of space, and writes may wait for it.
	shortDelay = 50 * time.Millisecond
	// Deleted ranges are compacted if they take a quarter of the store, within these bounds. That limits how much is
	// rewritten for each byte that is freed.
	minReclaim = 1 << 20
	maxReclaim = 32 << 20
	// maxDeleted bounds the ranges that are remembered.
	maxDeleted = 64
)

// keyRange is [lo, hi).
type keyRange struct{ lo, hi []byte }

func (r keyRange) equals(o keyRange) bool { return bytes.Equal(r.lo, o.lo) && bytes.Equal(r.hi, o.hi) }

// with returns the least range that includes both.
func (r keyRange) with(o keyRange) keyRange {
	return keyRange{slices.MinFunc([][]byte{r.lo, o.lo}, bytes.Compare), slices.MaxFunc([][]byte{r.hi, o.hi}, bytes.Compare)}
}

// reclaimer frees the disk of deleted ranges and of large dead values. Pebble does that only when later writes fill its
// memtables and its first level, so an idle store would keep them for ever.
type reclaimer struct {
	ctx  context.Context
	stop context.CancelFunc

	mu      sync.Mutex
	deleted []keyRange  // they do not overlap; the latest is last
	timer   *time.Timer // nil: no look is due
	busy    bool        // a look is under way
	churn   churn       // since the last sweep
	short   bool        // see SetShort, also for room
	room    int64

	// flushedDead is how much of the dead ranges dropWholeTables has flushed. Only the look under way uses it.
	flushedDead uint64
	// flushedLater is the same for flushLaterDeletions.
	flushedLater int64

	// deadShare is the share of dead bytes that blob files may have while the disk is short of space; nil: the usual one.
	deadShare atomic.Pointer[float64]
}

// rangeDeleted notes a committed deletion. It keeps the keys.
func (s *pebbleStore) rangeDeleted(d keyRange) {
	r := &s.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deleted = slices.DeleteFunc(r.deleted, func(old keyRange) bool {
		touches := bytes.Compare(old.lo, d.hi) <= 0 && bytes.Compare(d.lo, old.hi) <= 0
		if touches {
			d = d.with(old)
		}
		return touches
	})
	r.deleted = append(r.deleted[max(0, len(r.deleted)+1-maxDeleted):], d)
	s.lookSoon()
}

// lookSoon needs the reclaimer's lock.
func (s *pebbleStore) lookSoon() {
	r, delay := &s.reclaimer, reclaimDelay
	if r.short {
		delay = shortDelay
	}
	if r.timer == nil && r.ctx.Err() == nil {
		r.timer = time.AfterFunc(delay, s.look)
	}
}

// look reclaims, after the last look has ended.
func (s *pebbleStore) look() {
	r := &s.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.busy && r.short { // the timer stays set meanwhile, so this runs alone
		r.mu.Unlock()
		s.flushLaterDeletions()
		r.mu.Lock()
	} else {
		r.flushedLater = 0
	}
	if r.timer = nil; r.busy {
		s.lookSoon()
		return
	}
	r.busy = true
	r.mu.Unlock()
	s.reclaim()
	r.mu.Lock()
	r.busy = false
}

// flushLaterDeletions helps a look that waits for a compaction which keeps finding the disk full. That compaction gets
// smaller only by the deletions that are in files. Each flush deepens level 0, so they must be worth it.
func (s *pebbleStore) flushLaterDeletions() {
	if s.enter() != nil {
		return
	}
	defer s.leave()
	_ = s.await(func() error {
		r := &s.reclaimer
		_, size := s.deadRanges()
		step := max(int64(s.diskUsage()/16), minReclaim)
		r.mu.Lock()
		dead := int64(size) + r.churn.deleted
		due := dead >= r.flushedLater+step
		if due {
			r.flushedLater = dead
		}
		r.mu.Unlock()
		if !due {
			return nil
		}
		return s.db.Flush()
	})
}

// reclaim sweeps, or compacts the deleted ranges, if that is worth it. A failure has reached the store by other ways.
func (s *pebbleStore) reclaim() {
	if s.enter() != nil {
		return
	}
	defer s.leave()
	_ = s.await(func() error {
		dead, size := s.deadRanges()
		held := s.hasSnapshots() // then the compaction may have to keep what was deleted
		if keys, due := s.dueSweep(dead, int64(size)); due {
			if err := s.sweep(keys); err != nil {
				s.churned(churn{all: maxSweep}) // the disk may have had no room, so it stays due
				return err
			}
			dead, size = s.deadRanges()
		}
		if size < min(max(s.diskUsage()/4, minReclaim), maxReclaim) {
			s.reclaimer.flushedDead = 0
			return nil
		}
		if s.lacksRoom(int64(size)) {
			return s.dropWholeTables(size)
		}
		for _, d := range dead {
			if !held {
				s.reclaimer.forget(d)
			}
			if err := s.db.Compact(s.reclaimer.ctx, d.lo, d.hi, false); err != nil {
				return err
			}
		}
		return nil
	})
}

// lacksRoom tells whether a compaction may not fit, with so many bytes in dead ranges. It would then wait for space,
// and hold up the compactions that later deletions make possible.
func (s *pebbleStore) lacksRoom(deleted int64) bool {
	m, r := s.db.Metrics(), &s.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.short && !s.fits(m, deleted)
}

// fits needs the reclaimer's lock.
func (s *pebbleStore) fits(m *pebble.Metrics, deleted int64) bool {
	return min(s.largestCompaction(m), m.Total().TablesSize-deleted) <= s.reclaimer.room
}

// dropWholeTables flushes if the dead ranges have grown to some size. Pebble then removes the tables within them,
// which takes no room.
func (s *pebbleStore) dropWholeTables(dead uint64) error {
	r := &s.reclaimer
	if r.flushedDead = min(r.flushedDead, dead); dead < r.flushedDead+minReclaim {
		return nil
	}
	r.flushedDead = dead
	return s.db.Flush()
}

// deadRanges returns the deleted ranges that are still on disk, and their size there. It forgets those that have keys
// again.
func (s *pebbleStore) deadRanges() (dead []keyRange, size uint64) {
	r := &s.reclaimer
	r.mu.Lock()
	all := slices.Clone(r.deleted)
	r.mu.Unlock()
	for _, d := range all {
		if _, _, used, err := s.Last(d.lo, d.hi); err != nil || used {
			r.forget(d)
			s.churned(churn{all: maxSweep}) // nobody knows how much of it is dead
		} else if n, _ := s.db.EstimateDiskUsage(d.lo, d.hi); n > 0 {
			dead, size = append(dead, d), size+max(n, s.blobBytesNear(d))
		}
	}
	return dead, size
}

func (r *reclaimer) forget(d keyRange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deleted = slices.DeleteFunc(r.deleted, d.equals)
}

// close ends the wait for a compaction, and for the next look.
func (r *reclaimer) close() {
	r.stop()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil {
		r.timer.Stop()
	}
}
