package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"concord/catalog"
	"concord/store"
	"concord/wire"
)

// Receipts are the IDs and results of recent writes. The leader looks here before it proposes a write. One goroutine
// applies, and any may look.
//
// The store has them beside the catalog, in one record for each applied batch. So they are in snapshots for followers,
// but not in archives, and earlier releases ignore them. Their time is the sum of the stamps' ticks: it never runs
// faster than real time, whatever happens to wall clocks.
type Receipts struct {
	mu     sync.Mutex
	time   time.Duration
	floor  time.Duration // every write that was stamped later has its receipt
	used   bool          // there ever was a stamp
	recent window
	keyed  window // of writes with an idempotency key
}

const (
	// KeyRetention is how long the receipt of an idempotency key is kept at least.
	KeyRetention = 10 * time.Minute
	// maxKeyedBytes bounds these receipts. Beyond it, the leader takes no new keys.
	maxKeyedBytes = 64 << 20
	// Other receipts are kept for retention. If a generation is full, it is only minRetention, which is longer than an
	// attempt may be on its way.
	retention       = time.Minute
	minRetention    = 2 * time.Second
	generationBytes = 4 << 20
	usualReceipt    = 512 // most are smaller
	// always is the floor of a state that has all receipts.
	always = -24 * time.Hour
)

// Keys in the store. Those of receipts end with the index of their batch.
var keyReceiptsHead = []byte{0x08}

const (
	tableRecent = 0x09
	tableKeyed  = 0x0a
)

// window has receipts in two generations, so that the older ones expire at once.
type window struct {
	old, young generation
	saved      int // how much of young.data the store has
}

// generation indexes its receipts only when a retry asks for one, which is rare.
type generation struct {
	data    []byte                // each receipt behind its length
	at      map[wire.WriteID]int  // where they are in data
	indexed int                   // how much of data that covers
	retried map[wire.WriteID]bool // writes whose first attempt may still come
	index   uint64                // of its last batch
	time    time.Duration         // of the same
}

func (g *generation) find(w *wire.Write) (at int, ok bool) {
	if len(g.data) == 0 || w.Age == 0 && w.Key == nil && !g.retried[w.ID] {
		return 0, false
	}
	if g.at == nil {
		g.at = map[wire.WriteID]int{}
	}
	for ; g.indexed < len(g.data); g.indexed += 4 + int(binary.BigEndian.Uint32(g.data[g.indexed:])) {
		g.at[wire.ReceiptID(g.data[g.indexed+4:])] = g.indexed
	}
	at, ok = g.at[w.ID]
	return at, ok
}

// Find returns the receipt of a write, nil if there is none. Then the write was not applied within the time covered,
// which ends at the last stamp.
func (r *Receipts) Find(w *wire.Write) (found *wire.Receipt, covered time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range [...]*generation{&r.keyed.young, &r.keyed.old, &r.recent.young, &r.recent.old} {
		if at, ok := g.find(w); ok {
			receipt, _, err := cutReceipt(g.data[at:])
			return &receipt, 0, err
		}
	}
	return nil, r.time - r.floor, nil
}

// TakesKeys tells whether there is room for another idempotency key, at a time after the last stamp.
func (r *Receipts) TakesKeys(after time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	size := 0
	for _, g := range []*generation{&r.keyed.young, &r.keyed.old} {
		if r.time+after-g.time < KeyRetention {
			size += len(g.data)
		}
	}
	return size < maxKeyedBytes
}

// add keeps the result of a stamped command. Anybody can cause a denial, so none takes the room of keys.
func (r *Receipts) add(s *wire.Stamp, result *catalog.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = true
	r.time += min(max(s.Tick, 0), -always)
	g := &r.recent.young
	if s.Key != nil && !result.Denied {
		g = &r.keyed.young
	}
	at := len(g.data)
	if cap(g.data)-at < usualReceipt { // append alone grows by a quarter, and so copies each receipt four times
		g.data = slices.Grow(g.data, max(usualReceipt, min(at, generationBytes)))
	}
	g.data = wire.AppendReceipt(append(g.data, 0, 0, 0, 0), s, result)
	binary.BigEndian.PutUint32(g.data[at:], uint32(len(g.data)-at-4))
	g.note(s)
}

func (g *generation) note(s *wire.Stamp) {
	if !s.Retry {
		return
	}
	if g.retried == nil {
		g.retried = map[wire.WriteID]bool{}
	}
	g.retried[s.ID] = true
}

func cutReceipt(p []byte) (r wire.Receipt, size int, err error) {
	if len(p) < 4 || uint64(binary.BigEndian.Uint32(p)) > uint64(len(p)-4) {
		return r, 0, errReceipts
	}
	size = 4 + int(binary.BigEndian.Uint32(p))
	r, err = wire.DecodeReceipt(p[4:size])
	return r, size, err
}

var errReceipts = errors.New("state: the receipts of writes are unreadable: the state store is corrupt")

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
	err := errors.Join(r.recent.save(b, tableRecent, index, r.time), r.keyed.save(b, tableKeyed, index, r.time))
	w := &r.recent
	if age := r.time - w.old.time; age >= retention || age >= minRetention && w.saved >= generationBytes {
		if len(w.old.data) > 0 {
			r.floor = max(r.floor, w.old.time)
		}
		err = errors.Join(err, w.expire(b, tableRecent, r.time))
	}
	if r.time-r.keyed.old.time >= KeyRetention {
		err = errors.Join(err, r.keyed.expire(b, tableKeyed, r.time))
	}
	head := binary.BigEndian.AppendUint64(make([]byte, 0, 24), index)
	head = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(head, uint64(r.time)), uint64(r.floor))
	return errors.Join(err, b.Set(keyReceiptsHead, head))
}

func receiptsKey(table byte, index uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), table), index)
}

func (w *window) save(b store.Batch, table byte, index uint64, now time.Duration) error {
	added := w.young.data[w.saved:]
	if len(added) == 0 {
		return nil
	}
	w.saved, w.young.index, w.young.time = len(w.young.data), index, now
	return b.Set(receiptsKey(table, index), added)
}

// expire drops the old generation, and begins a new one.
func (w *window) expire(b store.Batch, table byte, now time.Duration) error {
	gone := w.old
	*w = window{old: w.young}
	w.young = generation{time: now, data: make([]byte, 0, len(w.old.data))} // it will probably be as large
	if len(w.old.data) == 0 {
		w.old.time = now
	}
	if len(gone.data) == 0 {
		return nil
	}
	return b.DeleteRange(receiptsKey(table, 0), receiptsKey(table, gone.index+1))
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
	recent, keyed := generation{time: now}, generation{time: now}
	if err := errors.Join(err, recent.load(st, tableRecent), keyed.load(st, tableKeyed)); err != nil {
		return fmt.Errorf("read receipts: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.time, r.floor, r.used, r.recent, r.keyed = now, floor, len(head) > 0, window{old: recent}, window{old: keyed}
	return nil
}

func (g *generation) load(st store.Reader, table byte) error {
	err := st.Scan(receiptsKey(table, 0), []byte{table + 1}, func(k, v []byte) bool {
		g.data, g.index = append(g.data, v...), binary.BigEndian.Uint64(k[len(k)-8:])
		return true
	})
	for at := 0; at < len(g.data) && err == nil; {
		receipt, size, bad := cutReceipt(g.data[at:])
		g.note(&receipt.Stamp)
		at, err = at+size, bad
	}
	return err
}

// Receipts returns those of the state, now and later.
func (m *Machine) Receipts() *Receipts { return &m.receipts }

// IsReceipts tells whether a key of the store belongs to the receipts. Their records depend on each server's batches.
func IsReceipts(key []byte) bool {
	return len(key) > 0 && key[0] >= keyReceiptsHead[0] && key[0] <= tableKeyed
}
