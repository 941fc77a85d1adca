package rpc

import (
	"errors"
	"net/netip"
	"slices"

	"concord/catalog/entry"
	"concord/swim"
)

// Pool tells which agents have the address of a connection. A call does not say which agent makes it.
type Pool interface {
	// Knows waits a moment for an agent with the address.
	Knows(netip.Addr) bool
	AgentsAt(netip.Addr) []swim.Member
	HasAgents() bool
}

func (c *call) address() netip.Addr {
	from, _ := netip.ParseAddrPort(c.peer.conn.RemoteAddr().String())
	return from.Addr().Unmap()
}

func (c *call) callers() []swim.Member {
	pool := c.server.cfg.Pool()
	c.peer.awaited.Do(func() { c.peer.known = pool.Knows(c.address()) })
	return pool.AgentsAt(c.address())
}

// An agent keeps its last result after an error, and asks again. After a guess it would wait for the next change.
var errUnknownCaller = errors.New("the response depends on the agent's version, which gossip has not told this server yet")

// version is the oldest version of Consul that the caller may run; empty: any, because no agent has its address.
func (c *call) version() (string, error) {
	var versions []string
	for _, m := range c.callers() {
		versions = append(versions, m.Tags["build"])
	}
	switch {
	case len(versions) > 0:
		return slices.MinFunc(versions, entry.CompareVersions), nil
	case !c.peer.known && c.server.cfg.Pool().HasAgents(): // a known agent that is not live may have been upgraded
		return "", nil
	}
	return "", errUnknownCaller
}
