package archive

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// Preview is what a restore would do.
type Preview struct {
	Snapshot Source // Where the snapshot comes from.
	Cluster  string // The ID of the cluster that would be replaced.
	Own      bool   // The snapshot counts as that cluster's own.
	// Why the restore would be refused.
	Refusal string    `json:",omitempty"`
	Changes []Changes // The kinds of records that would change.
}

// Source says who saved a snapshot.
type Source struct {
	Cluster    string    `json:",omitempty"` // The ID of the cluster. Consul's snapshots have none.
	Datacenter string    `json:",omitempty"` // The datacenter of its servers.
	Servers    []string  // The names of its servers.
	Index      uint64    // The index of the snapshot.
	Saved      time.Time `json:",omitzero"` // When it was saved.
}

// Changes are those to the records of one kind.
type Changes struct {
	Kind    string // Such as `key`, `policy` or `intention`.
	Added   Names  // The records that only the snapshot has.
	Changed Names  // The records that differ.
	Deleted Names  // The records that only the cluster has.
}

// Names counts records.
type Names struct {
	Count int      // The number of all records.
	First []string `json:",omitempty"` // The names of the first 100.
}

func (n *Names) add(name string) {
	if n.Count++; len(n.First) < maxNamed {
		n.First = append(n.First, name)
	}
}

// Preview compares the cluster's state with the state that Restore would give it, and changes nothing there. The state
// cannot be restored afterwards.
func (s *State) Preview(ctx context.Context, c Cluster) (*Preview, error) {
	if err := s.askStanding(ctx, c); err != nil {
		return nil, err
	}
	p := &Preview{Cluster: s.standing.Cluster, Own: s.own(), Changes: []Changes{},
		Snapshot: Source{Cluster: s.Cluster, Datacenter: s.l.agents.datacenter, Index: s.Index, Saved: s.SavedAt(),
			Servers: append([]string{}, slices.Sorted(maps.Keys(s.l.agents.servers))...)}}
	if refusal := s.admit(ctx, c); refusal != nil {
		p.Refusal = refusal.Error()
	}
	if err := s.takeOver(ctx, c); err != nil {
		return nil, err
	}
	changes, err := s.compare(ctx, c)
	for _, kind := range slices.Sorted(maps.Keys(changes)) {
		p.Changes = append(p.Changes, *changes[kind])
	}
	return p, err
}

// compare merges sorted rows, so its memory does not grow with the states.
func (s *State) compare(ctx context.Context, c Cluster) (changeList, error) {
	pages := newPages(c, wire.Default)
	pages.forRestore = true
	defer pages.release(ctx)
	if err := pages.open(ctx); err != nil {
		return nil, err
	}
	first, last := []byte{catalog.FirstKey}, []byte{catalog.LastKey}
	present := newCursor(func(fn func([]byte) error) error { return pages.each(ctx, first, last, fn) })
	stored := newCursor(func(fn func([]byte) error) error { return s.l.scan(nil, first, last, fn) })
	keys := newCursor(func(fn func([]byte) error) error {
		if err := s.l.keys.blocks(fn); err != nil {
			return err
		}
		return fn(s.l.keys.block)
	})
	cursors := []*cursor{present, keys, stored} // of two equal keys in the archive, that in the store counts
	changes := changeList{}
	var err error
	for k := leastKey(cursors); k != nil && err == nil; k = leastKey(cursors) {
		var saved []byte
		for _, c := range cursors[1:] {
			if value := c.valueOf(k); value != nil {
				saved = value
			}
		}
		err = changes.add(k, present.valueOf(k), saved)
		k = bytes.Clone(k)
		for _, c := range cursors {
			if bytes.Equal(c.key, k) {
				c.advance()
			}
			err = errors.Join(err, c.err)
		}
	}
	for _, c := range cursors {
		c.stop()
		if err == nil {
			err = c.err
		}
	}
	return changes, err
}

// changeList has the changes by their kinds.
type changeList map[string]*Changes

func (all changeList) of(item catalog.Item) *Changes {
	if all[item.Kind] == nil {
		all[item.Kind] = &Changes{Kind: item.Kind}
	}
	return all[item.Kind]
}

// add compares two values of a row. nil stands for a missing row.
func (all changeList) add(k, present, saved []byte) error {
	if bytes.Equal(present, saved) {
		return nil
	}
	var items [2][]catalog.Item
	for i, value := range [2][]byte{present, saved} {
		if value == nil {
			continue
		}
		var err error
		if items[i], err = catalog.ItemsOf(k, value); err != nil {
			return err
		}
	}
	if len(items[0]) == 1 && len(items[1]) == 1 && items[0][0].Kind != "intention" { // it may have been renamed
		items[0][0].Name = items[1][0].Name
	}
	left := map[string]string{}
	for _, item := range items[0] {
		left[item.Name] = item.Content
	}
	for _, item := range items[1] {
		if content, had := left[item.Name]; !had {
			all.of(item).Added.add(item.Name)
		} else if content != item.Content {
			all.of(item).Changed.add(item.Name)
		}
		delete(left, item.Name)
	}
	for _, item := range items[0] {
		if _, deleted := left[item.Name]; deleted {
			all.of(item).Deleted.add(item.Name)
		}
	}
	return nil
}

// cursor goes through blocks of sorted rows.
type cursor struct {
	key, value, rest []byte // no key: the rows have ended
	next             func() ([]byte, bool)
	stop             func()
	err              error
}

func newCursor(blocks func(fn func(rows []byte) error) error) *cursor {
	c := &cursor{}
	c.next, c.stop = iter.Pull(func(yield func([]byte) bool) {
		err := blocks(func(rows []byte) error {
			if !yield(rows) {
				return errUnwanted
			}
			return nil
		})
		if !errors.Is(err, errUnwanted) {
			c.err = err
		}
	})
	c.advance()
	return c
}

func (c *cursor) advance() {
	for more := true; len(c.rest) == 0; {
		if c.rest, more = c.next(); !more {
			c.key = nil
			return
		}
	}
	var ok bool
	if c.key, c.value, c.rest, ok = catalog.CutRecord(c.rest); !ok {
		c.err = catalog.ErrCorrupt
	}
}

func (c *cursor) valueOf(k []byte) []byte {
	if !bytes.Equal(c.key, k) {
		return nil
	}
	return c.value
}

func leastKey(cursors []*cursor) (least []byte) {
	for _, c := range cursors {
		if c.key != nil && (least == nil || bytes.Compare(c.key, least) < 0) {
			least = c.key
		}
	}
	return least
}
