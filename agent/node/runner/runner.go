// Package runner runs a node on a real machine. One goroutine is the node's event loop. A few workers do everything
// that may block: log writes, applies, reads, files. So timers and heartbeats never wait for an fsync.
package runner

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/node/readers"
	"concord/agent/wire"
	"concord/catalog/userevent"
	"concord/internal/prng"
	"concord/store"
	"concord/transport"
)

// ErrStopped is the error for callers of a runner that has ended.
var ErrStopped = errors.New("the agent is shutting down")

// AgentHost runs checks and keeps definitions for the local agent. Its methods may block; they are
// called in order by one goroutine.
type AgentHost interface {
	Carry(node.AgentTask)
}

// Options are a runner's settings besides the node's configuration.
type Options struct {
	Disk *Disk // nil on a client agent
	// Files keeps small pieces of data; nil: nothing is kept.
	Files *Files
	Host  AgentHost
	Log   hclog.Logger
	Seed  uint64
	// Restore is called with the local agent before the node runs.
	Restore func(now time.Duration, a *local.State) error
	// Event is called by the loop with each user event for this node, and must not block; nil: events are dropped.
	Event func(userevent.Event)
	// Foreign is the same for the tasks of the pool of Consul's agents.
	Foreign func(node.ForeignTask)
	// Prove checks a client's proof. The context ends with the runner.
	Prove func(context.Context, node.ProofTask) *node.ProofDone
	// Certify carries out a procedure of the certificate authority. The context ends with the runner, or with the
	// time of a write. The commands of the procedure must be made with it.
	Certify func(context.Context, node.CertifyTask) *wire.Response
	// ReadWorkers answer the reads in each pool of package readers; default 4.
	ReadWorkers int
	Delays      Delays
}

// Runner is a running node.
type Runner struct {
	node  *node.Node
	opts  Options
	start time.Time
	log   hclog.Logger
	named map[string]hclog.Logger

	inboxes [node.Priorities]*mailbox[event] // they share one channel, which wakes the loop
	inbox   *mailbox[event]                  // the ordinary one
	taken   [node.Priorities][]event         // from them, and not handled yet; of the loop only

	workers []worker // one for each of the next mailboxes
	writes  *mailbox[node.PersistTask]
	applies *mailbox[node.ApplyTask]
	tells   *mailbox[answer]
	fetches *mailbox[node.FetchTask]
	hosts   *mailbox[hostJob]
	saves   *mailbox[save]
	waiters map[uint64]*waiter // of the loop only
	idle    sync.Pool          // of *waiter; not global, since a channel must stay in its synctest bubble
	token   uint64
	called  []chan struct{} // calls whose effects are not carried out yet

	proposed []proposal // by this leader, and not committed yet; of the loop only
	work     counts
	meters   meters
	pauses   pauses
	reads    reads
	rooms    rooms
	rounds   rounds

	confirmations confirmations
	changed       chan struct{} // asks for a measurement of the disk

	proofs    context.Context // of the clients that log in, or want certificates
	endProofs context.CancelFunc

	transports [transport.Classes]transport.Transport // that carry each class

	view        atomic.Pointer[node.ReadView]         // of a server; nil: none yet
	credentials atomic.Pointer[transport.Credentials] // nil: none

	wg      sync.WaitGroup
	stopped chan struct{}
	fatal   atomic.Pointer[error]
}

// hostJob is a task for the host. With done it is a question: have all earlier tasks finished?
type hostJob struct {
	task node.AgentTask
	done chan struct{}
}

type save struct {
	name    string
	data    []byte
	keyring *node.KeyringTask // instead
}

// inboxLimit bounds the inputs of each priority that wait for the loop, and bulkLimit the large requests. A full inbox
// slows the senders down.
const (
	inboxLimit = 16384
	bulkLimit  = 16
)

// New returns a runner that is not running yet.
func New(cfg node.Config, opts Options) (*Runner, error) {
	if opts.ReadWorkers == 0 {
		opts.ReadWorkers = readers.DefaultWorkers
	}
	r := &Runner{
		opts: opts, start: time.Now(), log: opts.Log, named: map[string]hclog.Logger{},
		inbox: newMailbox[event](inboxLimit), waiters: map[uint64]*waiter{}, stopped: make(chan struct{}),
		rooms: newRooms(),
	}
	r.inboxes = [...]*mailbox[event]{node.Vital: r.inbox.beside(inboxLimit), node.Prompt: r.inbox.beside(inboxLimit),
		node.Ordinary: r.inbox, node.Bulk: r.inbox.beside(bulkLimit)}
	r.proofs, r.endProofs = context.WithCancel(context.Background())
	r.rounds.ask = r.askQuorum
	r.hosts, r.saves = work(r, r.carry), work(r, r.save)
	var disk node.Disk
	if opts.Disk != nil {
		disk = opts.Disk.Initial()
		r.writes, r.applies, r.fetches, r.tells = work(r, r.write), work(r, r.apply), work(r, r.fetch), work(r, r.tell)
		r.reads.scheduler = readers.New(opts.ReadWorkers)
		r.reads.started = make(chan *node.ReadTask, readers.Pools*opts.ReadWorkers)
	}
	cfg.LAN.Swim.Wall, cfg.WAN.Swim.Wall = time.Now, time.Now
	r.meters.attach(&cfg)
	cfg.Appends, cfg.Respond = new(replication).note, r.respond
	n, err := node.New(cfg, (*env)(r), prng.New(opts.Seed), disk)
	if err != nil {
		return nil, err
	}
	r.node = n
	if opts.Restore != nil {
		n.WithAgent(func(now time.Duration, a *local.State) { err = opts.Restore(now, a) })
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Socket is a transport that begins to deliver, and to send, once it has its handler.
type Socket interface {
	transport.Transport
	Start(transport.Handler)
}

// Attach starts a transport for some classes. Call it before Start, because the node must never send over a transport
// without a handler. Messages of a class without a transport are dropped.
func (r *Runner) Attach(t Socket, classes ...transport.Class) {
	t.Start(r)
	for _, c := range classes {
		r.transports[c] = t
	}
}

// Credentials are what others must prove now.
func (r *Runner) Credentials() transport.Credentials {
	if c := r.credentials.Load(); c != nil {
		return *c
	}
	return transport.Credentials{}
}

// Start begins to run the node. Earlier deliveries have waited.
func (r *Runner) Start() {
	r.watchSpace()
	r.goWorker(r.loop)
	for _, w := range r.workers {
		r.goWorker(w.run)
	}
	for range cap(r.reads.started) {
		r.goWorker(r.readWorker)
	}
	if r.opts.Disk != nil {
		for _, m := range r.rooms.bySize {
			r.goWorker(func() { r.answerDeferred(m) })
		}
	}
}

func (r *Runner) goWorker(f func()) {
	r.wg.Add(1)
	go func() {
		defer r.wg.Done()
		f()
	}()
}

// worker carries out the tasks of a mailbox, on a goroutine of its own, until the mailbox is closed and empty.
type worker struct{ run, close func() }

// work returns a mailbox whose tasks f carries out once the runner has started.
func work[T any](r *Runner, f func([]T)) *mailbox[T] {
	m := newMailbox[T](inboxLimit)
	run := func() {
		for range m.ready {
			closed := m.isClosed()
			if items := m.take(); len(items) > 0 {
				f(items)
			}
			if closed {
				return
			}
		}
	}
	r.workers = append(r.workers, worker{run, m.close})
	return m
}

// Stop ends the loop and the workers, and waits for them. Close the transports before, so that nothing new comes in.
func (r *Runner) Stop() error {
	r.closeInboxes()
	r.endProofs()
	if r.opts.Disk != nil {
		r.opts.Disk.stopWaiting()
	}
	r.wg.Wait()
	if r.opts.Disk == nil {
		return nil
	}
	if err := r.opts.Disk.Close(); r.Err() == nil && !toldAlready(err) {
		return err
	}
	return nil // it is why the runner ended
}

// closeInboxes ends the loop, which looks at the ordinary inbox. That closes last, so no request arrives after the end.
func (r *Runner) closeInboxes() {
	for _, m := range r.inboxes {
		if m != r.inbox {
			m.close()
		}
	}
	r.inbox.close()
}

// toldAlready tells whether an error is the failure of the state's disk. The store itself reports that, once
// (OpenDisk).
func toldAlready(err error) bool {
	var failed *store.FailedError
	return errors.As(err, &failed) && failed.Told
}

// Stopped is closed when the loop has ended, because of Stop or of a failure, which Err returns.
func (r *Runner) Stopped() <-chan struct{} { return r.stopped }

// Err is the failure that ended the runner, nil if there was none.
func (r *Runner) Err() error {
	if p := r.fatal.Load(); p != nil {
		return *p
	}
	return nil
}

// end ends the runner, and tells whether it was still running.
func (r *Runner) end(why error) bool {
	first := r.fatal.CompareAndSwap(nil, &why)
	if first {
		r.closeInboxes()
	}
	return first
}

// fail ends the runner because its storage has failed. All acknowledged writes are on disk.
func (r *Runner) fail(err error) {
	if r.end(err) && !toldAlready(err) {
		r.log.Error("agent: storage failed, stopping", "error", err)
	}
}

// Leads tells whether this server leads the cluster.
func (r *Runner) Leads() bool {
	v := r.view.Load()
	return v != nil && v.Leads
}

func (r *Runner) now() time.Duration { return time.Since(r.start) }

// clocks reads both clocks at once.
func (r *Runner) clocks() (now, wall time.Duration) {
	t := time.Now()
	return t.Sub(r.start), time.Duration(t.UnixNano())
}

// Settled returns once the host has carried out all earlier tasks of the local agent, such as saving a definition.
func (r *Runner) Settled(ctx context.Context) error {
	done := make(chan struct{})
	if !r.hosts.force(hostJob{done: done}) {
		return ErrStopped
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for the agent: %w", ctx.Err())
	}
}
