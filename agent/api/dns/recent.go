package dnsapi

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// Clients that ask the same within a moment get the same answers, if the state that these were made from is still the
// present one. To look at the state costs a fraction of putting an answer together.

const (
	recentAge  = time.Second // an SOA record has the time
	recentSize = 8 << 20     // bytes of all answers
	// maxOrders bounds the answers to one question. Otherwise those for a large service would never be complete.
	maxOrders = 64
	sliceSize = 24 // bytes, of a place for an answer
	idSize    = 2  // bytes, of the ID at the start of a message
)

// recent has the answers of the last moments.
type recent struct {
	mu      sync.RWMutex
	began   time.Time
	size    int
	answers map[string]*told // by the question without its ID
}

// told are the answers to one question.
type told struct {
	read  *wire.Request // found what they say
	state []byte        // the mark of what it found
	// orders are answers in which different instances come first. They are used once none is missing, so that
	// clients spread evenly over the instances.
	orders  [][]byte
	missing int
}

// find returns one of the answers to a question, nil if there are too few.
func (r *recent) find(question []byte, now time.Time) (*told, []byte) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	t := r.answers[string(question)]
	if t == nil || t.missing > 0 || now.Sub(r.began) > recentAge {
		return nil, nil
	}
	return t, t.orders[rand.IntN(len(t.orders))]
}

func (r *recent) keep(question []byte, q *query, state, answer []byte, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.began) > recentAge || r.size > recentSize {
		r.began, r.size, r.answers = now, 0, map[string]*told{}
	}
	t, orders := r.answers[string(question)], min(max(q.among, 1), maxOrders)
	if t == nil || !bytes.Equal(t.state, state) || len(t.orders) != orders {
		t = &told{read: q.source, state: state, orders: make([][]byte, orders), missing: orders}
		r.answers[string(question)] = t
		r.size += len(question) + orders*sliceSize
	}
	if i := q.first % orders; t.orders[i] == nil {
		t.orders[i] = answer
		t.missing--
		r.size += len(answer)
	}
}

var marks atomic.Uint64

// mark names an answer of the catalog as long as that is the present one; nil: it has no name. If a client may not see
// all of it, that is another answer.
func mark(a *catalog.Answer) []byte {
	if a == nil || a.Copies == nil {
		return nil
	}
	return a.Copies.Of(a.Value, "dns", func() []byte { return binary.LittleEndian.AppendUint64(nil, marks.Add(1)) })
}

// remember keeps an answer if nothing but one read of the catalog decided on it, beside the question.
func (s *Server) remember(q *query, answer []byte) {
	if o := q.req.IsEdns0(); q.reads != 1 || q.left != maxLinks || q.source == nil || o != nil && len(o.Option) > 0 {
		return
	}
	state := mark(q.found)
	question, err := q.req.Pack()
	if state != nil && err == nil {
		s.recent.keep(question[idSize:], q, state, answer, time.Now())
	}
}
