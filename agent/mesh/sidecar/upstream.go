package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// upstream is a service that the proxy makes reachable at a local address.
type upstream struct {
	p    *Proxy
	name string
	now  atomic.Pointer[ways]
}

// ways say where the connections of an upstream go now.
type ways struct {
	protocol string
	chain    *decide.Chain // nil for a prepared query
	targets  map[string]*target
	// These are as in state.Upstream.
	port       string
	otherPorts []int
}

// http tells whether the upstream has requests that can be routed one by one.
func (w *ways) http() bool { return entry.SpeaksHTTP(w.protocol) }

// set tells the upstream where its connections go from now on.
func (u *upstream) set(who *identity, s *state.Upstream) error {
	o := options(s.Config)
	next := &ways{protocol: o.text("protocol", "tcp"), targets: map[string]*target{}}
	next.port, next.otherPorts = s.Port, s.OtherPorts
	old := u.now.Load()
	add := func(id string, r *reach, b *entry.LoadBalancer) {
		r.who, r.protocol, r.limits = who, next.protocol, o.limits()
		r.port = s.Port
		t := next.targets[id]
		if old != nil && old.protocol == next.protocol && old.port == next.port {
			t = old.targets[id]
		}
		if t == nil {
			t = newTarget(next.protocol)
		}
		t.set(r, o.health(b), s.Endpoints[id])
		next.targets[id] = t
	}
	if s.Chain == nil {
		identities := s.Identities
		if s.Endpoints[""] == nil && old != nil && old.targets[""] != nil { // They belong to the instances that it keeps.
			identities = old.targets[""].now.Load().identities
		}
		add("", &reach{identities: identities, timeout: o.milliseconds("connect_timeout_ms", connectTimeout)}, nil)
		u.now.Store(next)
		return nil
	}
	chain, err := decide.NewChain(s.Chain)
	if err != nil {
		return err
	}
	next.chain, next.protocol = chain, cmp.Or(s.Chain.Protocol, next.protocol)
	balancers := map[string]*entry.LoadBalancer{}
	for _, n := range s.Chain.Nodes {
		if n.Resolver != nil {
			balancers[n.Resolver.Target] = n.LoadBalancer
		}
	}
	for id, t := range s.Chain.Targets {
		add(id, &reach{sni: t.SNI, service: t.Service, dc: t.Datacenter, peer: t.Peer,
			timeout: cmp.Or(time.Duration(t.ConnectTimeout), connectTimeout)}, balancers[id])
	}
	u.now.Store(next)
	return nil
}

func (u *upstream) connect(l *listener, c *guarded) {
	if u.now.Load().http() {
		l.http(c)
		return
	}
	u.carry(l, c, "")
}

// carry passes a connection on to an instance. identity is that of the caller, if it has one.
func (u *upstream) carry(l *listener, c net.Conn, identity string) {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	there, m, err := u.dial(ctx, balance.Key(hostPart(c.RemoteAddr())))
	if err != nil {
		u.p.log.Warn("upstream cannot be reached", "upstream", u.name, "error", err)
		u.p.metrics.failed.WithLabelValues(u.name).Inc()
		abort(c)
		return
	}
	defer m.Done(time.Now(), balance.Served)
	defer context.AfterFunc(l.ctx, func() { abort(c); abort(there) })()
	u.p.carry(u.name, m.Endpoint.Address, identity, c, there)
}

func hostPart(a net.Addr) string {
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}

const (
	// maxAttempts bounds how many instances are tried for a connection or request.
	maxAttempts = 6
	// impatience is how long the proxy waits for an instance before it also tries the next one.
	impatience = 250 * time.Millisecond
)

// noInstance is the error of an upstream without anything to connect to.
type noInstance struct{ name string }

func (e *noInstance) Error() string {
	return fmt.Sprintf("there is no healthy instance of %s: look at its health checks", e.name)
}

// candidates are the instances that may serve a connection, best first.
type candidates struct {
	targets []*target
	key     uint64
	tried   []*balance.Member
	rest    bool // also those that were given up
}

// next chooses an instance; nil: all were tried.
func (c *candidates) next() (*target, *balance.Member) {
	for {
		for _, t := range c.targets {
			if m := t.pool.Pick(time.Now(), c.key, c.tried, c.rest); m != nil {
				c.tried = append(c.tried, m)
				return t, m
			}
		}
		if c.rest {
			return nil, nil
		}
		c.rest = true
	}
}

// failOver puts a target behind all others.
func (c *candidates) failOver(from *target) {
	c.targets = append(slices.DeleteFunc(c.targets, func(t *target) bool { return t == from }), from)
}

// order lists the targets of a resolver, in the order in which they are tried.
func (w *ways) order(r *entry.ChainResolver) (list []*target) {
	for _, id := range r.Order() {
		if t := w.targets[id]; t != nil && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	return list
}

// plain are the candidates for a connection without requests.
func (w *ways) plain(key uint64) *candidates {
	if w.chain == nil {
		return &candidates{targets: []*target{w.targets[""]}, key: key}
	}
	way, ok := w.chain.Plain()
	if !ok {
		return &candidates{}
	}
	return &candidates{targets: w.order(way.Resolver.Resolver), key: key}
}

type attempt struct {
	conn   net.Conn
	member *balance.Member
	err    error
}

// dial connects to an instance. If one does not answer soon, it tries others, too: the first connection counts.
func (u *upstream) dial(ctx context.Context, key uint64) (net.Conn, *balance.Member, error) {
	client := ctx
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	can, results, running := u.now.Load().plain(key), make(chan attempt, maxAttempts), 0
	start := func() bool {
		if len(can.tried) >= maxAttempts {
			return false
		}
		t, m := can.next()
		if m == nil {
			return false
		}
		running++
		begun := time.Now()
		go func() {
			c, err := t.dial(ctx, m.Endpoint.Address)
			switch late := time.Since(begun) >= impatience; {
			case err != nil && (client.Err() != nil || ctx.Err() != nil && !late || errors.Is(err, errFull)):
				m.Done(time.Now(), balance.Unknown)
			case err != nil:
				m.Done(time.Now(), balance.Unreachable)
			default:
				m.Connected()
			}
			results <- attempt{c, m, err}
		}()
		return true
	}
	if !start() {
		return nil, nil, &noInstance{u.name}
	}
	var first error
	for {
		alarm := time.NewTimer(impatience)
		select {
		case r := <-results:
			alarm.Stop()
			running--
			if r.err == nil {
				go dismiss(results, running)
				return r.conn, r.member, nil
			}
			first = cmp.Or(first, r.err)
			if !start() && running == 0 {
				return nil, nil, first
			}
		case <-alarm.C:
			start()
		case <-ctx.Done():
			alarm.Stop()
			go dismiss(results, running)
			return nil, nil, ctx.Err()
		}
	}
}

// dismiss closes the connections that came too late.
func dismiss(results <-chan attempt, running int) {
	for range running {
		if r := <-results; r.err == nil {
			r.conn.Close()
			r.member.Done(time.Now(), balance.Unknown)
		}
	}
}
