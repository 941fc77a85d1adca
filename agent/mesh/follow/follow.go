// Package follow keeps what the proxies of the service mesh have to know true. It follows the reads of an agent that a
// proxy's configuration depends on. All who ask for the same proxy share that, and so do proxies with the same
// upstreams. While no server answers, proxies go on with what they know.
package follow

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/loglimit"
)

// Agent is what a Follower needs of its agent. Servers decide what the token of a request may read.
type Agent interface {
	// Do sends a request to a node that can answer it.
	Do(ctx context.Context, req *wire.Request) *wire.Response
	// Services are those that are registered with the agent. The channel is closed at the next change.
	Services(ctx context.Context) (map[string]*catalog.NodeService, <-chan struct{}, error)
	// Roots and Leaf are as in package authority. The token is a fingerprint.
	Roots(ctx context.Context, after uint64, wait time.Duration) (authority.RootList, error)
	Leaf(ctx context.Context, token, service string, after uint64, wait time.Duration) (*authority.Leaf, error)
	// Renew makes the agent get another certificate for a service.
	Renew(service string)
}

// Config says how the agent is set up.
type Config struct {
	Datacenter, Node string
	Address          string // of the node: health checks may come from there
	IPv6, NoIPv4     bool   // as in state.Registration, for the proxies of this agent
	// DefaultAllow tells that services may connect if no intention says otherwise.
	DefaultAllow bool
	Log          hclog.Logger
}

// Key names a proxy or gateway, and who asks.
type Key struct {
	Node  string // that the proxy is registered at; empty: this agent's
	ID    string
	Token string // a catalog.Fingerprint
	// Proxy is the configuration of a proxy that is not registered. Others do not find it, and it has the ID for itself.
	Proxy catalog.Proxy
	// Calls are what a program without a proxy asks for, with blanks between them: services that it calls, and its own
	// listeners. Then there is no ID. As is the service whose certificate it has; empty: it has none.
	Calls, As string
	// Bare asks only for the registration with its defaults, which waits for no certificate and no upstream.
	Bare bool
}

// maxProxies bounds the proxies that an agent follows.
const maxProxies = 16 << 10

var (
	// ErrTooMany tells that the agent follows enough proxies.
	ErrTooMany = fmt.Errorf("this agent serves %d proxies already: use another one", maxProxies)
	// ErrUnknown tells that no proxy or gateway has the ID.
	ErrUnknown = errors.New("unknown proxy service ID")
)

// Follower keeps the states of proxies.
type Follower struct {
	cfg   Config
	agent Agent
	ctx   context.Context // ends with the agent
	log   *loglimit.Log

	mu      sync.Mutex
	sources map[string]*source
	proxies map[Key]*proxy
	recent  map[string]*State // by service and token: what other proxies may share
}

// New returns a Follower that works until ctx ends.
func New(ctx context.Context, cfg Config, agent Agent) *Follower {
	return &Follower{cfg: cfg, agent: agent, ctx: ctx, log: loglimit.New(cfg.Log), sources: map[string]*source{},
		proxies: map[Key]*proxy{}, recent: map[string]*State{}}
}

// State is what a proxy had to know at some time, or why nobody knows that.
type State struct {
	Proxy *state.Proxy
	Err   error
	// Index grows with each state of a proxy. It is a time in microseconds, so it also does after a restart of the agent.
	Index  uint64
	shared *shared
}

// shared is what was made of a state. States that only differ in the name of the proxy have it in common.
type shared struct {
	once  sync.Once
	value any
}

// Derive returns what make makes of the state. It does that once, for all proxies that need the same.
func (s *State) Derive(make func(*state.Proxy) any) any {
	s.shared.once.Do(func() { s.shared.value = make(s.Proxy) })
	return s.shared.value
}

// View follows one proxy.
type View struct{ p *proxy }

// Follow begins to follow a proxy. The caller has to Close the view.
func (f *Follower) Follow(k Key) (*View, error) {
	if k.Node == f.cfg.Node {
		k.Node = ""
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.proxies[k]
	if p == nil {
		if len(f.proxies) >= maxProxies {
			return nil, ErrTooMany
		}
		p = &proxy{Key: k, f: f, woken: make(chan struct{}, 1), changed: make(chan struct{})}
		ctx, cancel := context.WithCancel(f.ctx)
		p.cancel = cancel
		f.proxies[k] = p
		go p.run(ctx)
	}
	if p.views++; p.end != nil {
		p.end.Stop()
	}
	return &View{p}, nil
}

// Now returns the present state, and a channel that is closed at the next one. nil: none is known yet.
func (v *View) Now() (*State, <-chan struct{}) {
	v.p.mu.Lock()
	defer v.p.mu.Unlock()
	return v.p.state, v.p.changed
}

// firstWait is how long a client waits for the first state.
const firstWait = 10 * time.Second

// Next returns the state once its index is greater than after, or the present one after a time.
func (v *View) Next(ctx context.Context, after uint64, wait time.Duration) (*State, error) {
	s, changed := v.present(ctx)
	if s == nil {
		wait = max(wait, firstWait)
	}
	end := time.NewTimer(wait)
	defer end.Stop()
	for ; s == nil || s.Index <= after; s, changed = v.present(ctx) {
		select {
		case <-changed:
		case <-end.C:
			if s, _ = v.present(ctx); s == nil {
				return nil, errNothing
			}
			return s, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s, nil
}

// present is Now, but without an ErrUnknown that a registration with the agent has outdated.
func (v *View) present(ctx context.Context) (*State, <-chan struct{}) {
	s, changed := v.Now()
	if s != nil && errors.Is(s.Err, ErrUnknown) && v.p.Node == "" {
		if all, _, err := v.p.f.agent.Services(ctx); err == nil && all[v.p.ID] != nil && all[v.p.ID].Kind != "" {
			return nil, changed
		}
	}
	return s, changed
}

var errNothing = errors.New("the proxy's configuration has not arrived from the servers yet: try again")

// linger is how long an agent goes on to follow a proxy that nobody asks for. So a proxy can start again while all
// servers are away, and one that retries its first request does not begin all reads again.
const linger = 5 * time.Minute

// Close ends the view.
func (v *View) Close() {
	f := v.p.f
	f.mu.Lock()
	defer f.mu.Unlock()
	if v.p.views--; v.p.views > 0 {
		return
	}
	wait := linger
	// A stranger may name any number of proxies that nobody has. A bare state has only reads that the whole state keeps.
	if !v.p.exists.Load() || v.p.Bare {
		wait = 0
	}
	v.p.end = time.AfterFunc(wait, func() { f.end(v.p) })
}

// end stops to follow a proxy, unless a client has asked for it again.
func (f *Follower) end(p *proxy) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p.views == 0 {
		p.cancel()
		delete(f.proxies, p.Key)
	}
}

// source returns what follows a read for a proxy, and begins to follow it if it is new.
func (f *Follower) source(p *proxy, key string, of subject, ask asker) *source {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.sources[key]
	if s == nil {
		ctx, cancel := context.WithCancel(f.ctx)
		s = &source{ask: ask, subject: of, cancel: cancel, users: map[*proxy]struct{}{}}
		f.sources[key] = s
		if of == remoteEndpoints {
			time.AfterFunc(patience, func() {
				s.overdue.Store(true)
				f.wake(s)
			})
		}
		go s.follow(ctx, func() { f.wake(s) })
	}
	s.users[p] = struct{}{}
	return s
}

func (f *Follower) wake(s *source) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for p := range s.users {
		select {
		case p.woken <- struct{}{}:
		default:
		}
	}
}

// share gives a new state what was made of an equal one.
func (f *Follower) share(token string, s *State) {
	r := &s.Proxy.Registration
	key := r.Service + "\x00" + token
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := f.recent[key]; last != nil {
		a, b := *last.Proxy, *s.Proxy
		a.Registration.Node, a.Registration.ID = r.Node, r.ID
		if reflect.DeepEqual(a, b) {
			s.shared = last.shared
			return
		}
	}
	if len(f.recent) >= maxProxies {
		clear(f.recent)
	}
	f.recent[key] = s
}
