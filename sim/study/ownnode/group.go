package ownnode

import (
	"errors"
	"slices"
	"time"

	"concord/protocol"
	"concord/sim/study"
)

// Clock is the time of a run, such as a virtual.Timeline.
type Clock interface{ Now() time.Duration }

// Group is what the nodes of one run share. A node's place is the number of its host.
type Group struct {
	time    Clock
	network *study.Network
	tally   *Tally
	addrs   []protocol.Addr
	places  map[protocol.Addr]int
	shared  []protocol.Addr // the Env.Peers of a large group
	common  map[string]any  // by the name that protocol.Common was given
}

// maxUnshared is the largest group in which each node gets Env.Peers of its own. Their memory grows with the square.
const maxUnshared = 128

// NewGroup returns a group of so many nodes. Env.Peers has them in the order of their places, which regions and events
// follow too.
func NewGroup(nodes int, name func(place int) string, time Clock, network *study.Network, tally *Tally) *Group {
	g := &Group{time: time, network: network, tally: tally, places: make(map[protocol.Addr]int, nodes),
		common: map[string]any{}}
	for place := range nodes {
		g.addrs = append(g.addrs, protocol.Addr(name(place)))
		g.places[g.addrs[place]] = place
	}
	g.shared = slices.Clip(slices.Clone(g.addrs))
	return g
}

// Addr returns the address of the node at a place.
func (g *Group) Addr(place int) protocol.Addr { return g.addrs[place] }

// Place is the inverse of Addr.
func (g *Group) Place(addr protocol.Addr) (place int, known bool) {
	place, known = g.places[addr]
	return place, known
}

func (g *Group) peersOfNode() []protocol.Addr {
	if len(g.addrs) <= maxUnshared {
		return slices.Clone(g.addrs)
	}
	return g.shared
}

// Err is called when the run has ended. It reports a node that has changed what all nodes share.
func (g *Group) Err() error {
	if !slices.Equal(g.shared, g.addrs) {
		return errors.New("a node has changed env.Peers, which all nodes share: shuffle or delete in a copy")
	}
	return nil
}
