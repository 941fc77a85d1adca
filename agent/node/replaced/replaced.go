// Package replaced keeps a server's copies of the states that restores have replaced. agent/node/archive/DESIGN.md
// explains how they undo a restore.
package replaced

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/store"
)

// ErrNoCopy says that a server has no copy with an index.
var ErrNoCopy = errors.New("it has no such copy")

// Copies are those of one server. Any goroutine may use them.
type Copies struct {
	// OnKept hears of each copy that a restore needs, and of its failure. Set it before entries are applied.
	OnKept func(index uint64, err error)

	medium medium
	mu     sync.Mutex
	all    map[uint64]wire.StateCopy
	// reading is the copy that was read last. It stays open for the next page.
	reading struct {
		index uint64
		store.Snapshot
	}
}

// medium holds the copies.
type medium interface {
	// write makes a copy, and returns its size. Without an index it leaves nothing behind.
	write(c wire.StateCopy, st store.Store, spans []catalog.RowRange) (bytes uint64, err error)
	open(c wire.StateCopy) (store.Snapshot, error)
	remove(c wire.StateCopy) error
}

func newCopies(m medium, found []wire.StateCopy) *Copies {
	c := &Copies{medium: m, all: map[uint64]wire.StateCopy{}, OnKept: func(uint64, error) {}}
	for _, kept := range found {
		c.all[kept.Index] = kept
	}
	return c
}

func madeAt(index uint64, made time.Time) wire.StateCopy {
	return wire.StateCopy{Index: index, Made: made.Unix(), Expires: made.Add(wire.CopyRetention).Unix()}
}

// Keep implements machine.Keeper. A server that applies the restore again after a crash keeps its first copy.
func (c *Copies) Keep(st store.Store, index uint64, spans []catalog.RowRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, has := c.all[index]; has {
		return
	}
	kept := madeAt(index, time.Now())
	var err error
	if kept.Bytes, err = c.medium.write(kept, st, spans); err == nil {
		c.all[index] = kept
	}
	c.OnKept(index, err)
}

// Try does all that Keep does, but keeps nothing.
func (c *Copies) Try(st store.Store, spans []catalog.RowRange) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.medium.write(wire.StateCopy{}, st, spans)
	return err
}

// List returns the copies, the oldest first.
func (c *Copies) List() []wire.StateCopy {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Values(c.all), func(a, b wire.StateCopy) int { return cmp.Compare(a.Index, b.Index) })
}

// Page reads a page of a copy.
func (c *Copies) Page(index uint64, cursor []byte) (*catalog.SnapshotPage, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept, has := c.all[index]
	if !has {
		return nil, ErrNoCopy
	}
	if c.reading.index != index {
		c.endReading()
		snap, err := c.medium.open(kept)
		if err != nil {
			return nil, fmt.Errorf("open the copy: %w", err)
		}
		c.reading.index, c.reading.Snapshot = index, snap
	}
	return machine.PageOfCopy(c.reading, cursor)
}

func (c *Copies) endReading() {
	if c.reading.Snapshot != nil {
		_ = c.reading.Close() // nothing was written
	}
	c.reading.index, c.reading.Snapshot = 0, nil
}

// Delete removes a copy, if it is there.
func (c *Copies) Delete(index uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept, has := c.all[index]
	if !has {
		return nil
	}
	c.endReading()
	if err := c.medium.remove(kept); err != nil {
		return err
	}
	delete(c.all, index)
	return nil
}

// Expire deletes the copies whose time is over, and returns their indexes. It also frees the memory of the last reading.
func (c *Copies) Expire(now time.Time) (deleted []uint64, errs error) {
	c.Close()
	for _, kept := range c.List() {
		if now.Unix() < kept.Expires {
			continue
		}
		err := c.Delete(kept.Index)
		if errs = errors.Join(errs, err); err == nil {
			deleted = append(deleted, kept.Index)
		}
	}
	return deleted, errs
}

// Close closes the open files. The copies stay usable.
func (c *Copies) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endReading()
}
