package follow

import (
	"cmp"
	"slices"
	"strings"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// keepTCP stops a sidecar from parsing the calls to a peer's TCP service as HTTP only because of this cluster's
// defaults. A chain with a router, a splitter or a local target is about an HTTP service here, and stays as it is.
func (b *builder) keepTCP(p *state.Proxy, up *state.Upstream) {
	start := up.Chain.Nodes[up.Chain.StartNode]
	if p.Registration.Kind != catalog.KindProxy || !entry.SpeaksHTTP(up.Chain.Protocol) || start.Resolver == nil {
		return
	}
	for _, t := range up.Chain.Targets {
		if t.Peer == "" {
			return
		}
	}
	if b.choosesProtocol(p, up) || !b.tcpAbroad(up) {
		return
	}
	c := *up.Chain
	if c.Protocol != "http" { // another upstream may need the cluster of that name to speak HTTP/2
		c.CustomizationHash += "tcp"
	}
	c.Protocol, up.Chain = "tcp", &c
}

// tcpAbroad tells whether all targets of an upstream speak TCP, as far as their peers show them.
func (b *builder) tcpAbroad(up *state.Upstream) bool {
	known, other := false, false
	for _, t := range up.Chain.Targets {
		protocol, shown := b.protocolAbroad(t)
		known, other = known || shown, other || shown && protocol != "tcp"
	}
	return !other && (known || b.wasTCP(up))
}

// protocolAbroad is what a peer says that its service speaks. It says nothing for a service that is not shown at the
// moment.
func (b *builder) protocolAbroad(t *entry.ChainTarget) (protocol string, shown bool) {
	if r := b.routings(t.Peer, t.Service)[strings.ToLower(t.Service)]; r != nil {
		return r.Protocol, true
	}
	from := b.shaping(b.readAbroad(t.Peer, t.Service))
	first := derive(from, "protocol", func(list []*catalog.CheckServiceNode) *string {
		i := slices.IndexFunc(list, func(i *catalog.CheckServiceNode) bool { return i.Service.Kind == catalog.KindProxy })
		if i < 0 {
			return nil
		}
		protocol, _ := list[i].Service.Proxy.Config().Config["protocol"].(string)
		return &protocol
	})
	return *cmp.Or(first, new(string)), first != nil
}

// wasTCP tells what the proxy was told last. A listener that changes cuts its connections, so it stays while imports
// are missing, as after a restore.
func (b *builder) wasTCP(up *state.Upstream) bool {
	return b.last != nil && slices.ContainsFunc(b.last.AllUpstreams(), func(u *state.Upstream) bool {
		return u.Key(b.last.Datacenter) == up.Key(b.last.Datacenter) && u.Chain != nil && u.Chain.Protocol == "tcp"
	})
}

// choosesProtocol tells whether somebody has set the protocol of this very upstream. Its Config does not tell, because
// the defaults are merged into that.
func (b *builder) choosesProtocol(p *state.Proxy, up *state.Upstream) bool {
	defaults := func(service string) *entry.ServiceDefaults {
		return cmp.Or(find[entry.ServiceDefaults](b, "service-defaults", service), &entry.ServiceDefaults{})
	}
	if up.Config["envoy_listener_json"] != nil || up.DestinationPeer == "" && defaults(up.DestinationName).Protocol != "" {
		return true
	}
	own := cmp.Or(defaults(p.Registration.Config.DestinationServiceName).UpstreamConfig, &entry.Upstreams{})
	if d := own.Defaults; d != nil && d.Protocol != "" && d.Peer == "" && up.DestinationPeer == "" {
		return true
	}
	for _, o := range own.Overrides {
		if o != nil && o.Protocol != "" && o.Peer == up.DestinationPeer && strings.EqualFold(o.Name, up.DestinationName) {
			return true
		}
	}
	key := up.Key(p.Datacenter)
	if up.CentrallyConfigured { // a named port that the registration lacks has the settings of its service
		key.Port = ""
	}
	s, _ := b.registration() // build has reported the error
	return s != nil && slices.ContainsFunc(s.Proxy.Config().Upstreams, func(u catalog.Upstream) bool {
		protocol, _ := u.Config["protocol"].(string)
		return protocol != "" && (u.Key(p.Datacenter) == key || u.DestinationName == "*" && up.CentrallyConfigured)
	})
}
