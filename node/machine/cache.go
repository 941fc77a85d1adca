package machine

import (
	"sync"

	"concord/catalog"
	"concord/wire"
)

// cache keeps the answers of queries until their data changes, so that a frequent lookup is evaluated once. It is for
// queries whose effort is catalog.Kept.
//
// A cached answer is always that of the present state. While entries are applied, the cache is closed in both
// directions. Otherwise one reader could see a change, and a later one not.
type cache struct {
	mu       sync.RWMutex
	applying bool
	applied  uint64 // index of the state
	version  uint64 // changes whenever an evaluation under way may have seen an old state
	entries  map[string]*cached
	byID     map[uint64]string
	watches  catalog.Watches
	last     uint64
	weight   int
	keys     cachedKeys
}

type cached struct {
	id     uint64
	answer catalog.Answer
	weight int
}

// maxWeight bounds the answers with their copies, in kilobytes. A record has about one.
const maxWeight = 65536

// keyRoom is enough for most queries.
const keyRoom = 64

// cacheKey names a query.
func cacheKey(q catalog.Query) []byte { return wire.AppendQuery(make([]byte, 0, keyRoom), q) }

// get returns a kept answer with the index of the state. If there is none, it returns the version for a later put.
func (c *cache) get(key []byte) (a catalog.Answer, applied, version uint64, ok bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if e := c.entries[string(key)]; e != nil && !c.applying {
		return e.answer, c.applied, 0, true
	}
	return a, 0, c.version, false
}

// put keeps an answer, unless the state has changed since its evaluation began. It returns the answer as it is kept.
func (c *cache) put(key string, version uint64, q catalog.Query, a catalog.Answer) catalog.Answer {
	w := a.Weight()
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil && !c.applying && c.version == version {
		return e.answer // another reader was faster
	}
	if c.applying || c.version != version || w > maxWeight {
		return a
	}
	if c.entries == nil || c.weight+w > maxWeight {
		c.entries, c.byID, c.watches, c.weight = map[string]*cached{}, map[uint64]string{}, catalog.Watches{}, 0
	}
	c.last++
	a.Copies = &copies{cache: c, key: key, id: c.last, value: a.Value}
	c.entries[key], c.byID[c.last] = &cached{c.last, a, w}, key
	c.weight += w
	c.watches.Add(c.last, catalog.Topics(q))
	return a
}

// grow tells whether there is room for a copy of an answer. One that is not kept any more has room, because its copies
// are forgotten with its last reader.
func (c *cache) grow(key string, id uint64, kilobytes int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil || e.id != id {
		return true
	}
	if c.weight+kilobytes > maxWeight {
		return false
	}
	e.weight += kilobytes
	c.weight += kilobytes
	return true
}

// begin closes the cache before the topics are touched, or before the whole state is replaced.
func (c *cache) begin(topics []catalog.Topic, replaced bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applying = true
	c.version++
	if c.keys.forget(topics); replaced {
		c.keys = cachedKeys{}
	}
}

// end opens it again after the topics were touched.
func (c *cache) end(applied uint64, topics []catalog.Topic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applying, c.applied = false, applied
	c.version++ // an evaluation that began meanwhile may have seen the state before
	if len(c.entries) == 0 {
		return
	}
	for _, id := range c.watches.Touched(topics) {
		key := c.byID[id]
		c.weight -= c.entries[key].weight
		c.watches.Remove(id)
		delete(c.entries, key)
		delete(c.byID, id)
	}
}

// clear removes everything, because the state was replaced.
func (c *cache) clear(applied uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version++
	c.applying, c.applied, c.entries, c.weight = false, applied, nil, 0
}
