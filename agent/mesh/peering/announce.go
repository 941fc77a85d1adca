package peering

import (
	"context"
	"time"

	"concord/catalog"
	"concord/internal/sys/sleep"
)

// pulse is the time between two empty frames. They let the other side notice a frozen leader or a dead route soon.
const pulse = time.Second

// missed is how many heartbeats may be missing before a connection counts as lost.
const missed = 3

// minSilence leaves TCP the time to resend a heartbeat several times, and the next leader the time to connect within 10 s.
const minSilence = 5 * time.Second

// pulsate shows the other side that this one still leads. It reads no state, so a busy cluster does not seem dead.
func (l *link) pulsate(ctx context.Context) error {
	for sleep.For(ctx, min(pulse, l.k.cfg.Beat)) {
		if !l.k.speaksForCluster() {
			return errDeposed
		}
		if err := l.send(&frame{}); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// announced are the queries on which an announcement depends. Services get certificates of a new root at once, and an
// old gateway or server may stop soon after its successor has started.
func (l *link) announced() []catalog.Query {
	if l.dials {
		return []catalog.Query{&catalog.RootsQuery{}}
	}
	return []catalog.Query{&catalog.RootsQuery{}, meshEntry(), &catalog.MeshGatewaysQuery{},
		&catalog.HealthServiceQuery{Service: catalog.ConsulServiceName}}
}

// notice asks for an announcement now, and after each change of a query's result.
func (l *link) notice(ctx context.Context, q catalog.Query) error {
	return l.k.each(ctx, q, func(*catalog.Answer) error {
		select {
		case l.news <- struct{}{}:
		default:
		}
		return nil
	})
}

// announce tells the other side how to reach this one and how to verify its services: at each change, and each Beat.
func (l *link) announce(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-l.news:
		case <-time.After(l.k.cfg.Beat):
		}
		f, err := l.k.about(l.external)
		if err != nil {
			f = &frame{}
		}
		if f.Name, f.Pulse = l.name, pulse; l.dials {
			f.Addresses = nil
		}
		if err := l.send(f); err != nil {
			return err
		}
	}
}

// about describes this cluster to a peer. The external addresses of an operator take the place of its own.
func (k *Keeper) about(external []string) (*frame, error) {
	domain, roots, err := k.identity(k.ctx)
	if err != nil {
		return nil, err
	}
	f := &frame{Datacenter: k.cfg.Datacenter, Roots: roots, Addresses: external, AllAddresses: true, TrustDomain: domain}
	if len(external) == 0 {
		f.Addresses, _ = k.addresses(k.ctx) // without any, the other cluster keeps those that it has
	}
	return f, nil
}
