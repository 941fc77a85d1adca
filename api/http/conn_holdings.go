package httpapi

import (
	"context"
	"net/http"
	"reflect"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"concord/catalog"
	"concord/internal/sleep"
	"concord/wire"
)

const (
	// maxHeld bounds the memory of large answers that are being sent, in bytes.
	maxHeld = 128 << 20
	// largeAnswer is the least size of an answer that counts.
	largeAnswer = 1 << 20
	// fairTime is how long a client may stop reading a large answer, or read it more slowly than fairPace, in bytes a
	// second. After that another answer may replace it.
	fairTime = 3 * time.Second
	fairPace = 100 << 10
	// maxQueued is how long a request waits for room, lookAgain how often it looks.
	maxQueued = 15 * time.Second
	lookAgain = 50 * time.Millisecond
	// entrySize is the approximate size of an instance, node or check, keySize that of a key without its value.
	entrySize = 1 << 10
	keySize   = 1 << 8
)

// holdings are the large answers under way. If many clients read the same one, for example after the same change, it
// counts once. If there is no room, clients that hardly read are cut off, because attackers may do that to exhaust the
// memory. If all read, the others wait.
type holdings struct {
	limit    int
	patience time.Duration // of those who wait for room
	mu       sync.Mutex
	used     int
	values   map[uintptr]*held
	readers  map[*reader]struct{}
	peak     int // since memory was given back
	large    map[question]int
	asked    atomic.Int32 // how many these are, because most requests need no more
}

func newHoldings() holdings {
	return holdings{limit: maxHeld, patience: maxQueued, values: map[uintptr]*held{}, readers: map[*reader]struct{}{},
		large: map[question]int{}}
}

// held is a value in memory, by its address.
type held struct {
	at            uintptr
	size, readers int
}

// reader is a request that needs a value until it is answered.
type reader struct {
	value *held
	since time.Duration
	conn  *conn
	sent  int64 // over the connection by then
}

// stalls tells whether the client hardly reads.
func (r *reader) stalls() bool {
	if r.conn == nil {
		return false
	}
	sent, took := r.conn.sent.Load()-r.sent, clock()-r.since
	return r.conn.silent(fairTime) || sent > 0 && took > fairTime && sent < fairPace*int64(took/time.Second)
}

// take notes that a request needs a value; nil: there is no room for it.
func (h *holdings) take(at uintptr, size int, c *conn) *reader {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.values[at] == nil && h.used > 0 && h.used+size > h.limit {
		if !h.cutOldest() {
			return nil
		}
	}
	r := &reader{since: clock(), conn: c}
	if c != nil {
		r.sent = c.sent.Load()
	}
	h.enter(r, at, size)
	return r
}

// enter notes that a reader needs a value. mu is held.
func (h *holdings) enter(r *reader, at uintptr, size int) {
	v := h.values[at]
	if v == nil {
		v = &held{at: at, size: size}
		h.values[at] = v
		h.used += size
		h.peak = max(h.peak, h.used)
	}
	v.readers++
	r.value, h.readers[r] = v, struct{}{}
}

// settle gives a reader the value for which it had room. Others may have the same one.
func (h *holdings) settle(r *reader, value any, size int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, there := h.readers[r]; !there {
		return
	}
	h.remove(r)
	if size >= largeAnswer {
		h.enter(r, reflect.ValueOf(value).Pointer(), size)
	}
}

// cutOldest ends the connection of the client that has been there for longest of those that hardly read; false: all
// others read.
func (h *holdings) cutOldest() bool {
	var oldest *reader
	for r := range h.readers {
		if (oldest == nil || r.since < oldest.since) && r.stalls() {
			oldest = r
		}
	}
	if oldest == nil {
		return false
	}
	_ = oldest.conn.Conn.Close()
	h.remove(oldest)
	return true
}

// give notes that a request is answered.
func (h *holdings) give(r *reader) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.remove(r)
	if h.used == 0 && h.peak >= h.limit/4 {
		h.peak = 0
		go debug.FreeOSMemory() // the collector would keep it for minutes, for more of the same
	}
}

func (h *holdings) remove(r *reader) {
	if _, there := h.readers[r]; !there {
		return
	}
	delete(h.readers, r)
	if r.value.readers--; r.value.readers == 0 {
		delete(h.values, r.value.at)
		h.used -= r.value.size
	}
}

// hold keeps room for a value of a size until the request is answered; false: there is none.
func (q *request) hold(at any, size int) bool {
	if size < largeAnswer {
		return true
	}
	r := q.s.held.take(reflect.ValueOf(at).Pointer(), size, q.conn)
	if r != nil {
		q.readers = append(q.readers, r)
	}
	return r != nil
}

// release gives back everything that the request held.
func (q *request) release() {
	q.pass.Leave(true)
	for _, r := range q.readers {
		q.s.held.give(r)
	}
}

// do reads the data for the answer. If that was large the last time, there has to be room first. If there is none now,
// do drops the data, and reads it again when there is room.
func (q *request) do(req *wire.Request) *wire.Response { return q.doUntil(q.r.Context(), req) }

// doUntil is do with a context that may end before the request's.
func (q *request) doUntil(ctx context.Context, req *wire.Request) *wire.Response {
	key := question{path: q.r.URL.Path}
	if req.Read != nil && req.Read.MinIndex == 0 {
		key.query = reflect.TypeOf(req.Read.Query)
	}
	size := q.s.held.last(key)
	if size == 0 {
		resp := q.Do(ctx, req)
		if resp.Answer == nil {
			return resp
		}
		var value any
		value, size = q.weigh(resp.Answer)
		q.s.held.learn(key, size)
		if q.hold(value, size) {
			return resp
		}
	}
	for begun := clock(); !q.hold(q, size); {
		if clock()-begun > q.s.held.patience {
			return &wire.Response{Code: wire.Busy, Err: errNoRoom.text}
		}
		if !sleep.For(ctx, lookAgain) {
			return errCanceled
		}
	}
	resp := q.Do(ctx, req)
	if resp.Answer != nil {
		value, size := q.weigh(resp.Answer)
		q.s.held.learn(key, size)
		q.s.held.settle(q.readers[len(q.readers)-1], value, size)
	}
	return resp
}

// weigh returns what takes memory for an answer, and how much. Of an answer in pages, that is never the same for long.
func (q *request) weigh(a *catalog.Answer) (value any, size int) {
	if a.Next != "" {
		return q, sizeOfPages
	}
	return a.Value, footprint(a.Value)
}

// question is what a request asks for. Those that wait for a change have no query here: they need room afterwards.
type question struct {
	path  string
	query reflect.Type
}

// maxQuestions bounds those that had a large answer.
const maxQuestions = 1000

// last is how large the last answer to a question was; 0: it was not large.
func (h *holdings) last(q question) int {
	if h.asked.Load() == 0 {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.large[q]
}

func (h *holdings) learn(q question, size int) {
	if q.query == nil || size < largeAnswer && h.asked.Load() == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case size < largeAnswer:
		delete(h.large, q)
	case len(h.large) >= maxQuestions:
		clear(h.large)
		fallthrough
	default:
		h.large[q] = size
	}
	h.asked.Store(int32(len(h.large)))
}

var errNoRoom = &status{http.StatusTooManyRequests, "Too many large responses are being sent, try again later"}

// footprint is the approximate memory of an answer. Single records take little.
func footprint(answer any) (size int) {
	switch v := answer.(type) {
	case *catalog.DirEntry:
	case []*catalog.DirEntry:
		for _, e := range v {
			size += keySize + len(e.Value)
		}
	case *catalog.TxnAnswer:
		for i := range v.Results {
			if kv := v.Results[i].KV; kv != nil {
				size += keySize + len(kv.Value)
			}
		}
	case []string:
		size = len(v) * keySize
	case *catalog.Changes:
		size = footprint(v.Changed) + len(v.Removed)*keySize
	case []*catalog.NodeOverview:
		for _, o := range v {
			size += (1+len(o.Services))*entrySize + ofChecks(o.Checks)
		}
	case []*catalog.CheckServiceNode:
		for _, i := range v {
			size += 2*entrySize + ofChecks(i.Checks)
		}
	case []*catalog.HealthCheck:
		size = ofChecks(v)
	case *catalog.NodeServices:
		if v != nil {
			size = len(v.Services) * entrySize
		}
	default:
		if all := reflect.ValueOf(answer); all.Kind() == reflect.Slice || all.Kind() == reflect.Map {
			size = all.Len() * entrySize
		}
	}
	return size
}

// ofChecks is the footprint of checks, whose programs write as much as they like.
func ofChecks(list []*catalog.HealthCheck) (size int) {
	for _, c := range list {
		size += entrySize + len(c.Output) + len(c.Notes)
	}
	return size
}
