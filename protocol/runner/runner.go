// Package runner runs a node of package concord/protocol on a real machine: with a transport, a folder and the clock.
//
// In each turn, the node gets all waiting inputs, and then a call of Flush if it is a [protocol.Flusher]. So a busy
// node works in batches, and an idle node handles an input without delay.
package runner

import (
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/store/files"
	"concord/transport"
)

// ErrStopped is wrapped by the error of each call to a node that has stopped, and of each call that was waiting when
// the node stopped.
var ErrStopped = errors.New("the node has stopped")

// Config has the resources on which a node runs.
type Config struct {
	// Dir is the node's folder. It is created if it is missing, and locked while the node runs.
	Dir string
	// Transport belongs to the runner, which starts and closes it, even if Start fails.
	Transport transport.Endpoint
	// Peers are the addresses for Env.Peers, in any order.
	Peers []string
	// Log becomes Env.Log. If it is nil, slog.Default() is used.
	Log *slog.Logger
}

// Runner is a running node. It is safe for concurrent use.
type Runner struct {
	host       host
	node       protocol.Node
	lock       io.Closer
	inbox      inbox
	responders responders

	turn    turn
	timer   *time.Timer
	timerAt time.Duration
	over    bool

	ended    chan struct{} // closed when nothing runs any more
	failure  error         // why the node stopped itself
	closeErr error
}

// turn is held while the node runs, and guards what it uses. A mutex would stop the virtual time of testing/synctest
// while a node sleeps.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// Start starts a node.
func Start(cfg Config, start protocol.Protocol) (*Runner, error) {
	if cfg.Transport == nil {
		return nil, errors.New("no Transport: use Listen of package concord/transport/sockets, or your own")
	}
	r := &Runner{ended: make(chan struct{}), timer: time.NewTimer(protocol.Never), timerAt: protocol.Never,
		turn: make(turn, 1)}
	r.inbox.ready = make(chan struct{}, 1)
	r.host = host{r: r, net: cfg.Transport, start: time.Now(), wake: protocol.Never, jobs: make(chan job)}
	r.turn.Lock()
	err := r.start(cfg, start)
	r.over = err != nil
	if r.turn.Unlock(); err != nil {
		r.release()
		return nil, errors.Join(err, r.closeErr)
	}
	go r.loop()
	return r, nil
}

func (r *Runner) start(cfg Config, start protocol.Protocol) (err error) {
	if cfg.Dir == "" {
		return errors.New("no Dir: give each node a folder of its own")
	}
	if err := files.MakeDir(files.OS, cfg.Dir); err != nil {
		return err
	}
	if r.lock, err = lock(cfg.Dir); err != nil {
		return err
	}
	env := &protocol.Env{Host: &r.host, Self: cfg.Transport.Address(), Files: files.OS, Dir: cfg.Dir, Log: cfg.Log,
		Rand: prng.New(rand.Uint64())}
	for _, peer := range slices.Compact(slices.Sorted(slices.Values(cfg.Peers))) {
		env.Peers = append(env.Peers, protocol.Addr(peer))
	}
	if env.Log == nil {
		env.Log = slog.Default()
	}
	cfg.Transport.Start(&r.inbox)
	node, err := start(env)
	if err == nil {
		r.node = node
	}
	return errors.Join(err, r.failure)
}

// loop takes the turns that no worker takes.
func (r *Runner) loop() {
	defer r.release()
	defer r.timer.Stop()
	for rang := false; ; {
		r.turn.Lock()
		if rang {
			r.timerAt = protocol.Never
		}
		r.takeTurn()
		over := r.over
		if r.turn.Unlock(); over {
			return
		}
		select {
		case <-r.inbox.ready:
			rang = false
		case <-r.timer.C:
			rang = true
		}
	}
}

// finish passes the end of background work to the node. The worker takes that turn itself, and returns the next job
// if the turn has one. Waking another goroutine would take longer than most turns.
func (r *Runner) finish(done func()) (next job) {
	r.turn.Lock()
	defer r.turn.Unlock()
	if r.over || r.failure != nil {
		return job{}
	}
	r.host.workerWaits = true
	done()
	r.takeTurn()
	next, r.host.next, r.host.workerWaits = r.host.next, job{}, false
	return next
}

// takeTurn passes all inputs that wait, and flushes. The caller holds r.turn.
func (r *Runner) takeTurn() {
	inputs, open := r.inbox.take()
	if r.over = !open; r.over { // the loop has been signalled
		return
	}
	for i := 0; i < len(inputs) && r.failure == nil; i++ {
		r.pass(&inputs[i])
	}
	if r.failure == nil && r.host.wake <= r.host.Now() {
		r.host.wake = protocol.Never
		r.node.OnTimer()
	}
	if flusher, ok := r.node.(protocol.Flusher); ok && r.failure == nil {
		flusher.Flush()
	}
	if now := r.host.Now(); r.host.wake <= now {
		r.inbox.signal()
	} else if r.host.wake < r.timerAt { // a later time only costs a needless turn, which is cheaper than a Reset at each
		r.timerAt = r.host.wake
		r.timer.Reset(r.timerAt - now)
	}
}

func (r *Runner) pass(in *input) {
	switch {
	case in.call != nil:
		r.node.OnRequest(in.call)
	case in.event != nil:
		if w, ok := r.node.(protocol.PeerWatcher); ok {
			w.OnPeerEvent(*in.event)
		}
	default:
		r.node.OnMessage(in.from, in.message)
	}
}

// release ends all that runs. The folder stays locked until nothing writes to it.
func (r *Runner) release() {
	r.inbox.close()
	if i, ok := r.node.(protocol.Interrupter); ok {
		i.Interrupt()
	}
	r.responders.fail(r.stopped())
	close(r.host.jobs)
	r.closeErr = r.host.net.Close()
	r.host.workers.Wait()
	if c, ok := r.node.(io.Closer); ok {
		r.closeErr = errors.Join(r.closeErr, c.Close())
	}
	if r.lock != nil {
		r.closeErr = errors.Join(r.closeErr, r.lock.Close())
	}
	close(r.ended)
}

// Close stops the node as a crash would, and releases its transport and its folder. It may be called again.
func (r *Runner) Close() error {
	r.inbox.close()
	<-r.ended
	return r.closeErr
}

// Wait waits until the node has stopped. It returns nil after Close, and otherwise why the node stopped itself.
func (r *Runner) Wait() error {
	<-r.ended
	return r.failure
}
