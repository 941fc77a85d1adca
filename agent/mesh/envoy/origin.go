package envoy

import (
	"cmp"
	"slices"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcp "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/internal/text/spelling"
)

// Extensions choose resources by what these were built for. Names do not tell that: one service's name may end with
// another's, and operators name their own resources as they like.

// role is the part of a proxy that a resource belongs to.
type role int

const (
	otherRole   role = iota
	publicRole       // it lets the mesh reach the service
	exposedRole      // it serves an exposed path
	callingRole      // it leads to an upstream
)

// origin says what a resource was built for. Upstreams whose chains have a common target share its cluster.
type origin struct {
	role      role
	upstreams []catalog.UpstreamKey
}

// resourceID identifies a resource, also after a patch has replaced it with a copy.
type resourceID struct{ url, name string }

func idOf(m proto.Message) resourceID { return resourceID{TypeURL(m), nameOf(m)} }

// buildFor gives an origin to the resources that are added until the result is called.
func (b *builder) buildFor(o origin) (done func()) {
	outer := b.building
	b.building = o
	return func() { b.building = outer }
}

// buildForUpstream is buildFor with an upstream as the origin.
func (b *builder) buildForUpstream(u *state.Upstream) (done func()) {
	return b.buildFor(origin{callingRole, []catalog.UpstreamKey{u.Key(b.Datacenter)}})
}

func (b *builder) noteOrigin(id resourceID) {
	if b.origins == nil {
		b.origins = map[resourceID]origin{}
	}
	old := b.origins[id]
	b.origins[id] = origin{cmp.Or(b.building.role, old.role), append(old.upstreams, b.building.upstreams...)}
}

// upstreamsOf are those that a resource was built for. A gateway's TCP listener has those of its cluster.
func (b *builder) upstreamsOf(m proto.Message) []catalog.UpstreamKey {
	l, is := m.(*listener.Listener)
	if !is || b.Registration.Kind == catalog.KindProxy {
		return b.origins[idOf(m)].upstreams
	}
	for _, c := range l.FilterChains {
		for _, f := range c.Filters {
			if p := (&tcp.TcpProxy{}); f.GetTypedConfig().UnmarshalTo(p) == nil {
				return b.origins[idOf(&cluster.Cluster{Name: p.GetCluster()})].upstreams
			}
		}
	}
	return nil
}

// called are the upstreams that a service's name stands for in an extension: that service in any datacenter, with all
// its ports. An extension cannot name a peer, so a peer's service is meant if the proxy calls no other of that name.
func (b *builder) called(service string) []catalog.UpstreamKey {
	var own, peers []catalog.UpstreamKey
	for _, u := range b.AllUpstreams() {
		switch k := u.Key(b.Datacenter); {
		case isQuery(&u.Upstream) || k.Name != spelling.Service(service):
		case k.Peer == "":
			own = append(own, k)
		default:
			peers = append(peers, k)
		}
	}
	if len(own) == 0 {
		return peers
	}
	return own
}

// serverUpstream leads to the server that an extension names; nil: none does. It is the local service, unless the
// registration names only others. A service that merely joins the mesh must not take the place of such a server.
func (b *builder) serverUpstream(service string) *state.Upstream {
	if i := slices.IndexFunc(b.Upstreams, func(u *state.Upstream) bool {
		return u.Chain != nil && !u.CentrallyConfigured && u.Key(b.Datacenter) == catalog.LocalUpstream(service)
	}); i >= 0 {
		return b.Upstreams[i]
	}
	return b.UpstreamOf(service)
}
