package peering

import (
	"context"
	"io"
	"slices"
	"time"

	"concord/catalog"
)

// relayTime bounds a follower's search for its leader. The other cluster asks no further server meanwhile.
const relayTime = 2 * time.Second

// introduceToLeader passes on the first frame of a peer that cannot reach the leader itself. It returns the connection
// to the leader and its welcome, or nil. The leader checks the key again, and alone may refuse or end a peering.
func (k *Keeper) introduceToLeader(hello frame) (*wire, *frame) {
	if !hello.Relay || k.cfg.Leads() || k.cfg.Behind() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(k.ctx, relayTime)
	defer cancel()
	all, err := k.peerings(ctx, "")
	if err != nil || !slices.ContainsFunc(all, func(p *catalog.Peering) bool {
		return p.ID == hello.Peering && !p.Dials() && matches(hello.Key, p.Key)
	}) {
		return nil, nil
	}
	domain, roots, err := k.identity(ctx)
	if err != nil {
		return nil, nil
	}
	servers, _ := k.cfg.Addresses(ctx) // without any, it finds no leader
	hello.Relay = false
	for conn, err := range reach(ctx, k.dialer(k.serverName(domain), roots), servers) {
		if err != nil {
			continue
		}
		if welcome, err := conn.introduce(ctx, &hello); err == nil {
			return conn, welcome
		}
	}
	return nil, nil
}

// splice copies both ways until either connection ends. Their heartbeats pass through, so the two leaders notice silence.
func splice(peer, leader *wire) {
	peer.SetDeadline(time.Time{})
	leader.SetDeadline(time.Time{})
	pass := func(to, from *wire) {
		io.Copy(to.Conn, from.Conn) // both leaders report why the connection has ended
		to.Close()
		from.Close()
	}
	go pass(leader, peer)
	pass(peer, leader)
}
