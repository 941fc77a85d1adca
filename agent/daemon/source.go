package daemon

import (
	"net/netip"

	"concord/internal/loglimit"
	"concord/transport/network"
)

// leavingFrom is the network for connections to other agents. They leave from a bind address, as in Consul.
func (a *Agent) leavingFrom(bind netip.Addr) network.Network {
	log := loglimit.New(a.log)
	return network.Bound{Network: a.network(), From: bind, Detoured: func(from netip.Addr, to string) {
		log.Warn("agent: a connection from the bind address timed out, using another source address: "+
			"check routes and firewalls", "bind", bind.String(), "from", from.String(), "to", to)
	}}
}
