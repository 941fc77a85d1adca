package peering

import (
	"context"
	"slices"
	"strings"
	"sync"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// maxRouting bounds the routing of a service in bytes, so that half of a frame is left for its instances.
const maxRouting = maxFrame / 2

type instances = []*catalog.CheckServiceNode

// view is what a peer sees of a service at one time, and the reads that it is built from.
type view struct {
	k   *Keeper
	err error // of the first read that failed
	// followed have the indexes that their results had.
	followed map[catalog.Query]uint64

	instances instances
	routing   string // a state.Routing; empty: calls go to the service's own proxies
	omitted   string // what the peer cannot follow
}

// see builds the view of a service. Mesh gateways stand for the proxies.
func (k *Keeper) see(ctx context.Context, service string) (*view, error) {
	v := &view{k: k, followed: map[catalog.Query]uint64{}}
	own := follow[instances](ctx, v, &catalog.ExportQuery{Service: service})
	// That query also changes with the gateways, and with the entries that give a service a protocol or a chain.
	gateways, _, err := read[instances](ctx, k, &catalog.MeshGatewaysQuery{})
	if err != nil {
		return nil, err
	}
	v.instances = catalog.BehindMeshGateways(gateways, own)
	q := &catalog.ChainQuery{Service: service, Datacenter: k.cfg.Datacenter}
	compiled := follow[*catalog.CompiledChain](ctx, v, q)
	if v.err != nil {
		return nil, v.err
	}
	chain, err := compiled.Unfold()
	if err != nil {
		v.omitted = "all its routing, because its config entries conflict: " + compiled.Err
		return v, nil
	}
	if v.instances = speaking(chain.Protocol, v.instances); chain.Default {
		delete(v.followed, q) // most services then cost one blocking query
	} else {
		v.route(ctx, chain, state.EndpointsOf(gateways, true, false))
	}
	return v, v.err
}

// speaking returns a copy in which the proxies name the protocol of their service. Every release can store it there.
func speaking(protocol string, list instances) instances {
	list = slices.Clone(list)
	for n, i := range list {
		if i.Service.Kind == catalog.KindProxy {
			s, c := *i.Service, i.Service.Proxy.Config()
			c.Config = map[string]any{"protocol": protocol}
			s.Proxy = c.Proxy()
			list[n] = &catalog.CheckServiceNode{Node: i.Node, Service: &s, Checks: i.Checks}
		}
	}
	return list
}

// route adds the chain of the service, with the endpoints of its targets.
func (v *view) route(ctx context.Context, chain *entry.Chain, gateways []state.Endpoint) {
	seen, omitted, err := chain.ForPeers()
	if v.omitted = strings.Join(omitted, "; "); err != nil || direct(seen) {
		return
	}
	r := &state.Routing{Chain: seen, Endpoints: map[string][]state.Endpoint{}, Protocol: seen.Protocol}
	for id, t := range seen.Targets {
		var of entry.Subset
		if whole := chain.Targets[id]; whole != nil {
			of = whole.Subset
		}
		list := v.proxies(ctx, t.Service, of)
		if len(gateways) > 0 {
			list = state.Through(gateways, list)
		}
		r.Endpoints[id] = state.ForPeers(list)
	}
	if v.routing = r.Text(); len(v.routing) > maxRouting {
		v.routing, v.omitted = "", "all its routing, because its targets have too many instances: start a mesh gateway"
	}
}

// direct tells that a chain asks nothing of a peer, as with a resolver that only names subsets or other datacenters.
func direct(c *entry.Chain) bool {
	n := c.Nodes[c.StartNode]
	if n.Resolver == nil || n.Resolver.Failover != nil || n.Resolver.RequestTimeout != 0 || n.LoadBalancer != nil {
		return false
	}
	t := c.Targets[n.Resolver.Target]
	return t.Service == c.ServiceName && t.ServiceSubset == ""
}

// proxies are the sidecars of a subset, and the terminating gateways of a service that has instances in it.
func (v *view) proxies(ctx context.Context, service string, of entry.Subset) []state.Endpoint {
	all := follow[instances](ctx, v, &catalog.HealthServiceQuery{Service: service, Mesh: true})
	only := func(kind string) instances {
		return slices.DeleteFunc(slices.Clone(all), func(i *catalog.CheckServiceNode) bool { return i.Service.Kind != kind })
	}
	list, _ := state.InSubset(only(catalog.KindProxy), of, true) // a filter that cannot be read selects nothing
	out := state.EndpointsOf(only(catalog.KindTerminatingGateway), true, false)
	if len(out) > 0 && of != (entry.Subset{}) {
		outside, _ := state.InSubset(follow[instances](ctx, v, &catalog.HealthServiceQuery{Service: service}), of, false)
		out = state.Through(out, outside)
	}
	return append(list, out...)
}

// follow reads something that a view depends on.
func follow[T any](ctx context.Context, v *view, q catalog.Query) (value T) {
	if v.err == nil {
		value, v.followed[q], v.err = read[T](ctx, v.k, q)
	}
	return value
}

// await returns once the view may have changed, or after some time.
func (v *view) await(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	ended := make(chan error, len(v.followed))
	for q, index := range v.followed {
		all.Go(func() {
			_, err := v.k.ask(ctx, q, index)
			ended <- err
		})
	}
	return <-ended
}
