package sidecar

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"

	"concord/agent/mesh/state"
	"concord/catalog"
)

// transparent gets all connections of a service, because the machine redirects them. It finds out where they wanted to
// go.
type transparent struct {
	p   *Proxy
	now atomic.Pointer[destinations]
}

// destinations are the services of the mesh by their addresses.
type destinations struct {
	upstreams map[caught]*upstream
	at        map[netip.Addr]*upstream
	meshOnly  bool // connections to other addresses are refused
}

// caught identifies an upstream, or a single instance of it that clients dial directly.
type caught struct {
	catalog.UpstreamKey
	instance string
}

const usualOutbound = 15001

// transparentAddresses are where redirected connections arrive; none: the proxy is not transparent.
func transparentAddresses(r *state.Registration) []address {
	if r.Config.Mode != "transparent" {
		return nil
	}
	return atPort(r.Loopbacks(), cmp.Or(r.Config.TransparentProxy.OutboundListenerPort, usualOutbound))
}

func (t *transparent) set(who *identity, s *state.Proxy) error {
	old, next := t.now.Load(), &destinations{upstreams: map[caught]*upstream{}, at: map[netip.Addr]*upstream{}}
	next.meshOnly = s.Mesh != nil && s.Mesh.TransparentProxy.MeshDestinationsOnly
	add := func(key caught, u *state.Upstream, addresses ...string) error {
		up := &upstream{p: t.p, name: u.Label()}
		if old != nil && old.upstreams[key] != nil {
			up = old.upstreams[key]
		}
		if err := up.set(who, u); err != nil {
			return err
		}
		next.upstreams[key] = up
		for _, text := range addresses {
			if ip, err := netip.ParseAddr(text); err == nil {
				next.at[ip] = up
			}
		}
		return nil
	}
	for _, u := range s.AllUpstreams() {
		if u.Chain == nil || u.DestinationPort != "" && len(u.Chain.AutoVirtualIPs) == 0 {
			continue
		}
		if u.Destination != nil {
			t.p.log.Warn("only Envoy routes the addresses of a Destination to its terminating gateway: "+
				"they are treated like any address outside the mesh", "service", u.DestinationName)
		}
		key, virtual := u.Key(s.Datacenter), u.VirtualAddresses()
		if key.Datacenter != "" { // its chain has the addresses of the local service of that name
			virtual = nil
		}
		if err := add(caught{key, ""}, u, virtual...); err != nil {
			return err
		}
		for id, list := range u.Endpoints {
			for _, e := range list {
				if !e.DialedDirectly {
					continue
				}
				alone := *u
				alone.Endpoints = map[string][]state.Endpoint{id: {e}}
				if err := add(caught{key, place(e)}, &alone, e.Address); err != nil {
					return err
				}
			}
		}
	}
	t.now.Store(next)
	return nil
}

func (t *transparent) connect(l *listener, c *guarded) {
	to, err := originalDestination(c.Conn)
	if err != nil {
		t.p.log.Warn("closed a connection that was not redirected, because it has no original destination",
			"error", err)
		abort(c)
		return
	}
	now := t.now.Load()
	if up := now.at[to.Addr()]; up != nil {
		if slices.Contains(up.now.Load().otherPorts, int(to.Port())) {
			t.p.log.Warn("refused a connection, because this virtual IP routes to the default port only: "+
				"use PORT.SERVICE.virtual.consul",
				"service", up.name, "port", to.Port())
			abort(c)
			return
		}
		c.to = up
		up.connect(l, c)
		return
	}
	if now.meshOnly {
		t.p.log.Warn("refused a connection, because only destinations in the mesh are allowed", "address", to)
		abort(c)
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, connectTimeout)
	defer cancel()
	there, err := dial(ctx, to.String())
	if err != nil {
		abort(c)
		return
	}
	defer context.AfterFunc(l.ctx, func() { abort(c); abort(there) })()
	t.p.carry("outside", to.String(), "", c, there)
}

// ServeHTTP passes a request on to the upstream that its connection wanted.
func (t *transparent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Context().Value(connKey{}).(*guarded).to.ServeHTTP(w, r)
}
