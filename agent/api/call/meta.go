package call

import (
	"time"

	"concord/agent/wire"
)

// Meta describes the response of a call. Over HTTP it becomes headers. A zero field is not reported.
type Meta struct {
	// Index is what the next blocking query passes, if HasIndex is set. A result without an index may have a Hash.
	Index uint64
	Hash  string
	// Applied is the Raft index up to which the result has all changes.
	Applied uint64
	// LastContact is the age of the oldest part of the result. It and Consistency are valid if HasFreshness is set.
	LastContact time.Duration
	CacheAge    time.Duration // of a CacheHit
	Consistency wire.Consistency

	HasIndex, HasFreshness bool
	Filtered               bool // ACLs hide a part of the result
	More                   bool // the next page of a log is ready
	Leader                 Leader
	Backend                Backend
	Cache                  CacheStatus
	Key                    KeyStatus
}

// Leader tells whether the server that was read knows a leader.
type Leader uint8

// The values of Meta.Leader.
const (
	KnownLeader Leader = iota + 1
	NoLeader
)

// Backend is the mechanism by which Consul would have served a read.
type Backend uint8

// The values of Meta.Backend.
const (
	BlockingQuery Backend = iota + 1
	Streaming
)

// CacheStatus tells whether one of the agent's caches had the result.
type CacheStatus uint8

// The values of Meta.Cache.
const (
	CacheHit CacheStatus = iota + 1
	CacheMiss
)

// KeyStatus tells what came of an idempotency key. It is zero after a write that has failed.
type KeyStatus uint8

// The values of Meta.Key.
const (
	KeyIgnored KeyStatus = iota + 1
	KeyApplied
	KeyReplayed
)

// SetIndex reports an index.
func (m *Meta) SetIndex(index uint64) { m.Index, m.HasIndex = index, true }

// NoteFiltered notes whether ACLs hide something of one part of the result.
func (m *Meta) NoteFiltered(filtered bool) { m.Filtered = m.Filtered || filtered }

// NoteFailedRead reports what Consul does for a read that has failed.
func (m *Meta) NoteFailedRead() {
	m.SetIndex(1)
	m.Leader, m.Backend = NoLeader, BlockingQuery
}

// NoteCache reports a lookup in a cache.
func (m *Meta) NoteCache(hit bool, age time.Duration) {
	if m.Cache, m.CacheAge = CacheMiss, 0; hit {
		m.Cache, m.CacheAge = CacheHit, age
	}
}
