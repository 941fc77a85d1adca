// Package runner runs one gossip.Pool: it gives the pool a clock, a network and a goroutine. [Start] begins a member,
// [Runner.Call] joins, leaves or reads the pool, and Options.OnOutput reports events.
//
// By default the runner has its own sockets, with datagrams and connections at one address. At rest it then has two
// goroutines. The first is the loop, which waits for datagrams and for the pool's next deadline in one system call. The
// second accepts connections. Each open connection has two more goroutines. A connection is closed after 2 s without a
// message, or after 150 s with Options.Guards.
//
// With Options.Transport the runner uses any transport.Endpoint: your own, an in-memory endpoint, or an endpoint that
// it shares with the Raft driver (transport.Share).
package runner

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/gossip"
	"concord/internal/loglimit"
	"concord/internal/prng"
	"concord/internal/tick"
	"concord/swim"
	"concord/transport"
	"concord/transport/seal"
	"concord/transport/tcp"
	"concord/transport/udp"
)

// ErrStopped is returned by Call once the runner was closed.
var ErrStopped = errors.New("gossip: the pool is closed")

// Options are a Runner's settings besides the pool's configuration.
type Options struct {
	// Listen is the address for datagrams and connections. With port 0 the runner takes a port that is free for both.
	Listen netip.AddrPort
	// Transport takes the place of Listen. Its address must be an IP address and a port, and becomes the member's
	// address. The runner starts the transport and closes it, even if Start fails.
	Transport transport.Endpoint
	// Log gets the pool's notices. If Log is nil, they are dropped.
	Log hclog.Logger
	// Seed is the seed of the pool's randomness. If Seed is 0, the runner draws one.
	Seed uint64
	// Guards keep connections to a few other members, so that the death of a process is known at once (swim.Guards).
	// That costs a dozen goroutines. With Options.Transport, guards help only if the transport reports
	// transport.Refused events.
	Guards bool
	// OnOutput is called by the loop with the pool's output, after its messages were sent. It must not block. It must
	// not wait for a Call either, because the loop itself would have to run that Call.
	OnOutput func(*gossip.Output)
}

// Stats counts the traffic of the sockets since the start. With Options.Transport, only Malformed is counted.
type Stats struct {
	Datagrams udp.Stats
	Streams   tcp.Stats
	// Malformed counts the messages that the pool did not accept: gossip.Dropped has the reasons.
	Malformed uint64
}

// Bounds of the memory that others can make a runner use.
const (
	// inboxLen is how many calls and stream messages may wait for the loop; a full inbox slows connections down.
	inboxLen = 16
	// connIdle is how long a connection may be without a message before it is closed, and guardIdle how long with
	// Options.Guards. Guards use theirs at least once a minute.
	connIdle  = 2 * time.Second
	guardIdle = 150 * time.Second
	maxConns  = 512
	// streamQueue is how many messages may wait for one connection.
	streamQueue = 16
	// streamSlack is how much larger an encoded full state may be than swim.Config.MaxState, which bounds its updates.
	streamSlack = 64 << 10
)

// input is work on the pool for the loop.
type input func(now time.Duration, p *gossip.Pool)

// Runner is a running pool.
type Runner struct {
	pool  *gossip.Pool
	opts  Options
	start time.Time
	addr  netip.AddrPort
	// transport is conns, or Options.Transport. With the latter, socket and conns are nil.
	transport interface {
		transport.Transport
		Start(transport.Handler)
	}
	socket *udp.Socket
	conns  *tcp.Transport

	inbox     chan input
	closing   sync.Once
	closeErr  error
	stop      chan struct{} // closed when the runner has to end
	ended     chan struct{} // closed when the loop has ended
	malformed atomic.Uint64
	log       *loglimit.Log // for lines that strangers can cause
}

// Start opens the sockets, or takes the transport, and runs a pool. If cfg.Swim.Addr, the advertised address, is not
// set, Start uses the address that the runner listens at, unless that is a wildcard. If cfg.Random is nil, Start uses
// crypto/rand.
//
// If cfg.Swim.ID is not set, Start derives it from the name and that address. So the pool refuses a second live member
// of one name: its join fails, and Output.Stop has a swim.SameNameError. Close the runner then. A member may restart
// under its name at any address. If the member has moved and its old host is silent, its join takes about a second
// longer. If such a member does not call Join itself, but another member joins it, the pool first reports it as failed.
// To avoid that, set cfg.Swim.ID to an ID that you store across restarts.
func Start(cfg gossip.Config, opts Options) (*Runner, error) {
	if opts.Log == nil {
		opts.Log = hclog.NewNullLogger()
	}
	r := &Runner{opts: opts, start: time.Now(), inbox: make(chan input, inboxLen), stop: make(chan struct{}),
		ended: make(chan struct{}), log: loglimit.New(opts.Log)}
	cfg.Swim = cfg.Swim.WithDefaults()
	cfg.Swim.Wall = time.Now
	if cfg.Random == nil {
		cfg.Random = rand.Reader
	}
	if !opts.Guards {
		cfg.Swim.Without |= swim.Guards
	}
	open, loop := r.listen, r.loop
	if opts.Transport != nil {
		open, loop = r.adopt, r.loopOverEndpoint
	}
	if err := open(&cfg.Swim); err != nil {
		return nil, err
	}
	if cfg.Swim.ID == "" {
		deriveID(&cfg.Swim)
	}
	cfg.Swim.MaxPacket = min(cfg.Swim.MaxPacket, transport.MaxDatagram-udp.Overhead)
	var err error
	if r.pool, err = gossip.New(cfg, prng.New(cmp.Or(opts.Seed, mathrand.Uint64())), 0); err != nil {
		return nil, errors.Join(err, r.closeSockets())
	}
	r.transport.Start(handler{r})
	go loop()
	return r, nil
}

// portTries is how many ports are tried until one is free for datagrams and connections.
const portTries = 32

// listen opens both sockets at one address.
func (r *Runner) listen(cfg *swim.Config) error {
	if own := cmp.Or(cfg.Addr, r.opts.Listen); own.Addr().Unmap().IsUnspecified() {
		return fmt.Errorf("%w: %v is a wildcard, which others cannot dial: set Swim.Addr to the address at which they "+
			"reach this member", swim.ErrConfig, own)
	}
	var err error
	for range portTries {
		if err = r.listenOnce(cfg); err == nil || r.opts.Listen.Port() != 0 {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("gossip: cannot listen at %v: %w: choose another address or port", r.opts.Listen, err)
	}
	return nil
}

func (r *Runner) listenOnce(cfg *swim.Config) (err error) {
	if r.socket, err = udp.Listen(r.opts.Listen.String(), r.opts.Log); err != nil {
		return err
	}
	at := r.socket.Addr().(*net.UDPAddr).AddrPort()
	at = netip.AddrPortFrom(r.opts.Listen.Addr(), at.Port())
	own := cfg.Addr
	if !own.IsValid() {
		own = at
	}
	maxFrame := min(cfg.MaxState+streamSlack, transport.MaxStream)
	idle := connIdle
	if r.opts.Guards {
		idle = guardIdle
	}
	r.conns, err = tcp.New(tcp.Config{Listen: at.String(), Advertise: transport.Addr(own.String()), MaxFrame: maxFrame,
		QueueLen: streamQueue, QueueBytes: 2 * maxFrame, MaxConns: maxConns, IdleTimeout: idle, Log: r.opts.Log})
	if err != nil {
		return errors.Join(err, r.socket.Close())
	}
	cfg.Addr, r.addr, r.transport = own, at, r.conns
	return nil
}

func (r *Runner) closeSockets() (err error) {
	if r.socket != nil {
		err = r.socket.Close()
	}
	return errors.Join(err, r.transport.Close())
}

// Close stops the member without leaving the pool, and waits until its goroutines have exited.
func (r *Runner) Close() error {
	r.closing.Do(func() {
		close(r.stop)
		r.closeErr = r.closeSockets()
		<-r.ended
	})
	return r.closeErr
}

// Addr is where the runner listens.
func (r *Runner) Addr() netip.AddrPort { return r.addr }

// Stats returns the counters.
func (r *Runner) Stats() Stats {
	if r.socket == nil {
		return Stats{Malformed: r.malformed.Load()}
	}
	return Stats{Datagrams: r.socket.Stats(), Streams: r.conns.Stats(), Malformed: r.malformed.Load()}
}

// Call makes the loop run f with the pool, and returns when f has returned. It fails with ErrStopped if the runner is
// closed, or with the error of ctx. After an error f has not run, and will not.
func (r *Runner) Call(ctx context.Context, f func(now time.Duration, p *gossip.Pool)) error {
	done := make(chan struct{})
	var claimed atomic.Bool // set by the goroutine that runs f or gives it up
	in := func(now time.Duration, p *gossip.Pool) {
		if claimed.CompareAndSwap(false, true) {
			f(now, p)
			close(done)
		}
	}
	err := r.put(ctx, in)
	if err == nil {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			err = ctx.Err()
		case <-r.ended:
			err = ErrStopped
		}
	}
	if claimed.CompareAndSwap(false, true) {
		return fmt.Errorf("gossip: waiting for the pool: %w", err)
	}
	<-done
	return nil
}

// put hands something to the loop; it waits while the inbox is full.
func (r *Runner) put(ctx context.Context, in input) error {
	select {
	case <-r.stop:
		return ErrStopped
	default:
	}
	select {
	case r.inbox <- in:
		// The loop sets its time to wake first, and then looks into its inbox. So it sees this now, or is woken.
		if r.socket != nil {
			r.socket.WakeAt(time.Unix(1, 0))
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-r.stop:
		return ErrStopped
	}
}

// handler hands the loop what the transport brings.
type handler struct{ r *Runner }

func (h handler) Deliver(e transport.Envelope) {
	from, err := netip.ParseAddrPort(string(e.From))
	stream := e.Class == transport.GossipStream
	if err != nil || !stream && e.Class != transport.Gossip {
		h.r.dropped(string(e.From), fmt.Errorf("gossip: not from a member: class %d", e.Class))
		return
	}
	h.r.put(context.Background(), func(now time.Duration, p *gossip.Pool) {
		h.r.receive(now, from, e.Conn, stream, e.Payload)
	})
}

func (h handler) PeerEvent(e transport.Event) {
	to, err := netip.ParseAddrPort(string(e.Peer))
	if err != nil || e.Class.Datagram() {
		return
	}
	failed := (*gossip.Pool).StreamFailed
	if e.Type == transport.Refused {
		failed = (*gossip.Pool).StreamRefused
	}
	h.r.put(context.Background(), func(now time.Duration, p *gossip.Pool) { failed(p, now, to) })
}

// loop is the pool's one thread.
func (r *Runner) loop() {
	defer close(r.ended)
	buf := make([]byte, udp.BufferSize)
	for {
		r.drain(buf)
		r.wakeAt(r.pool.NextDeadline())
		if !r.takeInputs() {
			payload, from, err := r.socket.Receive(buf)
			switch {
			case err == nil:
				r.receive(r.now(), from, 0, false, bytes.Clone(payload)) // the pool may keep parts of it
			case !errors.Is(err, os.ErrDeadlineExceeded):
				return // closed
			}
		}
		r.tick()
	}
}

func (r *Runner) tick() {
	if now := r.now(); r.pool.NextDeadline() <= now {
		r.pool.Tick(now)
	}
}

func (r *Runner) now() time.Duration { return time.Since(r.start) }

func (r *Runner) wakeAt(deadline time.Duration) {
	at := time.Time{}
	if deadline != tick.Never {
		at = r.start.Add(deadline)
	}
	r.socket.WakeAt(at) // fails when the socket is closed, which the loop notices when it receives
}

// takeInputs does the work in the inbox, and tells whether there was any.
func (r *Runner) takeInputs() bool {
	for n := range inboxLen { // no more at a time, so that datagrams and deadlines get their turn
		select {
		case in := <-r.inbox:
			in(r.now(), r.pool)
		default:
			return n > 0
		}
	}
	return true
}

func (r *Runner) receive(now time.Duration, from netip.AddrPort, conn uint64, stream bool, payload []byte) {
	if err := r.pool.ReceiveOver(now, from, conn, stream, payload); err != nil {
		r.dropped(from.String(), err)
	}
}

// dropped counts a dropped message and logs it. The network may double a datagram, so a repeated one is no warning.
func (r *Runner) dropped(from string, err error) {
	r.malformed.Add(1)
	if !errors.Is(err, seal.ErrReplayed) {
		r.log.Warn("swim: dropped a message", "from", from, "error", err)
	}
}

var levels = map[swim.NoticeLevel]hclog.Level{swim.Debug: hclog.Debug, swim.Info: hclog.Info, swim.Warn: hclog.Warn, swim.Error: hclog.Error}

// drain carries out the pool's output.
func (r *Runner) drain(buf []byte) {
	for r.pool.HasOutput() {
		out := r.pool.Output()
		for _, s := range out.Sends {
			if !s.Stream && r.socket != nil {
				r.socket.TrySend(buf, s.To, s.Payload) // it counts what it drops; gossip expects losses
				continue
			}
			e := transport.Envelope{To: transport.Addr(s.To.String()), Class: transport.Gossip, Payload: s.Payload}
			if s.Stream {
				e.Class, e.Conn = transport.GossipStream, s.Conn
			}
			r.transport.Send(e)
		}
		for _, o := range out.Notices {
			r.log.Tell(levels[o.Level], "notice", "swim: "+o.Text)
		}
		if r.opts.OnOutput != nil {
			r.opts.OnOutput(&out)
		}
	}
}
