package node

import (
	"slices"

	"concord/node/clusterid"
	"concord/node/route"
	"concord/swim"
	"concord/wire"
)

// Gossip and requests use different ports, so a server that has failed in gossip may still serve. A client agent probes
// such servers of its own datacenter, and a server those of the others (route.Prober).

// probedPool is the pool of the servers that this node probes; nil: there is none.
func (n *Node) probedPool() *pool {
	if n.cfg.Server {
		return n.wan
	}
	return n.lan
}

// updateRoutes takes over the servers of a pool.
func (n *Node) updateRoutes(p *pool, servers []route.Server) {
	if p != n.probedPool() {
		n.router.Update(n.now, servers)
		return
	}
	wasHeard := n.prober.AnyAlive()
	n.prober.Update(slices.DeleteFunc(servers, func(s route.Server) bool { return s.Datacenter == n.cfg.Datacenter }))
	n.noteSuspects()
	n.useProbed()
	if !n.cfg.Server && !wasHeard && n.prober.AnyAlive() {
		n.local.ServerUp(n.now) // what it had to tell was refused meanwhile
	}
}

// noteSuspects looks for suspicions, for which gossip has no events.
func (n *Node) noteSuspects() {
	n.prober.Suspect(func(name string) bool {
		m, _ := n.probedPool().Member(name)
		return m.State == swim.StateSuspect
	})
}

// useProbed routes to the servers that are live, or respond.
func (n *Node) useProbed() {
	if !n.cfg.Server {
		n.router.Update(n.now, n.prober.Servers())
		return
	}
	lost := n.remotes.Count(n.cfg.ACL.Primary) == 0
	n.remotes.Update(n.cfg.Datacenter, n.prober.Servers())
	if lost && n.remotes.Count(n.cfg.ACL.Primary) > 0 && n.server != nil {
		n.server.led.OnPrimaryFound()
	}
}

func (n *Node) probeTick() {
	for _, s := range n.prober.Due(n.now) {
		n.calls.Probe(s.Addr, s.Datacenter, func(resp *wire.Response) { n.onProbed(s, resp) })
	}
}

// onProbed takes the result of a probe. Another server may have got the address.
func (n *Node) onProbed(s route.Server, resp *wire.Response) {
	r := resp.Reply
	responds := resp.Code == wire.OK && r != nil && len(r.Servers) == 1 && r.Servers[0].ID == s.ID &&
		clusterid.ID(s.Cluster).Matches(clusterid.ID(r.Cluster))
	if responds && !s.Live && n.roster.reports.due(n.now, "responds "+s.Name) {
		n.log(Warn, "rpc", "a server responds to requests, but has failed in gossip: open its gossip port for UDP and TCP",
			"server", s.Name, "address", string(s.Addr))
	}
	if !n.prober.Probed(n.now, s, responds) {
		return
	}
	n.useProbed()
	if responds {
		n.calls.Wake()
	} else {
		n.calls.Recall(func(c *call) bool { return c.Target() == s.Addr })
	}
}

// outsideGossip tells whether a client agent has servers only thanks to probes.
func (n *Node) outsideGossip() bool {
	return !n.cfg.Server && n.router.Len() > 0 && !n.prober.AnyAlive()
}
