package admission

import (
	"math"
	"reflect"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/budget"
)

const (
	// ResponseMemory bounds the bytes of large responses that are being sent.
	ResponseMemory = 128 << 20
	// LargeResponse is the least size of a response that is charged.
	LargeResponse = 1 << 20
	// NoMemory is the error of a request that gets no memory for its response.
	NoMemory = "Too many large responses are being sent, try again later"
	// maxReaderLag is the lag beyond which a client that reads a response may be evicted.
	maxReaderLag = 3 * time.Second
)

// responses knows the large values that are being sent. Its lock comes before the budget's, and that before a value's.
type responses struct {
	mu     sync.Mutex
	values map[uintptr]*sharedValue // by their addresses
	peak   int                      // since memory was returned to the system

	sizes    map[question]int // of the last responses that were large
	anySizes atomic.Bool      // spares most requests the lock
	outcomes sharedOutcomes
}

// sharedValue is charged once, to its first caller, however many clients read it. It is a budget.Mover.
type sharedValue struct {
	budget.Claim
	limits  *Limits
	address uintptr // 0: it is not shared

	mu      sync.Mutex
	readers map[*reference]struct{}
	evicted bool
}

// reference is one request's need for a value.
type reference struct {
	value  *sharedValue
	client Client
	older  *reference
}

func (l *Limits) newValue(from *Caller) *sharedValue {
	v := &sharedValue{limits: l, readers: map[*reference]struct{}{}}
	v.Caller, v.Holder = from.Name(), v
	return v
}

// Hold charges a part of a response until Release, and reports whether there was memory for it. The value is a pointer,
// a slice or a map. Hold does not wait, because the value is in memory already.
func (l *Limits) Hold(r *Request, from Caller, value any, size int) bool {
	return size < LargeResponse || l.hold(r, &from, value, func(c *budget.Claim) bool { return l.Responses.Seize(c, size) })
}

// hold calls charge unless others hold the value already. A nil value is not shared.
func (l *Limits) hold(r *Request, from *Caller, value any, charge func(*budget.Claim) bool) bool {
	var address uintptr
	if value != nil {
		address = reflect.ValueOf(value).Pointer()
	}
	all := &l.responses
	all.mu.Lock()
	defer all.mu.Unlock()
	if v := all.values[address]; v != nil && v.addReader(r, from.Client) {
		return true
	}
	v := l.newValue(from)
	if !charge(&v.Claim) {
		return false
	}
	if v.address = address; address != 0 {
		all.values[address] = v
	}
	all.peak = max(all.peak, l.Responses.Used())
	return v.addReader(r, from.Client)
}

// HoldSpare replaces what r holds by a buffer that its user can do without. It leaves half of the memory to others.
func (l *Limits) HoldSpare(r *Request, from Caller, size int) bool {
	var larger Request
	if l.Responses.Used()+size > l.Responses.Limit()/2 ||
		!l.hold(&larger, &from, nil, func(c *budget.Claim) bool { return l.Responses.Try(c, size) }) {
		return false
	}
	r.Release()
	*r = larger
	return true
}

// addReader fails if the value has been evicted, because the budget counts on its end.
func (v *sharedValue) addReader(r *Request, client Client) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.evicted {
		r.held = &reference{v, client, r.held}
		v.readers[r.held] = struct{}{}
	}
	return !v.evicted
}

func (ref *reference) release() {
	v, l := ref.value, ref.value.limits
	all := &l.responses
	all.mu.Lock()
	defer all.mu.Unlock()
	v.mu.Lock()
	delete(v.readers, ref)
	needed := len(v.readers) > 0
	v.mu.Unlock()
	if needed {
		return
	}
	if all.values[v.address] == v {
		delete(all.values, v.address)
	}
	if l.Responses.Release(&v.Claim); all.peak >= ResponseMemory/4 && l.Responses.Used() == 0 {
		all.peak = 0
		go debug.FreeOSMemory() // the collector would keep it for minutes, for more of the same
	}
}

// Stalled is that of the fastest reader, because ending only the others would free nothing.
func (v *sharedValue) Stalled() time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.leastStalled()
}

// leastStalled needs mu to be held.
func (v *sharedValue) leastStalled() time.Duration {
	if len(v.readers) == 0 {
		return 0
	}
	least := time.Duration(math.MaxInt64)
	for ref := range v.readers {
		if least = min(least, paceOf(ref.client).Lag-maxReaderLag); least <= 0 {
			break
		}
	}
	return least
}

// Speed is that of all readers together.
func (v *sharedValue) Speed() (sum float64, anyMoves bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for ref := range v.readers {
		if part, moves := paceOf(ref.client).speed(); moves {
			sum, anyMoves = sum+part, true
		}
	}
	return sum, anyMoves
}

// Throttles holds if it does for all readers, because an eviction ends them all.
func (v *sharedValue) Throttles() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for ref := range v.readers {
		if ref.client == nil || !ref.client.Throttles() {
			return false
		}
	}
	return true
}

// Evict declines if a reader has just joined or caught up, because the value then stays in memory.
func (v *sharedValue) Evict() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.leastStalled() <= 0 {
		return false
	}
	v.evicted = true
	for ref := range v.readers {
		ref.client.Disconnect()
	}
	return true
}
