// Package receipts remembers the IDs and results of recent writes, so that a retry is not applied again. Packages
// replica and node share it, and each has its own encoding of a receipt.
//
// Receipts expire by a replicated clock: the sum of the ticks that leaders put into the log. It never runs faster than
// real time, whatever happens to wall clocks.
package receipts

import (
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"time"
)

// These decide which entries of its earlier releases package replica skips. So they are part of its format.
const (
	// Retention is how long a receipt is kept at least, unless a generation is full.
	Retention = time.Minute
	// MinRetention applies then. It is longer than an attempt may be on its way.
	MinRetention = 2 * time.Second
	// GenerationBytes is the size of a full generation.
	GenerationBytes = 4 << 20
)

// HeadBytes is what a generation needs for each receipt, beside the receipt itself.
const HeadBytes = 4

const usualReceipt = 512 // most are smaller

// ErrCorrupt says that stored receipts cannot be read.
var ErrCorrupt = errors.New("the receipts of writes are unreadable: the state is corrupt")

// ID names a write in all its attempts.
type ID = [16]byte

// Window has receipts in two generations, so that the older ones expire at once.
type Window struct {
	Old, Young Generation
	// Sealed is how much of Young.Data Seal has returned.
	Sealed int
}

// Generation indexes its receipts only when somebody looks for one.
type Generation struct {
	// Data has each receipt behind its length. It only grows.
	Data []byte
	// Index and Time are those of its last Seal.
	Index uint64
	Time  time.Duration

	at      map[ID]int  // where the receipts are in Data
	indexed int         // how much of Data that covers
	retried map[ID]bool // writes whose first attempt may still come
}

// Add keeps the receipt that encode appends. retry tells that an earlier attempt of the write may still come.
func (w *Window) Add(id ID, retry bool, encode func([]byte) []byte) {
	g := &w.Young
	at := len(g.Data)
	if cap(g.Data)-at < usualReceipt { // append alone grows by a quarter, and so copies each receipt four times
		g.Data = slices.Grow(g.Data, max(usualReceipt, min(at, GenerationBytes)))
	}
	g.Data = encode(append(g.Data, 0, 0, 0, 0))
	binary.BigEndian.PutUint32(g.Data[at:], uint32(len(g.Data)-at-HeadBytes))
	g.note(id, retry)
}

func (g *Generation) note(id ID, retry bool) {
	if !retry {
		return
	}
	if g.retried == nil {
		g.retried = map[ID]bool{}
	}
	g.retried[id] = true
}

// Find returns the receipt of a write, or nil. idOf reads the ID in a receipt. A first attempt that comes only once
// needs no index, unless a retry has overtaken it.
func (w *Window) Find(id ID, first bool, idOf func(receipt []byte) ID) []byte {
	for _, g := range [...]*Generation{&w.Young, &w.Old} {
		if len(g.Data) == 0 || first && !g.retried[id] {
			continue
		}
		if g.at == nil {
			g.at = map[ID]int{}
		}
		for g.indexed < len(g.Data) {
			receipt := g.receiptAt(g.indexed)
			g.at[idOf(receipt)] = g.indexed
			g.indexed += HeadBytes + len(receipt)
		}
		if at, ok := g.at[id]; ok {
			return g.receiptAt(at)
		}
	}
	return nil
}

// All returns the receipts, the oldest first.
func (g *Generation) All() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for at := 0; at < len(g.Data) && yield(g.receiptAt(at)); {
			at += HeadBytes + len(g.receiptAt(at))
		}
	}
}

func (g *Generation) receiptAt(at int) []byte {
	return g.Data[at+HeadBytes:][:binary.BigEndian.Uint32(g.Data[at:])]
}

// Seal dates the receipts that were added since the last call, and returns them.
func (w *Window) Seal(index uint64, now time.Duration) []byte {
	added := w.Young.Data[w.Sealed:]
	if len(added) > 0 {
		w.Sealed, w.Young.Index, w.Young.Time = len(w.Young.Data), index, now
	}
	return added
}

// Expired tells whether the old generation has been kept long enough.
func (w *Window) Expired(now time.Duration) bool {
	age := now - w.Old.Time
	return age >= Retention || age >= MinRetention && w.Sealed >= GenerationBytes
}

// Rotate drops the old generation, returns it, and begins a new one.
func (w *Window) Rotate(now time.Duration) Generation {
	gone := w.Old
	*w = Window{Old: w.Young}
	w.Young = Generation{Time: now, Data: make([]byte, 0, len(w.Old.Data))} // it will probably be as large
	if len(w.Old.Data) == 0 {
		w.Old.Time = now
	}
	return gone
}

// Verify checks Data that was read from a disk. decode returns what Add was given for a receipt.
func (g *Generation) Verify(decode func(receipt []byte) (id ID, retry bool, err error)) error {
	for at := 0; at < len(g.Data); {
		rest := g.Data[at:]
		if len(rest) < HeadBytes || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-HeadBytes) {
			return ErrCorrupt
		}
		receipt := g.receiptAt(at)
		id, retry, err := decode(receipt)
		if err != nil {
			return err
		}
		g.note(id, retry)
		at += HeadBytes + len(receipt)
	}
	return nil
}
