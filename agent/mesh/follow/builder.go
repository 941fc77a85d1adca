package follow

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// builder computes the state of a proxy from what is known. It asks for what it needs, and so finds out what to follow.
type builder struct {
	p       *proxy
	used    map[string]*source
	unknown unknowns
	// last is the state that this one continues. It is nil for the first one, which waits for all its configuration.
	last *state.Proxy
	// held tells that a gateway's change waits for the services behind it, and overdue that it has waited long enough.
	held, overdue bool
	// chains are those that the upstreams follow in this state.
	chains map[upstreamID]*entry.Chain
	// err says that the client may not have something that the proxy cannot do without.
	err error
	// ignores tells that the proxy cannot follow the router or splitter of a peer.
	ignores bool
}

// source returns the read of that name.
func (b *builder) source(key string, of subject, ask asker) *source {
	s := b.used[key]
	if s == nil {
		s = b.p.f.source(b.p, key, of, ask)
		b.used[key] = s
	}
	b.unknown.note(s)
	return s
}

// read follows a query in a datacenter; "": this one.
func (b *builder) read(datacenter string, q catalog.Query) *source {
	return b.readAs(b.p.Token, datacenter, q)
}

func (b *builder) readAs(token, datacenter string, q catalog.Query) *source {
	agent := b.p.f.agent
	key := string(wire.AppendQuery([]byte(token+"\x00"+datacenter+"\x00"), q))
	var restored refill
	return b.source(key, subjectOf(datacenter, q), func(ctx context.Context, after uint64) (any, uint64, error) {
		for wait := readWait; ; {
			resp := agent.Do(ctx, &wire.Request{Token: token, Datacenter: datacenter,
				Read: &wire.Read{Query: q, Consistency: wire.Stale, MinIndex: after, Wait: wait}})
			if resp.Code != wire.OK {
				return nil, 0, errorOf(resp)
			}
			after = max(1, resp.Answer.Index)
			if wait = restored.withholds(q, resp.Answer); wait == 0 {
				return resp.Answer.Value, after, nil
			}
		}
	})
}

// derive returns what make makes of a source's value; zero: there is none.
func derive[V, T any](s *source, key string, make func(V) T) (out T) {
	out, _ = s.derive(key, func(value any) any {
		v, ok := value.(V)
		if !ok {
			return nil
		}
		return make(v)
	}).(T)
	return out
}

func (b *builder) Entry(kind, name string) entry.Entry {
	return entryOf(b.readEntry(b.p.Token, kind, name))
}

func (b *builder) readEntry(token, kind, name string) *source {
	return b.readAs(token, "", &catalog.ConfigEntriesQuery{Kind: kind, Name: name, One: true})
}

func entryOf(s *source) entry.Entry {
	return derive(s, "", func(list []*catalog.ConfigEntry) entry.Entry {
		if len(list) == 0 {
			return nil
		}
		return list[0].Entry()
	})
}

// find returns the entry of a name and type; nil: there is none.
func find[T any](b *builder, kind, name string) *T {
	e, _ := any(b.Entry(kind, name)).(*T)
	return e
}

// build returns the state as far as it is known.
func (b *builder) build() (*state.Proxy, error) {
	if b.p.Calls != "" {
		return b.direct()
	}
	s, err := b.registration()
	if s == nil {
		return nil, err
	}
	config, global := b.withDefaults(s)
	cfg := &b.p.f.cfg
	p := &state.Proxy{Datacenter: cfg.Datacenter, Registration: state.Registration{Node: cmp.Or(b.p.Node, cfg.Node),
		ID: s.ID, Kind: s.Kind, Service: s.Service, Address: s.Address, Port: s.Port, SocketPath: s.SocketPath,
		TaggedAddresses: s.TaggedAddresses, Config: config, GlobalExtensions: global, NodeAddress: cfg.Address}}
	if b.p.Node == "" {
		p.Registration.IPv6, p.Registration.NoIPv4 = cfg.IPv6, cfg.NoIPv4
	} else { // no agent is there to say it
		p.Registration.IPv6 = state.IsIPv6(s.Address)
	}
	if b.resume(p); b.p.Bare {
		return p, nil
	}
	b.roots(p)
	p.Mesh = find[entry.Mesh](b, "mesh", "mesh")
	switch s.Kind {
	case catalog.KindProxy:
		b.sidecar(p)
	case catalog.KindIngressGateway:
		b.ingress(p)
	case catalog.KindTerminatingGateway:
		b.terminating(p)
	case catalog.KindAPIGateway:
		b.api(p)
	case catalog.KindMeshGateway:
		if b.meshGateway(p); s.ExposesServers() {
			p.MeshGateway.Exposed = b.exposedServers(p.Datacenter)
		}
	}
	if b.err != nil {
		return nil, b.err
	}
	return p, nil
}

// resume finds the state that p continues.
func (b *builder) resume(p *state.Proxy) {
	if last := b.p.state; last != nil && continues(last.Proxy, &p.Registration) { // only this goroutine writes it
		b.last = last.Proxy
	}
}

// need notes that the proxy gets no state if a read is denied or refused. Call it after the value is taken, so that a
// denial in between is not mistaken for an absent value.
func (b *builder) need(s *source) {
	if _, _, err := s.now(); isAnswer(err) {
		b.err = cmp.Or(b.err, err)
	}
}

// registration returns the proxy or gateway as it is registered.
func (b *builder) registration() (s *catalog.NodeService, err error) {
	if b.p.Proxy != "" {
		return &catalog.NodeService{ID: b.p.ID, Kind: catalog.KindProxy, Service: b.p.ID,
			Mesh: catalog.Mesh{Proxy: b.p.Proxy}}, nil
	}
	if b.p.Node != "" {
		from := b.read("", &catalog.NodeServicesQuery{Node: b.p.Node, Instance: b.p.ID})
		if n := derive(from, "", func(n *catalog.NodeServices) *catalog.NodeServices { return n }); n != nil {
			s = n.Instance(b.p.ID)
		}
		err = b.failure(from)
	} else {
		from := b.source("services", configuration, b.p.f.services())
		all := derive(from, "", func(all map[string]*catalog.NodeService) map[string]*catalog.NodeService { return all })
		if s, err = all[b.p.ID], b.failure(from); s == nil || b.p.Bare {
			// It may have been registered a moment ago. The source hears of that, too, and wakes the proxy then. But
			// nobody waits for a second bare state.
			if all, _, err := b.p.f.agent.Services(b.p.f.ctx); err == nil {
				s = all[b.p.ID]
			}
		}
	}
	if s == nil || s.Kind == "" {
		return nil, err
	}
	return s, nil
}

// failure says why something is not there; nil: nobody knows yet.
func (b *builder) failure(s *source) error {
	if _, answered, err := s.now(); !answered || err != nil {
		return err
	}
	return fmt.Errorf("%w: %s", ErrUnknown, b.p.ID)
}

// services follows the registrations of this agent.
func (f *Follower) services() asker {
	var changed <-chan struct{}
	return func(ctx context.Context, after uint64) (any, uint64, error) {
		if changed != nil {
			select {
			case <-changed:
			case <-ctx.Done():
				return nil, 0, ctx.Err()
			}
		}
		all, next, err := f.agent.Services(ctx)
		if changed = next; err != nil {
			changed = nil
		}
		return all, after + 1, err
	}
}

func (b *builder) roots(p *state.Proxy) {
	from := b.source("roots", configuration, func(ctx context.Context, after uint64) (any, uint64, error) {
		list, err := b.p.f.agent.Roots(ctx, after, readWait)
		return list.List, list.Index, err
	})
	p.Roots = derive(from, "", authority.Reported)
	b.need(from)
	for _, r := range p.Roots {
		if r.Active {
			p.TrustDomain = authority.TrustDomain(r.ExternalTrustDomain)
		}
	}
}

// leaf is the certificate of a service.
func (b *builder) leaf(service string) (*authority.Leaf, *source) {
	token, agent := b.p.Token, b.p.f.agent
	key := fmt.Sprintf("leaf %x %s", token, service)
	from := b.source(key, configuration, func(ctx context.Context, after uint64) (any, uint64, error) {
		l, err := agent.Leaf(ctx, token, service, after, readWait)
		if err != nil {
			return nil, 0, err
		}
		return l, l.ModifyIndex, nil
	})
	return derive(from, "", func(l *authority.Leaf) *authority.Leaf { return l }), from
}

// access says who may connect to a service. While that is not known, nobody may.
func (b *builder) access(service string) (state.Access, *source) {
	from := b.read("", &catalog.IntentionsQuery{Destination: service, Proxy: true})
	return derive(from, "access", b.accessOf), from
}

func (b *builder) accessOf(list []*catalog.Intention) state.Access {
	a := state.Access{DefaultAllow: b.p.f.cfg.DefaultAllow}
	for _, i := range list {
		s, jwt := i.Unfold()
		b.strict(i, s.Permissions)
		a.Intentions = append(a.Intentions, state.Intention{Source: s, JWT: jwt})
	}
	return a
}

// sidecar adds what the proxy of a service has to know.
func (b *builder) sidecar(p *state.Proxy) {
	c := &p.Registration.Config
	b.own(p, c.DestinationServiceName)
	access, from := b.access(c.DestinationServiceName)
	b.need(from)
	p.Access = access
	p.Access.Peers = b.callers(p, c.DestinationServiceName)
	b.providers(p, &p.Access)
	if d := find[entry.ServiceDefaults](b, "service-defaults", c.DestinationServiceName); d != nil {
		p.RateLimits = b.readableLimits(d)
	}
	for _, u := range c.Upstreams {
		switch {
		case u.DestinationName == "*":
		case u.DestinationPort != "":
			p.PortUpstreams = append(p.PortUpstreams, b.portUpstream(p, u))
		default:
			p.Upstreams = append(p.Upstreams, b.upstream(p, u))
		}
	}
	if c.Mode == "transparent" {
		b.reachable(p)
		b.reachablePorts(p)
	}
}

// own gives a proxy the certificate of a service.
func (b *builder) own(p *state.Proxy, service string) {
	leaf, from := b.leaf(service)
	b.need(from)
	p.Leaf = leaf
}

// providers adds the jwt-provider entries that the intentions of a service name.
func (b *builder) providers(p *state.Proxy, a *state.Access) {
	add := func(r *entry.JWTRequirement) {
		if r == nil {
			return
		}
		for _, one := range r.Providers {
			if e := find[entry.JWTProvider](b, "jwt-provider", one.Name); e != nil {
				if p.JWTProviders == nil {
					p.JWTProviders = map[string]*entry.JWTProvider{}
				}
				p.JWTProviders[one.Name] = e
			}
		}
	}
	for _, i := range a.Intentions {
		add(i.JWT)
		for _, permission := range i.Permissions {
			add(permission.JWT)
		}
	}
}

// chainQuery asks for the discovery chain of a service with what an upstream wants.
func (b *builder) chainQuery(u *catalog.Upstream) *catalog.ChainQuery {
	q := &catalog.ChainQuery{Service: u.DestinationName, Datacenter: cmp.Or(u.Datacenter, b.p.f.cfg.Datacenter),
		MeshGateway: u.MeshGateway.Mode}
	q.Protocol, _ = u.Config["protocol"].(string)
	if ms, ok := number(u.Config["connect_timeout_ms"]); ok {
		q.ConnectTimeout = time.Duration(ms) * time.Millisecond
	}
	return q
}

// chain follows that.
func (b *builder) chain(u *catalog.Upstream, trustDomain string) *entry.Chain {
	q := b.chainQuery(u)
	if u.DestinationPeer != "" {
		return chainAbroad(u, q, trustDomain)
	}
	return derive(b.read("", q), trustDomain, func(c *catalog.CompiledChain) *entry.Chain {
		if c.Err != "" {
			b.p.f.log.Warn("mesh: a service is unreachable, because its config entries conflict",
				"service", strings.ToLower(q.Service), "error", c.Err)
			return nil
		}
		chain, err := c.Unfold()
		if err != nil {
			return nil
		}
		b.readableRoutes(chain)
		return nameAbroad(chain, trustDomain)
	})
}

// number reads a number of JSON or HCL.
func number(v any) (int, bool) {
	switch v := v.(type) {
	case float64:
		return int(v), true
	case int:
		return v, true
	}
	return 0, false
}
