package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"concord/internal/sleep"
	"concord/internal/turnstile"
)

// play is the agents and watchers of one run.
type play struct {
	Estate
	servers  []string // their addresses for RPC
	ledger   *ledger
	agents   []*agent
	order    []int // in which the instances change
	failures failures
	running  sync.WaitGroup
}

func newPlay(e Estate, servers []string) *play {
	p := &play{Estate: e, servers: servers, ledger: newLedger(e), order: rand.New(rand.NewPCG(1, 1)).Perm(e.Instances)}
	for i := range e.Agents {
		p.agents = append(p.agents, p.newAgent(i))
	}
	return p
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

// starting is how many agents or watchers start at the same time. retrying is the width of their turnstile.
const starting, retrying = 256, 16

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

func (p *play) startAgents(ctx context.Context) (left func() int) {
	return p.start(ctx, p.Agents, func(i int, ready func()) error { return p.agents[i].run(ctx, ready) })
}

// startWatchers spreads the watchers over the first so many agents.
func (p *play) startWatchers(ctx context.Context, hosts int) (left func() int, err error) {
	watchers := make([]*watcher, p.Watchers)
	for i := range watchers {
		watchers[i] = p.newWatcher(i)
	}
	if p.Blocking {
		return p.start(ctx, p.Watchers, func(i int, ready func()) error {
			return watchers[i].block(ctx, &p.agents[i%hosts].link, ready)
		}), nil
	}
	conns := make([]*grpc.ClientConn, hosts)
	for i := range conns {
		if conns[i], err = p.agents[i].subscriptions(p.Estate); err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conns[i].Close() })
	}
	return p.start(ctx, p.Watchers, func(i int, ready func()) error {
		return watchers[i].subscribe(ctx, conns[i%hosts], ready)
	}), nil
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
	p.agents[p.agentOf(instance)].wake()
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
func (p *play) awaitWrite(ctx context.Context) (left func() int) {
	var written atomic.Bool
	for _, server := range p.servers {
		p.running.Go(func() {
			l := &link{route: route{addressOf(0), server}}
			for again := true; again && !written.Load(); again = sleep.For(ctx, pollInterval) {
				if writeKey(ctx, l) == nil {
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

func writeKey(ctx context.Context, l *link) error {
	s, err := l.open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	_, err = s.call("KVS.Apply", map[string]any{"Datacenter": datacenter, "Op": "set",
		"DirEnt": map[string]any{"Key": "scale"}})
	return err
}
