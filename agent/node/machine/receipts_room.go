package machine

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/replica/receipts"
)

// No receipt of an idempotency key is dropped early, so the leader refuses new keys when there is no room. The first
// half of the room is open to all. In the second, each token has a share that shrinks with what is left. So one token
// alone can use a lot, and it takes hundreds to leave nothing for another.
const (
	openKeyBytes = 64 << 20
	maxKeyBytes  = 2 * openKeyBytes
	// sharesOfRest divides what is left of the room.
	sharesOfRest = 32
	// maxRecentBytes is the size of a generation of other receipts beyond which it takes no large results.
	maxRecentBytes = 4 * receipts.GenerationBytes
	// smallReceipt is the size up to which a result is always kept.
	smallReceipt = 1 << 10
)

// KeyRoom says how full the room for idempotency keys is.
type KeyRoom struct {
	// Used is the size of all receipts of keys, and Share the size of a token's at which it gets no more.
	Used, Share int
	// FullShares counts the tokens that have that much.
	FullShares int
}

// KeyRoom describes the room at a time after the last stamp.
func (r *Receipts) KeyRoom(after time.Duration) KeyRoom {
	r.mu.Lock()
	defer r.mu.Unlock()
	old, young, used := r.liveKeys(after)
	room := KeyRoom{Used: used, Share: shareAt(used)}
	for owner, bytes := range old {
		if bytes+young[owner] >= room.Share {
			room.FullShares++
		}
	}
	for owner, bytes := range young {
		if old[owner] == 0 && bytes >= room.Share {
			room.FullShares++
		}
	}
	return room
}

// TakesKeys tells whether there is room for another idempotency key of a token, at a time after the last stamp.
func (r *Receipts) TakesKeys(owner uint64, after time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.roomOf(owner, after) > 0
}

func shareAt(used int) int {
	if used < openKeyBytes {
		return openKeyBytes
	}
	return max(0, maxKeyBytes-used) / sharesOfRest
}

// roomOf is what is left of a token's share. While the open room lasts, any result fits.
func (r *Receipts) roomOf(owner uint64, after time.Duration) int {
	old, young, used := r.liveKeys(after)
	if used < openKeyBytes {
		return maxKeyBytes - used
	}
	return shareAt(used) - old[owner] - young[owner]
}

// liveKeys returns the bytes of each token in the generations that have not expired, and their sum.
func (r *Receipts) liveKeys(after time.Duration) (old, young map[uint64]int, used int) {
	if g := &r.keyed.Old; r.time+after-g.Time < KeyRetention {
		old, used = r.old, len(g.Data)
	}
	if !r.youngKeysExpired(after) {
		young, used = r.young, used+len(r.keyed.Young.Data)
	}
	return old, young, used
}

func (r *Receipts) youngKeysExpired(after time.Duration) bool {
	w := &r.keyed
	return w.Sealed == len(w.Young.Data) && r.time+after-w.Young.Time >= KeyRetention
}

// dropStaleKeys drops all receipts of keys if the newest has expired. A new one would prolong those of its generation.
func (r *Receipts) dropStaleKeys() {
	if r.keyed.Sealed > 0 && r.youngKeysExpired(0) {
		r.stale, r.keyedGone = r.keyed.Young.Index, max(r.keyedGone, r.keyed.Young.Index)
		r.keyed, r.old, r.young = receipts.Window{Old: receipts.Generation{Time: r.time}}, nil, nil
	}
}

// addWithin adds a receipt, and returns its size. If it does not fit into the room, it has only the outcome.
func addWithin(w *receipts.Window, s *wire.Stamp, result *catalog.Result, room int) int {
	before := len(w.Young.Data)
	w.Add(s.ID, s.Retry, func(p []byte) []byte {
		if whole := wire.AppendReceipt(p, s, result); len(whole)-len(p) <= max(room, smallReceipt) {
			return whole
		}
		return wire.AppendReceipt(p, s, failureOf(result))
	})
	return len(w.Young.Data) - before
}

// failureOf is the beginning of the reason why a command has failed; nil: it has not.
func failureOf(r *catalog.Result) *catalog.Result {
	cut := func(why string) string { return why[:min(len(why), smallReceipt/2)] }
	short := &catalog.Result{Index: r.Index, Err: cut(r.Err), Denied: r.Denied}
	if r.Txn != nil && len(r.Txn.Errors) > 0 {
		first := r.Txn.Errors[0]
		first.What = cut(first.What)
		short.Txn = &catalog.TxnAnswer{Errors: []catalog.TxnError{first}, Denied: r.Txn.Denied}
	} else if r.Err == "" {
		return nil
	}
	return short
}
