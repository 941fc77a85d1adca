package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/replica/receipts"
	"concord/store"
)

// Receipts are the IDs and results of recent writes. The leader looks here before it proposes a write. One goroutine
// applies, and any may look.
//
// The store has them beside the catalog, in one record for each applied batch. So they are in snapshots for followers,
// but not in archives.
type Receipts struct {
	mu     sync.Mutex
	time   time.Duration
	floor  time.Duration // every write that was stamped later has its receipt
	used   bool          // there ever was a stamp
	recent receipts.Window
	keyed  receipts.Window // of writes with an idempotency key
	// old and young belong to the generations of keyed.
	old, young bytesByOwner
	stale      uint64 // the store has expired receipts of keys up to this index
	// Every write behind these indexes has its receipt.
	recentGone, keyedGone uint64
}

// Coverage says how far the receipts reach back. A write without a receipt was not applied within that part of the log.
type Coverage struct {
	// After is the index behind which that part begins.
	After uint64
	// Time is its length, up to the last stamp.
	Time time.Duration
}

const (
	// KeyRetention is how long the receipt of an idempotency key is kept at least.
	KeyRetention = 10 * time.Minute
	// always is the floor of a state that has all receipts.
	always = -24 * time.Hour
	// headBytes is the size of the record keyReceiptsHead.
	headBytes = 40
)

// Keys in the store. Those of receipts end with the index of their batch.
var keyReceiptsHead = []byte{0x08}

const (
	tableRecent = 0x09
	tableKeyed  = 0x0a
)

// Find returns the receipt of a write, or else what the receipts of such writes cover.
func (r *Receipts) Find(w *wire.Write) (found *wire.Receipt, covered Coverage, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, window := range [...]*receipts.Window{&r.keyed, &r.recent} {
		if p := window.Find(w.ID, w.Age == 0 && w.Key == nil, receiptID); p != nil {
			receipt, err := wire.DecodeReceipt(p)
			return &receipt, Coverage{}, err
		}
	}
	if covered = (Coverage{r.recentGone, r.time - r.floor}); w.Key != nil {
		covered.After = r.keyedGone
	}
	return nil, covered, nil
}

// add keeps the result of a stamped command. A result that anybody can cause does not take the room of keys. The leader
// has checked the room, but not for the writes that were in flight. So a large result is not kept beyond it.
func (r *Receipts) add(s *wire.Stamp, result *catalog.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = true
	r.time += min(max(s.Tick, 0), -always)
	if s.Key == nil || result.IsDenial() || result.Powerless {
		addWithin(&r.recent, s, result, maxRecentBytes-len(r.recent.Young.Data))
		return
	}
	r.dropStaleKeys()
	r.young.add(s.Owner, addWithin(&r.keyed, s, result, r.roomOf(s.Owner, 0)))
}

// bytesByOwner are the sizes of the receipts of each token, by wire.Stamp.Owner.
type bytesByOwner map[uint64]int

func (b *bytesByOwner) add(owner uint64, bytes int) {
	if *b == nil {
		*b = bytesByOwner{}
	}
	(*b)[owner] += bytes
}

func receiptID(p []byte) receipts.ID { return wire.ReceiptID(p) }

// save ends a batch: it writes the new receipts, and lets old ones expire. A restored state may have the effects of
// writes that were applied in another cluster.
func (r *Receipts) save(b store.Batch, index uint64, restored bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if restored {
		r.floor = r.time
	}
	if !r.used {
		return nil
	}
	err := errors.Join(r.saveNew(b, &r.recent, tableRecent, index), r.saveNew(b, &r.keyed, tableKeyed, index))
	if w := &r.recent; w.Expired(r.time) {
		if len(w.Old.Data) > 0 {
			r.floor = max(r.floor, w.Old.Time)
		}
		err = errors.Join(err, r.expire(b, w, tableRecent, &r.recentGone))
	}
	if r.stale > 0 {
		err = errors.Join(err, b.DeleteRange(receiptsKey(tableKeyed, 0), receiptsKey(tableKeyed, r.stale+1)))
		r.stale = 0
	}
	if r.time-r.keyed.Old.Time >= KeyRetention {
		err = errors.Join(err, r.expire(b, &r.keyed, tableKeyed, &r.keyedGone))
		r.old, r.young = r.young, nil
	}
	head := make([]byte, 0, headBytes)
	for _, n := range [...]uint64{index, uint64(r.time), uint64(r.floor), r.recentGone, r.keyedGone} {
		head = binary.BigEndian.AppendUint64(head, n)
	}
	return errors.Join(err, b.Set(keyReceiptsHead, head))
}

func receiptsKey(table byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), table), index)
}

func (r *Receipts) saveNew(b store.Batch, w *receipts.Window, table byte, index uint64) error {
	if added := w.Seal(index, r.time); len(added) > 0 {
		return b.Set(receiptsKey(table, index), added)
	}
	return nil
}

func (r *Receipts) expire(b store.Batch, w *receipts.Window, table byte, upTo *uint64) error {
	if gone := w.Rotate(r.time); len(gone.Data) > 0 {
		*upTo = max(*upTo, gone.Index)
		return b.DeleteRange(receiptsKey(table, 0), receiptsKey(table, gone.Index+1))
	}
	return nil
}

// load takes the receipts of a state. If its last entries were applied by a release that keeps none, some are missing.
func (r *Receipts) load(st store.Reader, applied uint64) error {
	head, _, err := st.Get(keyReceiptsHead)
	index, now, floor := uint64(0), time.Duration(0), always
	if len(head) >= 24 {
		index = binary.BigEndian.Uint64(head)
		now, floor = time.Duration(binary.BigEndian.Uint64(head[8:])), time.Duration(binary.BigEndian.Uint64(head[16:]))
	}
	if index != applied {
		floor = now
	}
	recentGone, keyedGone := goneIn(head, applied)
	recent, keyed := receipts.Generation{Time: now}, receipts.Generation{Time: now}
	var owners bytesByOwner
	err = errors.Join(err, loadReceipts(&recent, st, tableRecent, nil), loadReceipts(&keyed, st, tableKeyed, &owners))
	if err != nil {
		return fmt.Errorf("read receipts: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.time, r.floor, r.used = now, floor, len(head) > 0
	r.recent, r.keyed = receipts.Window{Old: recent}, receipts.Window{Old: keyed}
	r.old, r.young, r.recentGone, r.keyedGone = owners, nil, recentGone, keyedGone
	return nil
}

// goneIn reads up to which indexes receipts have expired. concord.7 does not note that, so any of its receipts may have.
func goneIn(head []byte, applied uint64) (recent, keyed uint64) {
	switch {
	case len(head) == 0:
		return 0, 0
	case len(head) < headBytes || binary.BigEndian.Uint64(head) != applied:
		return applied, applied
	}
	return binary.BigEndian.Uint64(head[24:]), binary.BigEndian.Uint64(head[32:])
}

// loadReceipts reads a table. It adds the bytes of each token to owners, unless that is nil.
func loadReceipts(g *receipts.Generation, st store.Reader, table byte, owners *bytesByOwner) error {
	err := st.Scan(receiptsKey(table, 0), []byte{table + 1}, func(k, v []byte) bool {
		g.Data, g.Index = append(g.Data, v...), binary.BigEndian.Uint64(k[len(k)-8:])
		return true
	})
	return errors.Join(err, g.Verify(func(p []byte) (receipts.ID, bool, error) {
		r, err := wire.DecodeReceipt(p)
		if owners != nil {
			owners.add(r.Owner, receipts.HeadBytes+len(p))
		}
		return r.ID, r.Retry, err
	}))
}

// Receipts returns those of the state, now and later.
func (m *Machine) Receipts() *Receipts { return &m.receipts }

// IsReceipts tells whether a key of the store belongs to the receipts. Their records depend on each server's batches.
func IsReceipts(key []byte) bool {
	return len(key) > 0 && key[0] >= keyReceiptsHead[0] && key[0] <= tableKeyed
}
