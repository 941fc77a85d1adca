package authority

import (
	"context"
	"slices"
	"sync"
	"time"

	"concord/agent/node/blocking"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
	"concord/internal/sys/sleep"
)

// Roots follows the roots for an agent, from the first question on. So services can verify each
// other while all servers are away.
type Roots struct {
	ctx     context.Context // ends with the agent
	servers Servers
	start   sync.Once

	mu      sync.Mutex
	known   RootList
	err     error         // why none are known
	changed chan struct{} // closed at the next change
}

// RootList are roots as they were at some time.
type RootList struct {
	List  []*catalog.Root
	Index uint64 // 0: none are known
	At    time.Time
	epoch catalog.Epoch
}

// Reported returns roots as clients get them, without their chains. A client trusts each certificate in a root's text,
// and the company's CA above a root has signed other CAs, too.
func Reported(stored []*catalog.Root) []*catalog.Root {
	list := WithChains(stored)
	for _, r := range list {
		r.RootCert = ca.First(r.RootCert)
	}
	return list
}

// WithChains returns roots as Consul's agents get them, whose Envoys need the chains for an export. The roots have the
// low 31 bits of their random serial numbers, because Consul's clients may read these into signed integers of 32 bits.
func WithChains(stored []*catalog.Root) []*catalog.Root {
	list := slices.Clone(stored)
	for i, r := range list {
		own := *r
		own.SerialNumber &= 1<<31 - 1
		list[i] = &own
	}
	return list
}

// NewRoots returns the roots as an agent knows them.
func NewRoots(ctx context.Context, servers Servers) *Roots {
	return &Roots{ctx: ctx, servers: servers, changed: make(chan struct{})}
}

// Now returns what the agent knows, and a channel that is closed at the next change. The first caller waits for it.
func (r *Roots) Now(ctx context.Context) (RootList, <-chan struct{}, error) {
	r.start.Do(func() { go r.follow() })
	for {
		r.mu.Lock()
		known, changed, err := r.known, r.changed, r.err
		r.mu.Unlock()
		if known.Index > 0 || err != nil {
			return known, changed, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return known, nil, ctx.Err()
		case <-r.ctx.Done():
			return known, nil, r.ctx.Err()
		}
	}
}

// Get returns the roots once their index is greater than after, in a new epoch, or after a time.
func (r *Roots) Get(ctx context.Context, after uint64, wait time.Duration) (RootList, error) {
	end := time.NewTimer(wait)
	defer end.Stop()
	for before := (catalog.Epoch{}); ; {
		known, changed, err := r.Now(ctx)
		if err != nil || after == 0 || known.Index > after || known.epoch.Replaces(before) {
			return known, err
		}
		before = known.epoch
		select {
		case <-changed:
		case <-end.C:
			return known, nil
		case <-ctx.Done():
			return known, ctx.Err()
		}
	}
}

func (r *Roots) follow() {
	q := blocking.Query{Do: r.servers.Do, Read: wire.Read{Query: &catalog.RootsQuery{}, Wait: tendEvery},
		Retry: 2 * retry}
	for resp := range q.Responses(r.ctx) {
		if resp.Code != wire.OK {
			r.tell(RootList{}, &Refusal{resp})
			q.MaxRetry = blocking.MaxRetryAfter(resp, retryMax)
			continue
		}
		list := resp.Answer.Value.([]*catalog.Root)
		if r.tell(RootList{list, resp.Answer.Index, time.Now(), resp.Answer.Epoch}, nil); len(list) == 0 {
			sleep.For(r.ctx, retry)
		}
	}
}

// tell takes over an answer. An error counts only while no roots are known.
func (r *Roots) tell(next RootList, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil && r.known.Index > 0 {
		return
	}
	same := next.Index == r.known.Index && next.epoch == r.known.epoch && r.err == nil && err == nil
	if r.known, r.err = next, err; same {
		return
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

func activeOf(list []*catalog.Root) *catalog.Root {
	for _, r := range list {
		if r.Active {
			return r
		}
	}
	return nil
}
