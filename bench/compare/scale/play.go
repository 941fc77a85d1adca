package scale

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"concord/bench/cluster"
	"concord/internal/sys/sleep"
	"concord/internal/sys/turnstile"
)

// play is the agents and watchers of one run.
type play struct {
	Estate
	ledger   *ledger
	hosts    []*host
	order    []int // in which the instances change
	failures failures
	running  sync.WaitGroup
}

func newPlay(e Estate) *play {
	p := &play{Estate: e, ledger: newLedger(e), order: rand.New(rand.NewPCG(1, 1)).Perm(e.Instances)}
	for i := range e.Agents {
		p.hosts = append(p.hosts, &host{play: p, number: i, first: e.firstOf(i), changed: make(chan struct{}, 1),
			synced: make([]int, e.firstOf(i+1)-e.firstOf(i))})
	}
	return p
}

// host is what the agents of both products have.
type host struct {
	*play
	number  int
	first   int           // of its instances
	changed chan struct{} // holds a token when one of its checks has changed
	synced  []int         // the version of each instance that it has passed on, or absent
}

// fleet is the agents of one product. Agents and watchers run until ctx ends, and left tells how many are not ready yet.
type fleet interface {
	startAgents(ctx context.Context) (left func() int)
	startWatchers(ctx context.Context) (left func() int, _ error)
	// received counts the bytes from the servers so far.
	received() uint64
}

// failures counts the calls that failed.
type failures struct {
	count atomic.Int64
	last  atomic.Pointer[error]
}

func (f *failures) note(err error) {
	if err != nil {
		f.count.Add(1)
		f.last.Store(&err)
	}
}

// Write takes an error from the log of an agent.
func (f *failures) Write(line []byte) (int, error) {
	f.note(errors.New(string(bytes.TrimSpace(line))))
	return len(line), nil
}

// starting is how many agents or watchers start at the same time. retrying is the width of their turnstile.
const starting, retrying = 64, 16

// start runs n actors until ctx ends, each again after a failure. An actor calls ready when it has started. The result
// tells how many have not yet.
func (p *play) start(ctx context.Context, n int, actor func(number int, ready func()) error) (left func() int) {
	var started atomic.Int64
	turns := make(chan struct{}, starting)
	// Real agents have their own processors. Thousands of runnable ones here would take seconds for each handshake.
	retries := turnstile.New(retrying)
	for i := range n {
		p.running.Go(func() {
			select {
			case turns <- struct{}{}:
			case <-ctx.Done():
				return
			}
			ready := sync.OnceFunc(func() { started.Add(1); <-turns })
			for again := true; again; again = sleep.For(ctx, rand.N(p.retryStagger())) {
				retries.Pass()
				p.failures.note(actor(i, ready))
			}
		})
	}
	return func() int { return n - int(started.Load()) }
}

// spareFiles are for all else that the process opens.
const spareFiles = 256

// watchingAgents is how many agents have watchers: as many as can. A subscriber needs a second connection, so watchers
// share one if the process has too few files.
func (e Estate) watchingAgents(files int) (int, error) {
	hosts, left := min(e.Agents, e.Watchers), files-spareFiles-e.Agents
	if left < 1 {
		return 0, fmt.Errorf("%d agents need more than %d open files: raise the limit with ulimit -n", e.Agents, files)
	}
	if e.Blocking {
		return hosts, nil
	}
	return hosts / divideUp(hosts, left), nil
}

// flip changes a check, and tells its agent.
func (p *play) flip(instance int, due time.Time) {
	p.ledger.flip(instance, due)
	select {
	case p.hosts[p.agentOf(instance)].changed <- struct{}{}:
	default:
	}
}

// churn changes checks at a fixed rate, whether or not the servers keep up, until stop is called.
func (p *play) churn(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for began, first, i := time.Now(), p.ledger.made(), 0; ctx.Err() == nil; i++ {
			due := began.Add(time.Duration(float64(i) / p.rate() * float64(time.Second)))
			if wait := time.Until(due); wait <= 0 || sleep.For(ctx, wait) {
				p.flip(p.order[(first+i)%p.Instances], due)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// awaitWrite tries to write a key at each server until one succeeds. The result is 1 until then.
func (p *play) awaitWrite(ctx context.Context, servers []*cluster.Process) (left func() int) {
	var written atomic.Bool
	for _, server := range servers {
		p.running.Go(func() {
			for again := true; again && !written.Load(); again = sleep.For(ctx, pollInterval) {
				if server.Call(ctx, "PUT", "/v1/kv/scale", nil, nil) == nil {
					written.Store(true)
				}
			}
		})
	}
	return func() int {
		if written.Load() {
			return 0
		}
		return 1
	}
}
