package catalog

import (
	"cmp"

	"concord/internal/text/spelling"
)

// UpstreamKey identifies the destination of an upstream. The name alone does not: a prepared query, another
// datacenter and a peer may each have one that a local service has, too.
type UpstreamKey struct {
	Kind       string // "service" or "prepared_query"
	Name, Port string // in lower case; the default port has no name
	Datacenter string // empty for that of the proxy
	Peer       string
}

// Key identifies the destination of an upstream, for a proxy in a datacenter.
func (u *Upstream) Key(datacenter string) UpstreamKey {
	k := UpstreamKey{Kind: cmp.Or(u.DestinationType, "service"), Name: spelling.Service(u.DestinationName),
		Port: spelling.Service(u.DestinationPort), Peer: u.DestinationPeer}
	if u.Datacenter != datacenter {
		k.Datacenter = u.Datacenter
	}
	return k
}

// LocalUpstream is the key of the default port of a service in the proxy's own datacenter.
func LocalUpstream(service string) UpstreamKey {
	return (&Upstream{DestinationName: service}).Key("")
}
