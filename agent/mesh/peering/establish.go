package peering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/agent/mesh/state"
	messages "concord/agent/wire"
	"concord/catalog"
)

// establish connects to the cluster that made a token.
func (k *Keeper) establish(ctx context.Context, r *messages.PeerRequest) error {
	t, err := parse(r.Token)
	if err == nil {
		err = catalog.CheckPeerName(r.Name)
	}
	if err != nil {
		return err
	}
	old, err := k.predecessor(ctx, r.Name, t)
	if err != nil {
		return err
	}
	p := *old
	if p.PeerID != t.PeerID { // a new ID drops the imported services
		if p.ID, err = k.newID(ctx); err != nil {
			return err
		}
	}
	if r.Meta != nil {
		p.Meta = r.Meta
	}
	p.State, p.Remote, p.Key = catalog.PeeringEstablishing, t.Remote, newSecret()
	p.PeerID, p.PeerCAPems, p.PeerServerName, p.PeerServerAddresses = t.PeerID, t.CA, t.ServerName, t.addresses()
	hello := &frame{Token: t.EstablishmentSecret, Addresses: t.ManualServerAddresses}
	hello.TrustDomain, _, _ = k.identity(ctx) // a dialling cluster needs no CA yet
	exits := k.exits(ctx)
	former, undo := old.ID, func() {}
	if len(exits) > 0 {
		if former, undo, err = k.openRoute(ctx, old, &p); err != nil {
			return err
		}
	}
	conn, _, err := k.call(ctx, &p, hello, exits)
	if err != nil {
		undo()
		return fmt.Errorf("failed to establish peering: %w", err)
	}
	conn.Close() // Run opens the next one, with the key
	if err := k.replace(ctx, former, &p); err != nil {
		return fmt.Errorf("the other cluster has used up the token, so generate another one: %w", err)
	}
	return nil
}

// predecessor returns the peering that a token would replace, or one with only the name. It fails if the token must
// not be used here.
func (k *Keeper) predecessor(ctx context.Context, name string, t *token) (*catalog.Peering, error) {
	if own, _, err := k.identity(ctx); err == nil && k.serverName(own) == t.ServerName {
		return nil, errors.New("the peering token is from this cluster: use it in another one")
	}
	p, err := k.peering(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case p == nil:
		p = &catalog.Peering{Name: name}
	case !p.Dials():
		return nil, fmt.Errorf("the peering %q already exists, and this cluster generated its token: delete it first", name)
	case p.PeerServerName == t.ServerName:
		return p, nil
	}
	return p, k.checkDomain(ctx, name, t.Remote.Datacenter, state.PeeringDomain(t.ServerName))
}

// routeTime is how long a mesh gateway may take to learn the route to the servers of a new peer.
const routeTime = 3 * time.Second

// openRoute stores where the servers of the next peering are, because that is how the mesh gateways learn it. A new
// peering has no key yet, so it is not dialled. It returns the ID of what it stored, and a function that takes it back.
func (k *Keeper) openRoute(ctx context.Context, old, next *catalog.Peering) (id string, undo func(), err error) {
	if old.State != catalog.PeeringTerminated && old.PeerServerName == next.PeerServerName &&
		slices.Equal(old.PeerServerAddresses, next.PeerServerAddresses) {
		return old.ID, func() {}, nil
	}
	route := *next
	if route.Key = ""; old.Key != "" {
		route = *old
		route.PeerServerName, route.PeerServerAddresses = next.PeerServerName, next.PeerServerAddresses
	}
	undo = func() {
		if err := k.closeRoute(old, &route); err != nil {
			k.log.Warn("peering: failed to undo a peering that was not established", "peer", old.Name, "error", err)
		}
	}
	return route.ID, undo, k.replace(ctx, old.ID, &route)
}

// closeRoute takes back what openRoute has stored. It outlasts the request and this server's leadership, so it leaves
// alone what a later request has established.
func (k *Keeper) closeRoute(old, route *catalog.Peering) error {
	resp := k.servers.Do(k.ctx, &messages.Request{Trusted: true, Read: &messages.Read{
		Query: &catalog.PeeringsQuery{Name: old.Name, Secrets: true}, Consistency: messages.Consistent}})
	if resp.Code != messages.OK {
		return readError(resp)
	}
	switch now := resp.Answer.Value.([]*catalog.Peering); {
	case len(now) == 0 || now[0].ID != route.ID || now[0].Key != route.Key:
		return nil
	case old.ID == "":
		return k.write(k.ctx, &catalog.DeletePeering{Name: old.Name})
	}
	return k.replace(k.ctx, route.ID, old)
}

// replace writes a peering in place of the one with an ID, whatever the link of that one has noted meanwhile. The
// client could not try again, because its token is used up.
func (k *Keeper) replace(ctx context.Context, former string, p *catalog.Peering) error {
	for next := *p; ; {
		failure := k.write(ctx, &catalog.WritePeering{Peering: next})
		if !errors.Is(failure, errRace) {
			return failure
		}
		now, err := k.peering(ctx, p.Name)
		if err != nil || now == nil || now.ID != former || now.ModifyIndex == next.ModifyIndex {
			return cmp.Or(err, failure)
		}
		next.ModifyIndex = now.ModifyIndex
	}
}
