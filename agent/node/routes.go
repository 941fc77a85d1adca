package node

import (
	"slices"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/forward"
	"concord/agent/node/route"
	"concord/agent/wire"
	"concord/swim"
)

// routes keeps the forwarder's lists of servers up to date. Gossip and requests use different ports, so a server that
// has failed in gossip may still serve. A client agent probes such servers of its own datacenter, and a server those of
// the others (route.Prober).
type routes struct {
	local  *route.Local
	remote *route.Remote
	prober *route.Prober
	probed *pool // that has the servers to probe; nil: there is none

	cfg          *Config
	calls        *forward.Forwarder
	now          func() time.Duration
	log          logger
	reports      reportTimes
	primaryFound func() // the primary datacenter has a usable server again
}

// update takes over the servers of a pool. It reports whether a client agent has a live server again.
func (r *routes) update(p *pool, servers []route.Server) (serverUp bool) {
	if p != r.probed {
		r.local.Update(r.now(), servers)
		return false
	}
	wasAlive := r.prober.AnyAlive()
	r.prober.Update(slices.DeleteFunc(servers, func(s route.Server) bool { return s.Datacenter == r.cfg.Datacenter }))
	r.noteSuspects()
	r.useProbed()
	return !r.cfg.Server && !wasAlive && r.prober.AnyAlive()
}

// noteSuspects looks for suspicions, for which gossip has no events.
func (r *routes) noteSuspects() {
	r.prober.Suspect(func(name string) bool {
		m, _ := r.probed.Member(name)
		return m.State == swim.StateSuspect
	})
}

// useProbed routes to the servers that are live, or respond.
func (r *routes) useProbed() {
	if !r.cfg.Server {
		r.local.Update(r.now(), r.prober.Servers())
		return
	}
	lost := r.remote.Count(r.cfg.ACL.Primary) == 0
	r.remote.Update(r.cfg.Datacenter, r.prober.Servers())
	if lost && r.remote.Count(r.cfg.ACL.Primary) > 0 {
		r.primaryFound()
	}
}

func (r *routes) tick() {
	for _, s := range r.prober.Due(r.now()) {
		r.calls.Probe(s.Addr, s.Datacenter, func(resp *wire.Response) { r.onProbed(s, resp) })
	}
}

// onProbed takes the result of a probe. It checks the responder's ID, because another server may have got the address.
func (r *routes) onProbed(s route.Server, resp *wire.Response) {
	who := resp.Reply
	responds := resp.Code == wire.OK && who != nil && len(who.Servers) == 1 && who.Servers[0].ID == s.ID &&
		clusterid.ID(s.Cluster).Matches(clusterid.ID(who.Cluster))
	if responds && !s.Live && r.reports.due(r.now(), "responds "+s.Name) {
		r.log(Warn, "rpc", "a server responds to requests, but has failed in gossip: open its gossip port for UDP and TCP, "+
			"unless 'doctor' finds that the gossip keys differ", "server", s.Name, "address", string(s.Addr))
	}
	if !r.prober.Probed(r.now(), s, responds) {
		return
	}
	r.useProbed()
	if responds {
		r.calls.Wake()
	} else {
		r.calls.Recall(func(c *call) bool { return c.Target() == s.Addr })
	}
}

// outsideGossip reports whether a client agent has servers only thanks to probes.
func (r *routes) outsideGossip() bool {
	return !r.cfg.Server && r.local.Len() > 0 && !r.prober.AnyAlive()
}
