package follow

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// callers finds the other clusters that may use a service.
func (b *builder) callers(p *state.Proxy, service string) (peers []string) {
	for _, t := range b.trust(&catalog.TrustQuery{Service: service, Datacenter: p.Datacenter}) {
		peers = append(peers, t.Peer)
		know(p, t)
	}
	return peers
}

func (b *builder) trust(q *catalog.TrustQuery) []*catalog.Trust {
	return derive(b.read("", q), "", func(list []*catalog.Trust) []*catalog.Trust { return list })
}

// exported are the services for which a mesh gateway takes the calls of peers.
func (b *builder) exported(p *state.Proxy) []*catalog.Exported {
	from := b.read("", &catalog.ExportedQuery{})
	if _, _, err := from.now(); authority.Denies(err) && len(b.trust(&catalog.TrustQuery{})) > 0 {
		b.p.f.log.Warn("mesh: a mesh gateway refuses the calls of peers, because it may not list the exported services: "+
			"give its token mesh:read", "gateway", p.Registration.ID)
	}
	return derive(from, "", func(list []*catalog.Exported) []*catalog.Exported { return list })
}

func know(p *state.Proxy, t *catalog.Trust) {
	if p.Peers == nil {
		p.Peers = map[string]*catalog.Trust{}
	}
	p.Peers[t.Peer] = t
}

// abroad are the instances of a target in another cluster, as that shows them. Proxies reach them from outside.
func (b *builder) abroad(p *state.Proxy, t *entry.ChainTarget) []state.Endpoint {
	for _, trust := range b.trust(&catalog.TrustQuery{Peer: t.Peer}) {
		know(p, trust)
	}
	return b.shownBy(t.Peer, t.Service)
}

func (b *builder) readAbroad(peer, service string) *source {
	return b.read("", &catalog.PeerQuery{Peer: peer, Query: &catalog.HealthServiceQuery{Service: service, Mesh: !b.plain()}})
}

// shownBy are the endpoints of a peer's service, for sidecars and gateways alike.
func (b *builder) shownBy(peer, service string) []state.Endpoint {
	return endpointsOf(b.readAbroad(peer, service), "", func(list []*catalog.CheckServiceNode) []state.Endpoint {
		return state.EndpointsOf(list, true, false)
	})
}

// leaving are endpoints in another cluster, or the mesh gateways here if connections leave through these.
func (b *builder) leaving(p *state.Proxy, mode string, list []state.Endpoint) []state.Endpoint {
	if cmp.Or(mode, p.Registration.Config.MeshGateway.Mode) == "local" && b.p.Calls == "" {
		return state.Through(b.gateways(""), list)
	}
	return list
}

// imported are the proxies or gateways that lead to the services of another cluster, by the names that clients ask for.
func (b *builder) imported(t *catalog.Trust) map[string][]state.Endpoint {
	from := b.read("", &catalog.PeerQuery{Peer: t.Peer, Query: &catalog.InstancesQuery{}})
	all := map[string][]state.Endpoint{}
	for _, service := range derive(from, "proxied", proxied) {
		if name := t.ServerName(service); name != "" {
			all[name] = b.shownBy(t.Peer, service)
		}
	}
	return all
}

// proxied are the names of the services that have a proxy.
func proxied(all []*catalog.ServiceNode) []string {
	return namesOf(all, func(s *catalog.ServiceNode) string { return s.ServiceProxy.Config().DestinationServiceName })
}

// peerServers are the servers of the clusters that this one dials. A peer chooses the name in its token, so only names
// that lead nowhere else count. own is that of the servers here.
func (b *builder) peerServers(own string) map[string][]state.Endpoint {
	return derive(b.read("", &catalog.PeeringsQuery{}), own, func(list []*catalog.Peering) map[string][]state.Endpoint {
		all := map[string][]state.Endpoint{}
		for _, p := range list {
			name := strings.ToLower(p.PeerServerName)
			if p.State == catalog.PeeringTerminated || state.PeeringDomain(name) == "" || strings.EqualFold(name, own) {
				continue
			}
			for _, address := range p.PeerServerAddresses {
				host, port, _ := net.SplitHostPort(address)
				if n, err := strconv.ParseUint(port, 10, 16); err == nil && host != "" {
					all[name] = append(all[name], state.Endpoint{Address: host, Port: int(n), Healthy: true, Weight: 1})
				}
			}
		}
		return all
	})
}

// abroadOnly are the entries of a cluster in which a service is only found in another one.
type abroadOnly struct{ *catalog.Upstream }

func (a abroadOnly) Entry(kind, _ string) entry.Entry {
	switch kind {
	case "service-resolver":
		return &entry.ServiceResolver{Redirect: &entry.Redirect{Peer: a.DestinationPeer}}
	case "service-defaults":
		protocol, _ := a.Config["protocol"].(string)
		return &entry.ServiceDefaults{Protocol: protocol}
	}
	return nil
}

func (abroadOnly) All(string) []entry.Entry { return nil }

func (abroadOnly) Users(string) []string { return nil }

// chainAbroad leads to a service of another cluster, whatever the entries here say about one of the same name.
func chainAbroad(u *catalog.Upstream, q *catalog.ChainQuery, trustDomain string) *entry.Chain {
	chain, err := entry.Compile(abroadOnly{u}, q.Service, entry.ChainOptions{Datacenter: q.Datacenter,
		TrustDomain: trustDomain, ConnectTimeout: q.ConnectTimeout})
	if err != nil {
		return nil
	}
	return nameAbroad(chain, trustDomain)
}

// nameAbroad names the targets in other clusters. The servers leave that to those who connect to them.
func nameAbroad(c *entry.Chain, trustDomain string) *entry.Chain {
	for _, t := range c.Targets {
		if t.Peer != "" {
			t.Name = t.Service + ".default.default." + t.Peer + ".external." + trustDomain
			t.SNI = t.Name
		}
	}
	return c
}
