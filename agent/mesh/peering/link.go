package peering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	messages "concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// link is the connection to another cluster. Each side shows its services, and takes over those of the other one.
type link struct {
	k    *Keeper
	conn *wire
	stop context.CancelCauseFunc
	done chan struct{}
	news chan struct{} // has an element if an announcement is due

	name, id, key string
	dials         bool
	external      []string        // stored when the link began: see Keeper.admit
	peering       catalog.Peering // as it was written last; only greet uses it
	epoch         catalog.Epoch   // of this cluster when the link began
	forgotten     atomic.Bool     // the peering was deleted here

	mu     sync.Mutex
	status messages.PeerLink
}

// Bounds of what another cluster can make this one do and keep.
const (
	maxServices = 8192
	maxShown    = 64 << 20 // bytes of all services of a cluster
	changes     = 100      // a second, after changesAtOnce
	atOnce      = 2000
)

var (
	errReplaced  = errors.New("the peering was replaced, or another connection took the place of this one")
	errDeposed   = errors.New("this server is no longer the leader, or its state is behind")
	errTooMuch   = fmt.Errorf("the other cluster exports more than %d services or %d MiB", maxServices, maxShown>>20)
	errForgotten = errors.New("the peering was deleted here")
)

// converse exchanges services until one side ends the connection, or the context does. hello is what the other side
// began with.
func (k *Keeper) converse(ctx context.Context, conn *wire, p *catalog.Peering, hello *frame) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	now, err := k.ask(ctx, &catalog.PeeringsQuery{Name: p.Name}, 0)
	if err != nil {
		return err
	}
	l := &link{k: k, conn: conn, stop: stop, done: make(chan struct{}), name: p.Name, id: p.ID, key: p.Key,
		dials: p.Dials(), epoch: now.Epoch, news: make(chan struct{}, 1), external: p.PeerServerAddresses,
		peering: *p, status: messages.PeerLink{Name: p.Name, Connected: true}}
	defer close(l.done)
	k.enter(l)
	defer k.leave(l)
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := l.greet(ctx, hello); err != nil && !l.deleted(ctx) {
		return err
	}
	k.cfg.Log.Info("peering: connected to another cluster", "peer", p.Name, "datacenter", hello.Datacenter)
	g, all := errgroup.WithContext(ctx)
	for _, part := range []func(context.Context) error{l.receive, l.watch, l.pulsate, l.announce} {
		g.Go(func() error { return part(all) })
	}
	for _, q := range l.announced() {
		g.Go(func() error { return l.notice(all, q) })
	}
	g.Go(func() error { return l.export(all, g) })
	context.AfterFunc(all, func() { conn.Close() })
	err = g.Wait()
	switch why := context.Cause(ctx); {
	case l.forgotten.Load():
		return nil
	case why != nil:
		return why
	}
	return err
}

// enter makes this the only connection for its peering. It waits for an older one, whose changes would come late.
func (k *Keeper) enter(l *link) {
	k.mu.Lock()
	old := k.links[l.name]
	k.links[l.name] = l
	delete(k.failed, l.name)
	k.mu.Unlock()
	if old != nil {
		old.stop(errReplaced)
		<-old.done
	}
}

func (k *Keeper) leave(l *link) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.links[l.name] == l {
		delete(k.links, l.name)
	}
}

// greet notes where the other side is. The side that dialled also learns how to reach the other one from now on.
func (l *link) greet(ctx context.Context, hello *frame) error {
	next := l.peering
	next.State, next.Remote.Datacenter = catalog.PeeringActive, cmp.Or(hello.Datacenter, next.Remote.Datacenter)
	if next.Dials() && len(hello.Addresses) > 0 && len(hello.Roots) > 0 {
		next.PeerServerAddresses, next.PeerCAPems = hello.Addresses, hello.Roots
	}
	if next.State == l.peering.State && next.Remote == l.peering.Remote &&
		slices.Equal(next.PeerServerAddresses, l.peering.PeerServerAddresses) &&
		slices.Equal(next.PeerCAPems, l.peering.PeerCAPems) {
		return nil
	}
	if err := l.k.write(ctx, &catalog.WritePeering{Peering: next}); err != nil {
		return err
	}
	now, err := l.k.peering(ctx, next.Name)
	if err == nil && now == nil {
		err = errReplaced
	}
	if err == nil {
		l.peering = *now
	}
	return err
}

func (l *link) describe() messages.PeerLink {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status
}

// note changes the status.
func (l *link) note(f func(s *messages.PeerLink, now int64)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&l.status, time.Now().UnixNano())
}

func (l *link) send(f *frame) error {
	if err := l.conn.send(f); err != nil {
		return err
	}
	l.note(func(s *messages.PeerLink, now int64) { s.Sent = now })
	return nil
}

// trust notes how to know the services of the other side. Without that, the clusters still show each other services.
func (l *link) trust(ctx context.Context, s *shown, f *frame) error {
	next := catalog.Trust{Peer: l.name, Domain: f.TrustDomain, Roots: f.Roots, NameThere: f.Name}
	if reflect.DeepEqual(next, s.trust) {
		return nil
	}
	if err := s.limit.Wait(ctx); err != nil {
		return err
	}
	if err := l.k.write(ctx, &catalog.WriteTrust{PeeringID: l.id, Trust: next}); err != nil {
		l.k.log.Warn("peering: proxies cannot connect to the other cluster", "peer", l.name, "error", err)
		return nil // the next beat tries again
	}
	s.trust = next
	return nil
}

// watch ends the connection with the peering, and tells the other side. A restore ends it, too, because archives have
// no imported services.
func (l *link) watch(ctx context.Context) error {
	return l.k.each(ctx, &catalog.PeeringsQuery{Name: l.name, Secrets: true}, func(a *catalog.Answer) error {
		switch all := a.Value.([]*catalog.Peering); {
		case len(all) == 0:
			l.forgotten.Store(true)
			if l.send(&frame{Ended: true}) == nil {
				sleep.For(ctx, answering) // until the other side has read it, and hangs up
			}
			return errForgotten
		case all[0].ID != l.id, all[0].Key != l.key:
			return errReplaced
		case a.Epoch.Restore != l.epoch.Restore:
			return errRestored
		}
		return nil
	})
}

// export shows the services that the configuration entry names for the other cluster.
func (l *link) export(ctx context.Context, g *errgroup.Group) error {
	following, first := map[string]context.CancelFunc{}, true
	return l.k.each(ctx, &catalog.ExportedQuery{Peer: l.name}, func(a *catalog.Answer) error {
		list, names := a.Value.([]*catalog.Exported), []string{}
		for _, e := range list[:min(len(list), maxServices)] {
			names = append(names, e.Service)
		}
		if first || !slices.Equal(names, slices.Sorted(maps.Keys(following))) {
			if err := l.send(&frame{Listed: true, Exports: names}); err != nil {
				return err
			}
			l.note(func(s *messages.PeerLink, _ int64) { s.Exported = names })
		}
		for name, stop := range following {
			if !slices.Contains(names, name) {
				stop()
				delete(following, name)
			}
		}
		for _, name := range names {
			if following[name] == nil {
				one, stop := context.WithCancel(ctx)
				following[name] = stop
				g.Go(func() error { return l.follow(one, name) })
			}
		}
		first = false
		return nil
	})
}

// follow shows a service, and again when it changes, until the context ends.
func (l *link) follow(ctx context.Context, service string) error {
	for last, omitted := "", ""; ; {
		v, err := l.k.see(ctx, service)
		if err == nil {
			if v.omitted != omitted && v.omitted != "" {
				l.k.cfg.Log.Warn("peering: calls of the peer do not follow all config entries of an exported service",
					"peer", l.name, "service", service, "ignored", v.omitted)
			}
			f := l.fit(service, v)
			p := string(f.encode())
			if p != last && ctx.Err() == nil && l.send(f) != nil {
				return errors.New("the other cluster is not reading the exported services")
			}
			last, omitted, err = p, v.omitted, v.await(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// fit makes a frame of as many instances as it can have.
func (l *link) fit(service string, v *view) *frame {
	whole := len(v.instances)
	list := v.instances[:min(whole, catalog.MaxInstances)]
	for {
		f := &frame{Service: &catalog.Imported{Service: service, Instances: list, Routing: v.routing}}
		if len(f.encode()) <= maxFrame {
			if len(list) < whole {
				l.k.log.Warn("peering: a service has too many instances: the other cluster sees only some", "peer", l.name,
					"service", service, "instances", whole, "seen", len(list))
			}
			return f
		}
		list = list[:len(list)/2]
	}
}

// shown is what this cluster keeps of the other one.
type shown struct {
	services map[string]int    // in lower case -> bytes
	digests  map[string]string // in lower case -> Imported.Sum of what was stored
	compared time.Time
	listed   map[string]bool
	limit    *rate.Limiter
	trust    catalog.Trust
}

// receive takes over what the other cluster shows.
func (l *link) receive(ctx context.Context) error {
	kept, _, err := read[[]*catalog.Imported](ctx, l.k, &catalog.ImportedQuery{Peer: l.name})
	if err != nil {
		return err
	}
	s := &shown{services: map[string]int{}, listed: map[string]bool{}, limit: rate.NewLimiter(changes, atOnce),
		digests: map[string]string{}, compared: time.Now()}
	for _, i := range kept {
		name := strings.ToLower(i.Service)
		s.services[name], s.digests[name] = i.Size, i.Digest
	}
	for beat := l.k.cfg.Beat; ; {
		f, err := l.conn.receive(maxFrame+maxHello, max(missed*beat, minSilence))
		if err != nil {
			return fmt.Errorf("no message from the other cluster: %w", err)
		}
		l.note(func(s *messages.PeerLink, now int64) { s.Received, s.Heartbeat = now, now })
		if f.Pulse > 0 {
			beat = min(f.Pulse, l.k.cfg.Beat)
		}
		switch {
		case f.Ended:
			return errEnded
		case f.Listed:
			err = l.relist(ctx, s, f.Exports)
		case f.Service != nil:
			err = l.take(ctx, s, f.Service)
		case len(f.Addresses) > 0:
			err = l.greet(ctx, f)
		}
		if err == nil && f.TrustDomain != "" {
			err = l.trust(ctx, s, f)
		}
		if err == nil {
			err = l.compare(ctx, s)
		}
		if err != nil && !l.deleted(ctx) {
			return err
		}
	}
}

// deleted tells whether the peering is gone. Then writes for it fail, and the connection has to last until watch has
// told the other side.
func (l *link) deleted(ctx context.Context) bool {
	p, err := l.k.peering(ctx, l.name)
	return err == nil && p == nil
}

// relist forgets the services that the other cluster does not show any more.
func (l *link) relist(ctx context.Context, s *shown, names []string) error {
	if len(names) > maxServices {
		return errTooMuch
	}
	clear(s.listed)
	for _, name := range names {
		s.listed[strings.ToLower(name)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(s.services)) {
		if !s.listed[name] {
			if err := l.put(ctx, s, &catalog.Imported{Service: name}); err != nil {
				return err
			}
		}
	}
	l.note(func(status *messages.PeerLink, _ int64) { status.Imported = names })
	return nil
}

// take takes over the instances of a service. One that is no longer listed was on its way when the list changed.
func (l *link) take(ctx context.Context, s *shown, i *catalog.Imported) error {
	name := strings.ToLower(i.Service)
	if !s.listed[name] {
		return nil
	}
	size, total := len((&frame{Service: i}).encode()), 0
	for other, n := range s.services {
		if other != name {
			total += n
		}
	}
	if total+size > maxShown {
		return errTooMuch
	}
	if err := l.put(ctx, s, i); err != nil {
		return err
	}
	if !i.Empty() {
		s.services[name] = size
	}
	return nil
}

// put writes a service, or deletes an empty one. The name of the peer is ours, whatever the other side says.
func (l *link) put(ctx context.Context, s *shown, i *catalog.Imported) error {
	if err := s.limit.Wait(ctx); err != nil {
		return err
	}
	err := l.writeImported(ctx, s, &catalog.Imported{Peer: l.name, Service: i.Service, Instances: i.Instances,
		Routing: i.Routing})
	if err == nil && i.Empty() {
		delete(s.services, strings.ToLower(i.Service))
	}
	return err
}

// writeImported stores a service of the other cluster.
func (l *link) writeImported(ctx context.Context, s *shown, i *catalog.Imported) error {
	if err := l.k.write(ctx, &catalog.WriteImported{PeeringID: l.id, Imported: *i}); err != nil {
		return err
	}
	if name := strings.ToLower(i.Service); i.Empty() {
		delete(s.digests, name)
	} else {
		s.digests[name] = i.Sum()
	}
	return nil
}
