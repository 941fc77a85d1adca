package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"concord/bench/cluster"
	"concord/internal/sys/sleep"
)

const (
	// floodPatience bounds one request during a flood, in which queues are seconds long.
	floodPatience = time.Minute
	// floodPause is how long a flooder waits after a failure without Retry-After.
	floodPause     = time.Second
	bystanderPause = 50 * time.Millisecond
)

// floodWork is a row in which far more clients ask than the servers can serve at once.
func floodWork(name, title string, clients int, run func(*trial, context.Context) error) *work {
	return &work{name: name, title: title, size: clients, run: run, main: rate, servers: 3, defaultTimers: true,
		also: []metric{peakMemory, worstWait, bystanderErrors, elections, refused, failed}}
}

func putLarge(keys int) func(*httpClient, int) error {
	return func(h *httpClient, i int) error { return h.put(largeKey(i%keys), randomValue(i, largeValue)) }
}

func (t *trial) floodLarge(ctx context.Context) error {
	return t.flood(ctx, putLarge(t.sized(largeKeys)), t.leader)
}

func (t *trial) floodSmall(ctx context.Context) error {
	return t.flood(ctx, func(h *httpClient, i int) error { return h.put(newKey(i), randomValue(i, len(value))) }, t.leader)
}

func (t *trial) floodAgents(ctx context.Context) error {
	const agents = 4
	for i := range agents {
		if _, err := t.cluster.AddClient(ctx, fmt.Sprint("client", i+1)); err != nil {
			return err
		}
	}
	return t.flood(ctx, putLarge(t.sized(largeKeys)), t.cluster.Clients...)
}

func (t *trial) floodReads(ctx context.Context) error {
	const loaders = 16
	keys := t.sized(500)
	err := fill(ctx, loaders, keys, func() operation {
		h := newHTTP(ctx, t.leader.HTTP)
		return func(i int) error { return putLarge(keys)(h, i) }
	})
	if err != nil {
		return err
	}
	t.settle(ctx)
	return t.flood(ctx, func(h *httpClient, i int) error {
		key := largeKey(i * stride % keys)
		if err := h.do("GET", "/v1/kv/"+key, nil, []byte(`"`+key+`"`)); err != nil || h.size > largeValue*4/3 {
			return err
		}
		return h.wrong(head{status: http.StatusOK})
	}, t.leader)
}

// flood lets the row's clients repeat a request at some agents, and measures what that does to a bystander. It has no
// warm-up, because the onset is part of an overload. The bystander stays until the last flooder has its response.
func (t *trial) flood(ctx context.Context, request func(*httpClient, int) error, at ...*cluster.Process) error {
	b, err := t.newBystander(ctx)
	if err != nil {
		return err
	}
	f := &flooders{fail: t.fail}
	l := &load{fail: func(err error) { f.backOff(ctx, err) }}
	for i := range t.sized(t.work.size) {
		h := newHTTP(ctx, at[i%len(at)].HTTP)
		h.patience, h.keep, h.buffer = floodPatience, 512, 32<<10
		// Thousands of connections at once would overflow the listener's backlog, and measure TCP's retransmissions.
		if err := h.do("GET", "/v1/status/leader", nil, nil); err != nil {
			return err
		}
		l.clients = append(l.clients, func(i int) error { return request(h, i) })
	}
	return t.countElections(ctx, func() error {
		stop := b.start(ctx)
		err := t.measureLoad(ctx, l)
		stop()
		t.Values[peakMemory] = t.leader.PeakMemory()
		t.Values[worstWait], t.Values[bystanderErrors] = millis(b.worst), float64(b.errors)
		t.Values[refused], t.Values[failed] = float64(f.refused.Load()), float64(f.failed.Load())
		if b.errors > 0 {
			t.say("%s, %s: the bystander's first error: %v", t.Row, t.Role, b.first)
		}
		if first := f.first.Load(); first != nil {
			t.say("%s, %s: the first failure of a flooder: %v", t.Row, t.Role, *first)
		}
		return err
	})
}

// flooders count what an overloaded server may do to them. Only a wrong result spoils the measurement.
type flooders struct {
	fail            func(error)
	refused, failed atomic.Int64
	first           atomic.Pointer[error] // of the failures
}

// backOff counts an error, and waits as a well-behaved client does.
func (f *flooders) backOff(ctx context.Context, err error) {
	var response wrongResponse
	switch errors.As(err, &response); response.status {
	case http.StatusOK:
		f.fail(err)
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		f.refused.Add(1)
	default:
		f.failed.Add(1)
		f.first.CompareAndSwap(nil, &err)
	}
	sleep.For(ctx, cmp.Or(time.Duration(response.retryAfter)*time.Second, floodPause))
}

// bystander is a modest client of a follower. It writes a small key and renews its session, in turns.
type bystander struct {
	client  *httpClient
	session string

	worst  time.Duration // of all requests, also those that failed
	errors int
	first  error
}

func (t *trial) newBystander(ctx context.Context) (*bystander, error) {
	servers := t.cluster.Servers
	follower := servers[(slices.Index(servers, t.leader)+1)%len(servers)]
	var session struct{ ID string }
	err := t.cluster.Await(ctx, "a session", func(ctx context.Context) error {
		return follower.Call(ctx, "PUT", "/v1/session/create", []byte(`{"TTL":"60s"}`), &session)
	})
	h := newHTTP(ctx, follower.HTTP)
	h.patience, h.from = floodPatience, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}
	return &bystander{client: h, session: session.ID}, err
}

// start lets the bystander work. Its figures may be read when stop has returned.
func (b *bystander) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for i, more := 0, true; more; i, more = i+1, sleep.For(ctx, bystanderPause) {
			began := time.Now()
			if err := b.request(i); err != nil {
				b.errors, b.first = b.errors+1, cmp.Or(b.first, err)
			}
			b.worst = max(b.worst, time.Since(began))
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

func (b *bystander) request(i int) error {
	if i%2 == 0 {
		return b.client.put("bystander", randomValue(i, len(value)))
	}
	return b.client.do("PUT", "/v1/session/renew/"+b.session, []byte{}, []byte(b.session))
}
