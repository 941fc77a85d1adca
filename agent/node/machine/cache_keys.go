package machine

import (
	"strings"

	"concord/catalog"
)

// cachedKeys are the KV entries that were read lately. Unlike other answers they stay readable while entries are
// applied, because those that change are dropped before the store has the change. cache.mu guards them.
type cachedKeys struct{ boundedMap[*cachedKey] }

type cachedKey struct {
	catalog.DirEntry
	index uint64 // of the answer
}

func (k *cachedKey) size() int { return entryBytes(&k.DirEntry) }

// entryBytes is about how much memory a cached entry takes.
func entryBytes(e *catalog.DirEntry) int { return 192 + len(e.Key) + 2*len(e.Session) + len(e.Value) }

func (k *cachedKeys) add(e *catalog.DirEntry, index uint64) {
	if k.entries[e.Key] != nil || !k.admits(entryBytes(e)) {
		return
	}
	own := &cachedKey{*e, index}
	own.Key = strings.Clone(e.Key) // the query's may be part of a long request
	k.put(own.Key, own)
}

// forget drops the entries that are about to change. A deleted tree drops all, because finding its keys would make
// that write wait for a search of the whole cache.
func (k *cachedKeys) forget(topics []catalog.Topic) {
	for _, t := range topics {
		switch t.Kind {
		case catalog.TopicKV:
			k.remove(t.Name)
		case catalog.TopicKVTree:
			*k = cachedKeys{}
		}
	}
}

// key returns the cached entry of a key, or nil. The state is at least as new as the index. The version is for keepKey.
func (c *cache) key(name string) (e *cachedKey, applied, version uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.keys.entries[name], c.applied, c.version
}

// keepKey tells whether the state has stayed the same since a version. If so, it keeps the entry, which may be nil.
func (c *cache) keepKey(version uint64, e *catalog.DirEntry, index uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	same := c.version == version && !c.applying
	if same && e != nil {
		c.keys.add(e, index)
	}
	return same
}

// forgetKeys drops all entries.
func (c *cache) forgetKeys() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keys = cachedKeys{}
}

// readKey answers the most frequent query, mostly without a snapshot of the store. An existing key is one record, which
// is at least as new as the returned index. Its TTL is read before it, and so fits unless the key is newer than that
// index. The index of a missing key comes from several records, which must be of one state.
func (m *Machine) readKey(q *catalog.KVGetQuery) (catalog.Answer, uint64, error) {
	kept, applied, version := m.cache.key(q.Key)
	if kept != nil {
		return catalog.Answer{Value: &kept.DirEntry, Index: kept.index}, applied, nil
	}
	m.mu.RLock()
	line := m.readers.Load()
	answer, err := catalog.Run(line.view(m.st), q)
	m.mu.RUnlock()
	answer.Index = max(answer.Index, line.least)
	e, _ := answer.Value.(*catalog.DirEntry)
	if err != nil || !m.cache.keepKey(version, e, answer.Index) && (e == nil || e.ModifyIndex > applied) {
		return m.Evaluate(q)
	}
	return answer, applied, nil
}
