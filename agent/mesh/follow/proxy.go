package follow

import (
	"cmp"
	"context"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"concord/catalog/entry"
)

const (
	// patience is how long a first state waits for endpoints, a gateway's change for the services behind it, and anything
	// for another datacenter.
	patience = 3 * time.Second
	// grace is how long a later state waits for new reads, so that an ordinary change arrives in one piece. It is short,
	// because that state may have a deny.
	grace = 300 * time.Millisecond
)

// proxy follows one proxy or gateway.
type proxy struct {
	Key
	f       *Follower
	cancel  context.CancelFunc
	woken   chan struct{}
	views   int                // the Follower's lock guards these
	end     *time.Timer        // set while there are no views
	used    map[string]*source // by key
	named   string             // the DNS names for which it has asked for another certificate
	ignores atomic.Bool        // as in builder
	exists  atomic.Bool        // it is registered, and the client has not been denied its state
	// chains are those that the upstreams followed in the last build.
	chains map[upstreamID]*entry.Chain

	mu      sync.Mutex
	state   *State
	changed chan struct{}
}

// run computes the state again whenever something that it depends on changes.
func (p *proxy) run(ctx context.Context) {
	defer p.uses(nil)
	var missing lack
	var since time.Time // when missing last changed
	var due time.Time   // when a gateway's change stops waiting; zero: none waits
	for ctx.Err() == nil {
		b := &builder{p: p, used: map[string]*source{}, chains: map[upstreamID]*entry.Chain{}}
		b.overdue = !due.IsZero() && time.Until(due) <= 0
		next := &State{}
		next.Proxy, next.Err = b.build()
		p.uses(b.used)
		p.chains = b.chains
		p.ignores.Store(b.ignores)
		p.exists.Store(next.Proxy != nil)
		if !b.held {
			due = time.Time{}
		} else if due.IsZero() {
			due = time.Now().Add(patience)
		}
		if now := b.lack(); now != missing {
			missing, since = now, time.Now()
		}
		if missing == firstConfiguration {
			next = &State{Err: cmp.Or(next.Err, b.unknown.cause)}
		}
		var late <-chan time.Time
		if left := missing.delay() - time.Since(since); left > 0 {
			late = time.After(left)
		} else if next.Proxy != nil || next.Err != nil {
			p.tell(next)
			if b.held {
				late = time.After(time.Until(due))
			}
		}
		select {
		case <-ctx.Done():
		case <-p.woken:
		case <-late:
		}
	}
}

// lack is what a state that was just built is missing.
type lack int

const (
	nothing lack = iota
	// firstConfiguration is missing in a first state. The proxy never gets that state, and is only told why it waits.
	firstConfiguration
	// firstEndpoints are all that a first state is missing.
	firstEndpoints
	// laterReads are missing in a later state, which has the last version of the parts that depend on them.
	laterReads
)

func (b *builder) lack() lack {
	switch {
	case b.unknown.total() == 0:
		return nothing
	case b.last != nil:
		return laterReads
	case b.unknown.configuration > 0:
		return firstConfiguration
	}
	return firstEndpoints
}

// delay is how long a state waits for what it is missing.
func (l lack) delay() time.Duration {
	switch l {
	case nothing:
		return 0
	case laterReads:
		return grace
	}
	return patience
}

// tell makes a state the present one, if it is another one.
func (p *proxy) tell(next *State) {
	last := p.state // only this goroutine writes it
	if last != nil && reflect.DeepEqual(last.Proxy, next.Proxy) && reflect.DeepEqual(last.Err, next.Err) {
		return
	}
	if next.shared = new(shared); next.Proxy != nil && !p.Bare {
		p.f.share(p.Token, next)
	}
	next.Index = uint64(time.Now().UnixMicro())
	if last != nil {
		next.Index = max(next.Index, last.Index+1)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state = next
	close(p.changed)
	p.changed = make(chan struct{})
}

// uses notes which sources the proxy needs from now on, and ends those that nobody does.
func (p *proxy) uses(now map[string]*source) {
	p.f.mu.Lock()
	defer p.f.mu.Unlock()
	for key, s := range p.used {
		if now[key] != nil {
			continue
		}
		if delete(s.users, p); len(s.users) == 0 {
			s.cancel()
			delete(p.f.sources, key)
		}
	}
	p.used = now
}
