// Package store is the storage that nodes are built on. It has ordered keys, atomic batches and consistent snapshots. A
// caller always asks for durability by name.
//
// Two engines implement it. memstore is in memory, and can crash at will. Tests, the simulator and agents started with
// -dev use it. pebblestore is for disks. Both pass store/storetest.
//
// Keys and values given to a store belong to the caller again once the call returns. Those that a store hands out
// belong to the caller, except inside the callback of Scan.
package store

import "errors"

// ErrClosed is returned by every call on a closed store.
var ErrClosed = errors.New("store: closed")

// ErrEnded is returned by every call on a batch that was committed or closed, except Close.
var ErrEnded = errors.New("store: the batch has ended")

// ErrWriteOnly is returned by reads from a batch of NewWriteBatch.
var ErrWriteOnly = errors.New("store: the batch is for writing only")

// ErrUnbounded is returned by DeleteRange without an upper bound.
var ErrUnbounded = errors.New("store: DeleteRange needs an upper bound")

// Reader reads ordered keys.
type Reader interface {
	// Get returns the value of key, and whether there is one.
	Get(key []byte) (value []byte, ok bool, err error)
	// Scan calls fn for each key in [lo, hi) in ascending order until fn returns false. A nil
	// hi means: to the end. Key and value are only valid during the call. fn must not write
	// to the store.
	Scan(lo, hi []byte, fn func(key, value []byte) bool) error
	// Last returns the greatest key in [lo, hi) with its value, and whether there is one.
	Last(lo, hi []byte) (key, value []byte, ok bool, err error)
}

// KeyScanner is a Reader that keeps some values apart from their keys, so that keys alone cost less to read.
type KeyScanner interface {
	// ScanKeys is Scan without the values. It does not notice the damage of a value that is stored apart.
	ScanKeys(lo, hi []byte, fn func(key []byte) bool) error
}

// Snapshot is the store as it was at one moment, whatever is written later. It is safe for
// concurrent use.
type Snapshot interface {
	Reader
	Close() error
}

// Batch collects writes that become visible at once. After a crash all of them are there, or none. Reading from a batch
// sees its own writes over the store's. One goroutine uses it at a time.
type Batch interface {
	Reader
	Set(key, value []byte) error
	Delete(key []byte) error
	// DeleteRange deletes all keys in [lo, hi). hi must not be nil: an engine for disks has no key that is greater than
	// all others.
	DeleteRange(lo, hi []byte) error
	// Len is the approximate number of bytes of its writes.
	Len() int
	// Commit makes the batch visible and ends it. With Sync it returns once the batch,
	// and all earlier ones, are durable. After an error the batch has ended, too, and may
	// or may not be found after a crash.
	Commit(d Durability) error
	// Close ends a batch that was not committed; after Commit it does nothing.
	Close() error
}

// BufferGetter is a Batch that can read a value without allocating memory for it.
type BufferGetter interface {
	// GetInto is Get, but may overwrite the buffer and return a part of it.
	GetInto(buffer, key []byte) (value []byte, ok bool, err error)
}

// Durability says whether a committed batch survives a crash.
type Durability uint8

const (
	// NoSync: a crash may lose the batch, and then also all later ones.
	NoSync Durability = iota
	// Sync: nothing is lost once Commit returned.
	Sync
)

// Store is an ordered key-value store. It is safe for concurrent use.
type Store interface {
	Reader
	// NewSnapshot returns the store as it is now. Close it before the store.
	NewSnapshot() (Snapshot, error)
	// NewBatch returns an empty batch. Only one batch that is read from should be open at a time.
	NewBatch() Batch
	// NewWriteBatch returns an empty batch that is never read from, which may cost less.
	NewWriteBatch() Batch
	// Flush returns once everything committed before the call is durable.
	Flush() error
	// Size is the approximate number of bytes on disk, or in memory.
	Size() uint64
	// Close waits for the calls in progress. It does not flush, so unflushed data may be lost, as in a crash.
	Close() error
}
