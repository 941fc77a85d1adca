package node

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/node/route"
	"concord/agent/wire"
	"concord/swim"
	"concord/transport"
)

// routesTo are the servers among the members of the WAN pool, except those that left.
func routesTo(members []swim.Member) (out []route.Server) {
	for _, m := range members {
		if s, ok := serverAt(m); ok && m.State != swim.StateLeft {
			out = append(out, s.routeIn(m.Tags[tagDatacenter]))
		}
	}
	return out
}

// remoteAddr names a server of a datacenter to the forwarder and the transport. Behind gateways it is a label, because
// servers of several datacenters may have one address. So nothing that is keyed by it can confuse them.
func (c *Config) remoteAddr(addr transport.Addr, datacenter string) transport.Addr {
	if !c.Gateways || datacenter == c.Datacenter {
		return addr
	}
	return addr + "@" + transport.Addr(datacenter)
}

// AddrInLabel is the address in the label of a server behind gateways. It returns any other address unchanged.
func AddrInLabel(label transport.Addr) transport.Addr {
	addr, _, _ := strings.Cut(string(label), "@")
	return transport.Addr(addr)
}

// remoteRoutes is routesTo with the addresses of remoteAddr.
func (c *Config) remoteRoutes(members []swim.Member) []route.Server {
	all := routesTo(members)
	for i, s := range all {
		all[i].Addr = c.remoteAddr(s.Addr, s.Datacenter)
	}
	return all
}

// routeIn is the way to a server of a datacenter; "": of this one.
func (s serverInfo) routeIn(dc string) route.Server {
	return route.Server{Name: s.Name, Datacenter: dc, Addr: s.Addr, Live: s.State.IsLive(),
		Level: s.level, ID: s.ID, Cluster: string(s.Cluster)}
}

// unknownDistance is the distance of a server without a known round trip: it comes last.
const unknownDistance = never

// distance is the expected round trip to a member of the WAN pool, from the coordinates of both.
func (n *Node) distance(name string) time.Duration {
	if n.wan == nil {
		return unknownDistance
	}
	if rtt, known := n.wan.RTT(n.wan.Local().Name, name); known {
		return rtt
	}
	return unknownDistance
}

// Datacenters lists all datacenters of the WAN pool, this one first, then the others by distance. The distance is the
// median of those of its servers. Datacenters at the same distance are in the order of their names.
func (n *Node) Datacenters() []string {
	distances := map[string][]time.Duration{}
	for _, m := range n.WANMembers() {
		if _, ok := serverAt(m); ok && m.State != swim.StateLeft {
			dc := m.Tags[tagDatacenter]
			distances[dc] = append(distances[dc], n.distance(m.Name))
		}
	}
	median := map[string]time.Duration{}
	for dc, all := range distances {
		slices.Sort(all)
		median[dc] = all[len(all)/2]
	}
	median[n.cfg.Datacenter] = -1
	names := slices.Collect(maps.Keys(median))
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(median[a], median[b]), strings.Compare(a, b))
	})
	return names
}

// forOtherDatacenter tells whether a request is for another datacenter.
func (n *Node) forOtherDatacenter(req *wire.Request) bool {
	return req.Datacenter != "" && req.Datacenter != n.cfg.Datacenter
}
