package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/store/files"
	"concord/transport"
)

// poolHost is a disk at an address, and the protocol.Host of the server on it.
type poolHost struct {
	*pool
	cluster  *poolCluster // that the operator means it for
	address  addr
	former   []addr
	peers    []addr
	nonvoter bool
	kind     int // of its machine
	disk     *poolDisk
	slowness time.Duration // of background work
	born     time.Duration // the origin of its clock

	joined, removable, gone bool
	flaw                    flaw
	applied                 int // the most commands that it has had

	server   *server // the last one
	machine  *poolMachine
	endpoint transport.Endpoint // nil: it is down
	wake     time.Duration
	failure  error
	clients  []*poolClient
}

// prepare returns the arguments of a start or an offline call, whose disk may fail.
func (h *poolHost) prepare() (*protocol.Env, Config) {
	if h.nonvoter { // its Config must not look like that of a first server
		h.peers = slices.DeleteFunc(slices.Clone(h.peers), func(peer addr) bool { return peer == h.address })
	}
	env := &protocol.Env{Host: h, Self: h.address, Peers: h.peers, Rand: prng.New(h.rng.Uint64()), Log: h.log,
		Files: h.disk, Dir: "/data"}
	h.succeeds(files.MakeDir(h.disk.FS, env.Dir))
	if h.faulty(5) {
		h.disk.failSoon(h.rng, 10<<h.rng.IntN(4))
	}
	h.wake, h.failure = protocol.Never, nil
	return env, Config{Cluster: h.cluster.name, Nonvoter: h.nonvoter, Machine: h.newMachine(), Options: judged(h.options),
		Floor: Floor{SkipIndexes: true}}
}

func (h *poolHost) start() {
	if h.gone || h.endpoint != nil {
		return
	}
	if h.faulty(10) {
		h.kind = max(h.kind, h.rng.IntN(machineKinds)) // a durable machine stays one
	}
	env, cfg := h.prepare()
	cfg.Raft.Observe = h.withSafety(cfg.Raft.Observe)
	node, err := cfg.Protocol()(env)
	if err != nil {
		h.check(errors.Is(err, errInjected), "a folder always starts: %s: %v", h.address, err)
		h.count("failure in Start")
		h.exited()
		return
	}
	h.server, h.endpoint = node.(*server), h.net.Endpoint(slices.Index(poolAddresses, h.address), h.address)
	h.endpoint.Start(h)
	h.checkState(h.machine.state)
	h.input(func() {})
}

// stop ends the server's process. Its background work is dropped.
func (h *poolHost) stop() {
	if h.endpoint == nil {
		return
	}
	h.time.Logf("%s stops: %v", h.address, h.failure)
	h.succeeds(h.endpoint.Close())
	h.endpoint, h.disk.dead = nil, h.disk.dead || h.failure == nil
	h.server.Interrupt()
	for len(h.clients) > 0 {
		h.clients[0].resume()
	}
	_ = h.server.Close() // the disk may have failed
	h.countServer()
	h.exited()
}

func (h *poolHost) exited() {
	h.checkClosed()
	h.disk.restart(h.rng)
	h.time.After(h.upTo(1+h.rng.IntN(3)), "restart", 0, h.start)
}

// input runs f and flushes the server, checks it, and deals with its failure.
func (h *poolHost) input(f func()) {
	if !h.disk.dead {
		f()
	}
	if !h.disk.dead && h.failure == nil {
		h.server.Flush()
	}
	switch {
	case errors.Is(h.failure, ErrRemoved), errors.Is(h.failure, ErrReplaced) && h.cluster.replaced:
		h.check(h.removable || h.cluster.replaced, "only the operator removes a running server: %s", h.address)
		h.countIf(h.cluster.replaced, "an old server learns of a recovery")
		h.lose()
	case errors.Is(h.failure, ErrDiverged) && h.flaw.shown:
		h.flaw.stops++
		h.stop()
	case errors.Is(h.failure, ErrDiverged) && h.lacksWitnesses():
		h.options.AllowDivergence = true // as the error advises
		h.stop()
	case h.disk.dead || h.failure != nil:
		h.check(h.disk.dead || errors.Is(h.failure, errInjected), "%s stops only at a fault: %v", h.address, h.failure)
		h.countIf(h.machine.installs > h.server.counters.InstalledSnapshots, "failure in an installation")
		h.stop()
	case h.revives():
		h.lose()
	default:
		h.checkServer()
	}
}

// revives tells whether the old servers have elected a leader, which the operator must prevent (one founding).
func (h *poolHost) revives() bool { return h.cluster.replaced && h.server.leads() }

// later runs an input, unless the server stops before.
func (h *poolHost) later(d time.Duration, f func()) {
	endpoint := h.endpoint
	h.time.After(d, "input", 0, func() {
		if h.endpoint == endpoint {
			h.input(f)
		}
	})
}

func (h *poolHost) Now() time.Duration          { return h.time.Now() - h.born }
func (h *poolHost) Stop(err error)              { h.failure = cmp.Or(h.failure, err) }
func (h *poolHost) PeerEvent(e transport.Event) { h.input(func() { h.server.OnPeerEvent(e) }) }
func (h *poolHost) Deliver(e transport.Envelope) {
	h.input(func() { h.server.OnMessage(e.From, e.Payload) })
}

func (h *poolHost) SetTimer(after time.Duration) {
	if now := h.Now(); after != protocol.Never && (now+after < h.wake || h.wake <= now) {
		h.wake = now + max(after, time.Microsecond)
		h.later(h.wake-now, h.server.OnTimer)
	}
}

func (h *poolHost) Background(work, done func()) {
	h.later(h.rng.Duration(0, time.Millisecond+h.slowness), func() {
		work()
		h.checkOutcomes()
		h.later(h.rng.Duration(0, time.Millisecond+h.slowness/4), done)
	})
}

// SendOn now and then keeps a duplicate for long, so that it outlives its sender or its receiver.
func (h *poolHost) SendOn(lane transport.Lane, to addr, message []byte) {
	if h.failure != nil || h.disk.dead || h.revives() {
		return
	}
	if h.tamper != nil {
		message = h.tamper(message)
	}
	e := transport.Envelope{From: h.address, To: to, Class: transport.Raft, Lane: lane, Payload: message}
	if h.endpoint.Send(e); h.faulty(100) || message[0] != raftMessage && h.faulty(10) {
		h.time.After(h.upTo(longestDelay), "duplicate", 0, func() {
			if receiver := h.at(to); receiver != nil && receiver.endpoint != nil {
				e.Payload = bytes.Clone(message)
				receiver.Deliver(e)
			}
		})
	}
}

// poolClient is a coroutine that calls a server through a Replica, and waits in virtual time.
type poolClient struct {
	host     *poolHost
	resume   func() (struct{}, bool)
	yield    func(struct{}) bool
	waits    int
	response any
	err      error
}

func (h *poolHost) client(body func(*poolClient, *Replica)) {
	if h.endpoint == nil {
		return
	}
	c := &poolClient{host: h}
	h.clients = append(h.clients, c)
	c.resume, _ = iter.Pull(func(yield func(struct{}) bool) { // stop runs each to its end
		c.yield = yield
		body(c, Connect(c))
		h.clients = slices.DeleteFunc(h.clients, func(other *poolClient) bool { return other == c })
	})
	c.resume()
}

func (c *poolClient) wakeAfter(d time.Duration) {
	waits := c.waits
	c.host.time.After(d, "client", 0, func() {
		if c.waits == waits {
			c.resume()
		}
	})
}

func (c *poolClient) sleep(d time.Duration) {
	if c.host.endpoint != nil {
		c.wakeAfter(d)
		c.yield(struct{}{})
		c.waits++
	}
}

func (c *poolClient) Finish(response any, err error) {
	c.response, c.err = response, err
	c.wakeAfter(0)
}

func (c *poolClient) Call(_ context.Context, request any) (any, error) {
	h, call := c.host, &protocol.Call{Request: request, Responder: c}
	if h.endpoint == nil {
		return nil, ErrStopped
	}
	timeout := h.unit + h.upTo(longestCall-1)
	call.Deadline = h.Now() + timeout
	h.later(0, func() { h.server.OnRequest(call) })
	if c.sleep(timeout); call.Abandon() {
		return nil, context.DeadlineExceeded
	}
	return c.response, c.err
}
