package lists

import (
	"bytes"
	"time"

	"concord/catalog"
	"concord/internal/field"
)

// keep makes a content the latest of a reader's copy, if there is room. It may be older than the one before, which
// suits an agent whose server is behind.
func (c *Copies) keep(now time.Duration, key readerKey, next *content) {
	of := copyKey{key.datacenter, key.query, next.version.Rights}
	for c.used+c.growth(key, of, next) > c.limit {
		// A list for which a read waits keeps its room. Otherwise too many watchers would take it from each other in turn.
		if c.idle.Len() == 0 || next.size > c.limit {
			if outgrown := c.readers[key]; outgrown != nil && outgrown.reads == 0 {
				c.evict(outgrown)
			}
			return
		}
		c.evict(c.idle.Front().Value.(*reader))
	}
	shared := c.shared[of]
	if c.hold(next); shared == nil {
		shared = &sharedCopy{key: of}
		c.shared[of] = shared
	} else {
		c.release(shared.latest)
	}
	shared.latest = next
	shared.readers++
	r := c.readers[key]
	if r == nil {
		r = &reader{key: key, used: now}
		c.readers[key], r.idle = r, c.idle.PushBack(r)
		c.used += key.size()
	} else {
		c.leave(r.copy)
	}
	r.copy = shared
}

// growth is by how much keep would raise the memory at most.
func (c *Copies) growth(key readerKey, of copyKey, next *content) (more int) {
	if c.readers[key] == nil {
		more += key.size()
	}
	if next.holders == 0 {
		more += next.size
	}
	if shared := c.shared[of]; shared != nil && shared.latest != next && shared.latest.holders == 1 {
		more -= shared.latest.size
	}
	return more
}

// evict takes an idle reader.
func (c *Copies) evict(r *reader) {
	c.idle.Remove(r.idle)
	delete(c.readers, r.key)
	c.used -= r.key.size()
	c.leave(r.copy)
}

func (c *Copies) leave(shared *sharedCopy) {
	if shared.readers--; shared.readers == 0 {
		delete(c.shared, shared.key)
		c.release(shared.latest)
	}
}

// hold charges each version in full, although most of its elements may be those of another.
func (c *Copies) hold(v *content) {
	if v.holders++; v.holders == 1 {
		c.used += v.size
	}
}

func (c *Copies) release(v *content) {
	if v.holders--; v.holders == 0 {
		c.used -= v.size
	}
}

func (c *Copies) beginRead(r *reader) {
	if r.reads++; r.reads == 1 {
		c.idle.Remove(r.idle)
		r.idle = nil
	}
}

func (c *Copies) endRead(now time.Duration, r *reader) {
	if r.reads--; r.reads == 0 {
		r.idle, r.used = c.idle.PushBack(r), now
	}
}

// These are about the bytes of each thing in memory, besides its texts.
const (
	readerSize   = 768
	instanceSize = 416
	checkSize    = 448
	entrySize    = 144
	textSize     = 24
	mapSize      = 320
)

func (k *readerKey) size() int {
	return readerSize + len(k.datacenter) + len(k.query) + len(k.prepared) + len(k.failoverFrom)
}

// sizeOf is about the memory of a list.
func sizeOf(list any) (size int) {
	switch list := list.(type) {
	case []string:
		for _, name := range list {
			size += textSize + len(name)
		}
	case []*catalog.DirEntry:
		for _, e := range list {
			size += entrySize + len(e.Key) + len(e.Value) + len(e.Session)
		}
	case []*catalog.CheckServiceNode:
		texts := field.Writer(field.Wire, nil)
		for _, i := range list {
			texts.Write(field.Wire, texts.Written()[:0])
			texts.Record(i)
			size += len(texts.Written()) + overheadOf(i)
		}
	}
	return size
}

// overheadOf counts the tags for each check too, because a check repeats those of its service.
func overheadOf(i *catalog.CheckServiceNode) int {
	size := instanceSize + len(i.Checks)*checkSize + (1+len(i.Checks))*len(i.Service.Tags)*textSize
	for _, pairs := range []int{len(i.Node.Meta), len(i.Node.TaggedAddresses), len(i.Service.Meta),
		len(i.Service.TaggedAddresses)} {
		if pairs > 0 {
			size += max(mapSize, pairs*3*textSize)
		}
	}
	return size
}

// detach gives each value of a new list its own memory. A decoded value is a part of its message, so one key that
// never changes would keep all others of that message alive.
func detach(list any) {
	entries, _ := list.([]*catalog.DirEntry)
	for _, e := range entries {
		e.Value = bytes.Clone(e.Value)
	}
}
