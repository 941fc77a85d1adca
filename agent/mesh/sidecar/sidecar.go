// Package sidecar is the built-in proxy of the service mesh. It stands beside a service. Callers from the mesh reach
// the service through it by mutual TLS, if intentions allow it. The service reaches others at local addresses.
//
// It takes a agent/mesh/state.Proxy whenever something changes. Between two states it needs nobody, so traffic goes on while
// all servers are away.
package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/internal/loglimit"
)

const infoLevel = hclog.Info

// retirement is how long connections may go on after their upstream has left the configuration.
const retirement = 10 * time.Second

// Proxy is a running sidecar.
type Proxy struct {
	log     *loglimit.Log
	metrics *metrics
	listen  func(network, address, mode string) (net.Listener, error)
	book    atomic.Pointer[logbook]

	mu        sync.Mutex
	listeners map[address]*listener
	who       *identity
	from      *state.Proxy         // the state with the certificates in who
	behind    map[string]*upstream // the services behind the entrances of a gateway
	files     certificateFiles     // of those entrances

	headers int    // the limit for those of a request in bytes; 0: the usual one
	ignored string // the settings that the last warning named
	serves  bool   // Run said so
}

// address is where a listener is.
type address struct{ network, at, mode string }

// New returns a proxy that listens nowhere yet.
func New(log hclog.Logger) *Proxy {
	return &Proxy{log: loglimit.New(log), metrics: newMetrics(), listeners: map[address]*listener{}, listen: listen}
}

// Metrics serves what the proxy counts, in the format of Prometheus.
func (p *Proxy) Metrics() http.Handler {
	return promhttp.HandlerFor(p.metrics.registry, promhttp.HandlerOpts{})
}

// Set makes the proxy do what a state says. Connections that the state still allows go on. The error names everything
// that could not be done; the rest was.
func (p *Proxy) Set(s *state.Proxy) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.headers = options(s.Registration.Config.Config).headerLimit()
	p.warnOfIgnored(s)
	switch {
	case s.MeshGateway != nil:
		return p.lead(s)
	case s.Terminating != nil:
		return p.border(s, p.terminate)
	case s.Ingress != nil:
		return p.border(s, p.ingress)
	case s.API != nil:
		return p.border(s, p.api)
	}
	closed, guarded := p.withoutExtensions(s)
	if err := p.identify(s); err != nil {
		return errors.Join(guarded, err)
	}
	book := p.keepBook(s.Registration.Config.AccessLogs)
	p.metrics.of(cmp.Or(s.Registration.Config.DestinationServiceName, s.Registration.Service))
	wanted := map[address]func(service) (service, error){}
	public := func(old service) (service, error) {
		in, ok := old.(*inbound)
		if !ok {
			in = &inbound{p: p, flows: flows{all: map[*flow]struct{}{}}}
		}
		return in, in.set(p.who, s)
	}
	if at, ok := publicAddress(s); ok {
		wanted[at] = public
	}
	for _, u := range s.AllUpstreams() {
		for _, at := range upstreamAddresses(&s.Registration, &u.Upstream) {
			wanted[at] = func(old service) (service, error) {
				up, ok := old.(*upstream)
				if !ok || up.name != u.Label() {
					up = &upstream{p: p, name: u.Label()}
				}
				return up, up.set(p.who, u)
			}
		}
	}
	for _, at := range transparentAddresses(&s.Registration) {
		wanted[at] = func(old service) (service, error) {
			t, ok := old.(*transparent)
			if !ok {
				t = &transparent{p: p}
			}
			return t, t.set(p.who, s)
		}
	}
	for i := range s.Registration.Config.Expose.Paths {
		path := &s.Registration.Config.Expose.Paths[i]
		wanted[exposedAddress(s, path)] = func(old service) (service, error) {
			e, ok := old.(*exposed)
			if !ok {
				e = &exposed{p: p}
			}
			e.set(s, path)
			return e, nil
		}
	}
	return errors.Join(guarded, book, p.open(without(wanted, closed)))
}

// lead makes the proxy a mesh gateway, which needs no certificate.
func (p *Proxy) lead(s *state.Proxy) error {
	book := p.keepBook(s.Registration.Config.AccessLogs)
	p.metrics.of(s.Registration.Service)
	g := running(p, &gateway{p: p})
	if err := g.set(s); err != nil {
		return errors.Join(book, err)
	}
	wanted, err := atPlaces(s, g)
	return errors.Join(book, err, p.open(wanted))
}

// identify takes the certificates of a state, if they are others.
func (p *Proxy) identify(s *state.Proxy) error {
	if sameIdentity(p.from, s) {
		return nil
	}
	who, err := newIdentity(s)
	if err != nil {
		return err
	}
	p.who, p.from = who, s
	p.metrics.expiry.Set(float64(s.Leaf.ValidBefore.Unix()))
	return nil
}

// sameIdentity tells whether two states agree on certificates and on TLS. The old one may be nil.
func sameIdentity(old, s *state.Proxy) bool {
	return old != nil && reflect.DeepEqual(old.Leaf, s.Leaf) && reflect.DeepEqual(old.Roots, s.Roots) &&
		reflect.DeepEqual(old.Mesh, s.Mesh) && reflect.DeepEqual(old.Peers, s.Peers) &&
		reflect.DeepEqual(old.Access.Peers, s.Access.Peers)
}

// open opens the listeners that are wanted, and closes the others.
func (p *Proxy) open(wanted map[address]func(service) (service, error)) error {
	var failed []error
	for at := range p.listeners {
		if wanted[at] == nil {
			p.retire(at)
		}
	}
	for at, change := range wanted {
		l := p.listeners[at]
		var old service
		if l != nil {
			old = l.service
		}
		next, err := change(old)
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", at.at, err))
			continue
		}
		if old == next {
			l.limitHeaders(p.headersOf(next))
			continue
		}
		if l != nil {
			p.retire(at)
		}
		socket, err := p.listen(at.network, at.at, at.mode)
		if err != nil {
			failed = append(failed, err)
			continue
		}
		limit := func() int { return maxConnections }
		if in, ok := next.(*inbound); ok {
			limit = func() int { return in.app.Load().maxConnections }
		}
		p.listeners[at] = newListener(socket, next, limit, p.metrics.refused.WithLabelValues("full").Inc,
			p.headersOf(next))
	}
	return errors.Join(failed...)
}

// retire closes a listener that no state wants any more. What goes on there has a little time to end.
func (p *Proxy) retire(at address) {
	l := p.listeners[at]
	delete(p.listeners, at)
	l.close()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), retirement)
		defer cancel()
		l.drain(ctx)
	}()
}

// publicAddress is where callers from the mesh connect; false: the proxy only has upstreams.
func publicAddress(s *state.Proxy) (address, bool) {
	r, o := &s.Registration, options(s.Registration.Config.Config)
	if r.SocketPath != "" {
		return address{network: "unix", at: r.SocketPath}, true
	}
	port := o.number("bind_port", r.Port)
	return address{network: "tcp", at: net.JoinHostPort(o.text("bind_address", cmp.Or(r.Address, r.Everywhere())),
		strconv.Itoa(port))}, port != 0
}

// upstreamAddresses are where the service finds an upstream; none: only transparent proxies lead there.
func upstreamAddresses(r *state.Registration, u *catalog.Upstream) []address {
	switch {
	case u.LocalBindSocketPath != "":
		return []address{{"unix", u.LocalBindSocketPath, u.LocalBindSocketMode}}
	case u.LocalBindPort == 0:
		return nil
	}
	return atPort(r.LocalHosts(u.LocalBindAddress), u.LocalBindPort)
}

func atPort(hosts []string, port int) (all []address) {
	for _, host := range hosts {
		all = append(all, address{network: "tcp", at: net.JoinHostPort(host, strconv.Itoa(port))})
	}
	return all
}

// Stop accepts no more connections. Those that stand may end within a time.
func (p *Proxy) Stop(within time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	var all sync.WaitGroup
	for _, l := range p.listeners {
		l.close()
		all.Go(func() { l.drain(ctx) })
	}
	all.Wait()
	clear(p.listeners)
	p.book.Swap(nil).close()
}
