package replica

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/prng"
	"concord/protocol"
	"concord/sim/virtual"
	"concord/store/files"
	"concord/store/files/pebblefs"
	"concord/transport"
)

const ms = time.Millisecond

// timedCluster is a deterministic cluster whose machines take virtual time for each command. Those of the pool and of
// the lab take none.
type timedCluster struct {
	t       *testing.T
	rng     *prng.Rand
	time    *virtual.Timeline
	net     *virtual.Network
	kind    timedKind
	options Options
	hosts   []*timedHost
	a, b, c *timedHost // a leads at first
}

type timedKind int

const (
	timedPlain    timedKind = iota
	timedBatching           // it does all its work in EndBatch
	timedDurable
)

func withTimedCluster(t *testing.T, kind timedKind, test func(*timedCluster)) {
	t.Parallel()
	for seed := range tier.Size[uint64](1, 3) {
		t.Log("seed", seed)
		c := &timedCluster{t: t, rng: prng.New(seed), time: virtual.NewTimeline(), kind: kind}
		c.net = virtual.NewNetwork(c.time, c.rng.Fork("network"))
		c.net.Quality = virtual.Quality{Latency: ms}
		c.a, c.b, c.c = c.join("a"), c.join("b"), c.join("c")
		c.pass(3 * time.Second)
		c.a.order(transferRequest, "a")
		test(c)
	}
}

func (c *timedCluster) pass(d time.Duration) { c.time.RunUntil(c.time.Now() + d) }

func (c *timedCluster) await(within time.Duration, what string, holds func() bool) {
	c.t.Helper()
	for end := c.time.Now() + within; !holds(); c.pass(ms) {
		require.True(c.t, c.time.Now() < end, "%s within %v", what, within)
	}
}

func (c *timedCluster) setCost(cost time.Duration) {
	for _, h := range c.hosts {
		h.cost = cost
	}
}

func (c *timedCluster) join(address addr) *timedHost {
	h := &timedHost{timedCluster: c, address: address, disk: emptyDisk()}
	c.hosts = append(c.hosts, h)
	h.start()
	return h
}

func emptyDisk() files.FS { return pebblefs.Adapt(vfs.NewMem()) }

// timedHost is a protocol.Host whose background jobs are coroutines.
type timedHost struct {
	*timedCluster
	address addr
	disk    files.FS
	log     strings.Builder
	// cost is the time for each byte of a command, and transaction that for an EndBatch.
	cost, transaction time.Duration

	server   *server
	endpoint transport.Endpoint
	wake     time.Duration
	failure  error
	sleep    func(time.Duration) bool // of the job that runs
}

func (h *timedHost) environment() (*protocol.Env, Config) {
	env := &protocol.Env{Host: h, Self: h.address, Peers: poolAddresses[:3], Rand: prng.New(h.rng.Uint64()),
		Log: slog.New(slog.NewTextHandler(&h.log, nil)), Files: h.disk, Dir: "/data"}
	require.NoError(h.t, files.MakeDir(h.disk, env.Dir))
	m := &timedMachine{host: h}
	kinds := []StateMachine{struct{ StateMachine }{m}, struct{ Batching }{m}, m}
	return env, Config{Machine: kinds[h.kind], Options: h.options}
}

func (h *timedHost) start() {
	node, err := open(h.environment())
	require.NoError(h.t, err)
	h.server, h.endpoint = node.(*server), h.net.Endpoint(slices.Index(poolAddresses, h.address), h.address)
	h.endpoint.Start(h)
	h.wake = protocol.Never
	h.server.Flush()
}

func (h *timedHost) kill() {
	require.NoError(h.t, h.endpoint.Close())
	require.NoError(h.t, h.server.log.Close())
	h.server = nil
}

func (h *timedHost) later(d time.Duration, f func()) {
	s := h.server
	h.time.After(d, "input", 0, func() {
		if h.server == s {
			f()
		}
	})
}

func (h *timedHost) input(f func()) {
	if h.failure == nil {
		f()
		h.server.Flush()
	}
}

func (h *timedHost) Now() time.Duration          { return h.time.Now() }
func (h *timedHost) Stop(err error)              { h.failure = err }
func (h *timedHost) PeerEvent(e transport.Event) { h.input(func() { h.server.OnPeerEvent(e) }) }
func (h *timedHost) Deliver(e transport.Envelope) {
	h.input(func() { h.server.OnMessage(e.From, e.Payload) })
}

func (h *timedHost) SendOn(lane transport.Lane, to addr, message []byte) {
	h.endpoint.Send(transport.Envelope{From: h.address, To: to, Class: transport.Raft, Lane: lane, Payload: message})
}

func (h *timedHost) SetTimer(after time.Duration) {
	if now := h.Now(); after != protocol.Never && (now+after < h.wake || h.wake <= now) {
		h.wake = now + max(after, time.Microsecond)
		h.later(h.wake-now, func() { h.input(h.server.OnTimer) })
	}
}

func (h *timedHost) Background(work, done func()) {
	next, _ := iter.Pull(func(sleep func(time.Duration) bool) {
		h.sleep = sleep
		work()
	})
	var resume func()
	resume = func() {
		if d, sleeps := next(); sleeps {
			h.later(d, resume)
		} else {
			h.input(done)
		}
	}
	h.later(h.rng.Duration(0, ms/5), resume)
}

type timedMachine struct {
	counter
	host *timedHost
	owed time.Duration
}

func (m *timedMachine) Apply(_ uint64, command []byte) []byte {
	if m.owed += time.Duration(len(command)) * m.host.cost; m.host.kind != timedBatching {
		m.work(0)
	}
	return nil
}

func (m *timedMachine) work(more time.Duration) {
	if sleep := m.host.sleep; m.owed+more > 0 {
		sleep(m.owed + more)
		m.host.sleep, m.owed = sleep, 0
	}
}

func (m *timedMachine) EndBatch(uint64) error     { m.work(m.host.transaction); return nil }
func (*timedMachine) Open(string) (uint64, error) { return 0, nil }
func (*timedMachine) Sync() error                 { return nil }
func (*timedMachine) Close() error                { return nil }

type finishFunc func(error)

func (f finishFunc) Finish(_ any, err error) { f(err) }

// call makes a request, without a deadline if the timeout is 0.
func (h *timedHost) call(q *Request, timeout time.Duration, done func(error)) {
	call := &protocol.Call{Request: q, Responder: finishFunc(func(err error) {
		if err != nil {
			err = q.Explain(err)
		}
		done(err)
	})}
	if timeout > 0 {
		call.Deadline = h.Now() + timeout
		h.time.After(timeout, "deadline", 0, func() { call.Refuse(context.DeadlineExceeded) })
	}
	h.later(0, func() { h.input(func() { h.server.OnRequest(call) }) })
}

func (h *timedHost) ask(q *Request, timeout time.Duration) (err error) {
	ended := false
	h.call(q, timeout, func(e error) { err, ended = e, true })
	h.await(time.Minute, "a call ends", func() bool { return ended })
	return err
}

func (h *timedHost) order(kind requestKind, server addr) {
	h.t.Helper()
	require.NoError(h.t, h.ask(&Request{kind: kind, address: server}, 5*time.Second))
}

func commandOf(bytes int) *Request { return &Request{Command: make([]byte, bytes)} }

// fill commits commands in entries of their own, and does not wait for their results.
func (h *timedHost) fill(commands int) {
	for range commands {
		h.call(commandOf(1), 0, func(error) {})
		h.pass(ms)
	}
}
