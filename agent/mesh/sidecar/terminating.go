package sidecar

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// terminating is a terminating gateway. It is the proxy of each service outside the mesh, and callers name the one
// that they want in TLS (SNI).
type terminating struct {
	p   *Proxy
	now atomic.Pointer[map[string]*inbound] // by those names

	services map[string]*outside // by their names
	tokens   map[string]*provider
}

// outside is a service that a terminating gateway stands for.
type outside struct {
	as    *state.Proxy // what a sidecar of the service would know
	who   *identity
	link  *origination        // nil: the service speaks no TLS
	exits map[string]*inbound // by their first names
}

// exit leads the callers that the intentions let in to the instances of such a service.
type exit struct {
	upstream
	balancer *entry.LoadBalancer
	timeouts decide.Timeouts
}

// terminate makes the proxy a terminating gateway.
func (p *Proxy) terminate(s *state.Proxy) (services, error) {
	if why := s.Terminating.Uncertified; len(why) > 0 {
		p.log.Warn("the gateway skips some services", "error", strings.Join(why, "; "))
	}
	g := running(p, &terminating{p: p})
	wanted, err := atPlaces(s, g)
	return wanted, errors.Join(err, g.set(s))
}

// set leaves out the services that the gateway cannot stand for. It ends the connections that lead nowhere any more.
func (g *terminating) set(s *state.Proxy) error {
	var failed []error
	var expiry time.Time
	all, names, kept := map[string]*outside{}, map[string]*inbound{}, map[*inbound]bool{}
	g.tokens = providers(g.tokens, s.JWTProviders)
	for _, o := range s.Terminating.Services {
		next, err := g.standFor(s, o, cmp.Or(g.services[o.Name], &outside{}))
		if err != nil {
			failed = append(failed, fmt.Errorf("the gateway does not route to %q: %w", o.Name, err))
			continue
		}
		all[o.Name] = next
		for _, e := range s.Exits(o) {
			in := next.exits[e.Names[0]]
			kept[in] = true
			for _, name := range e.Names {
				names[strings.ToLower(name)] = in
			}
		}
		if expiry.IsZero() || o.Leaf.ValidBefore.Before(expiry) {
			expiry = o.Leaf.ValidBefore
		}
	}
	if !expiry.IsZero() {
		g.p.metrics.expiry.Set(float64(expiry.Unix()))
	}
	g.now.Store(&names)
	for _, o := range g.services {
		for _, in := range o.exits {
			if !kept[in] {
				in.flows.close()
				in.app.Load().target.web.CloseIdleConnections()
			}
		}
	}
	g.services = all
	return errors.Join(failed...)
}

// standFor tells the exits of a service about its certificate, its callers and its instances.
func (g *terminating) standFor(s *state.Proxy, o *state.Outside, old *outside) (*outside, error) {
	next := &outside{who: old.who, exits: map[string]*inbound{}, as: &state.Proxy{TrustDomain: s.TrustDomain,
		Roots: s.Roots, Mesh: s.Mesh, Peers: s.Peers, Leaf: o.Leaf, Access: o.Access}}
	rules, err := decide.NewRules(o.Name, o.Access)
	if err == nil && !sameIdentity(old.as, next.as) {
		next.who, err = newIdentity(next.as)
	}
	if err == nil {
		next.link, err = g.p.originate(old.link, o.Link)
	}
	if err != nil {
		return nil, err
	}
	resolver := cmp.Or(o.Resolver, &entry.ServiceResolver{})
	way := &reach{link: next.link, protocol: o.Protocol, renames: o.Link.AutoHostRewrite,
		timeout: cmp.Or(time.Duration(resolver.ConnectTimeout),
			options(s.Registration.Config.Config).milliseconds("connect_timeout_ms", connectTimeout))}
	for _, e := range s.Exits(o) {
		in := cmp.Or(old.exits[e.Names[0]], &inbound{p: g.p, flows: flows{all: map[*flow]struct{}{}}})
		before := cmp.Or(in.app.Load(), &app{})
		a := &app{name: o.Name, identity: next.who, protocol: o.Protocol, target: before.target, sanitize: true,
			handshakeTimeout: handshakeTimeout, tokens: g.tokens, normalization: newNormalization(s),
			headers: g.p.gatewayHeaders(cmp.Or(o.Defaults, &entry.ServiceDefaults{}).MaxRequestHeadersKB),
			exit:    &exit{upstream{p: g.p, name: o.Name}, resolver.LoadBalancer, decide.ExitTimeouts(o.Resolver)}}
		if a.target == nil || before.protocol != a.protocol || old.link != next.link { // no old connection will do
			a.target = newTarget(a.protocol)
		}
		a.target.set(way, options(nil).health(resolver.LoadBalancer), e.Instances)
		a.exit.now.Store(&ways{protocol: a.protocol, targets: map[string]*target{"": a.target}})
		in.become(a, rules)
		next.exits[e.Names[0]] = in
	}
	return next, nil
}

func (g *terminating) mostHeaders() (most int) {
	for _, in := range *g.now.Load() {
		most = max(most, in.app.Load().headers)
	}
	return most
}

func (g *terminating) connect(l *listener, c *guarded) {
	name, first, err := wanted(l.ctx, c)
	in := (*g.now.Load())[strings.ToLower(name)]
	if err != nil || in == nil {
		g.p.metrics.refused.WithLabelValues("no such service").Inc()
		abort(c)
		return
	}
	in.connect(l, &guarded{Conn: &peeked{c, first}, closed: func() {}})
}

// ServeHTTP passes a request on to the service that its connection wanted.
func (g *terminating) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := r.Context().Value(connKey{}).(*ending).Conn.(*tls.Conn)
	in := (*g.now.Load())[strings.ToLower(c.ConnectionState().ServerName)]
	if in == nil {
		panic(http.ErrAbortHandler) // the service has left this moment
	}
	g.p.logged(in.app.Load().name, w, r, in.serve)
}

func (e *exit) serve(w http.ResponseWriter, r *http.Request) {
	now := e.now.Load()
	f := &forward{p: e.p, name: e.name, protocol: now.protocol, candidates: *now.plain(keyOf(e.balancer, w, r))}
	f.serveWithin(w, r, e.timeouts)
}
