package entry

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
)

// maxExportedParts bounds the routes, splits and targets of a chain that a peer gets, all together. Each costs the
// peer's proxies a route or a cluster.
const maxExportedParts = 1024

var (
	errMalformed = errors.New("the discovery chain is malformed")
	errParts     = fmt.Errorf("the discovery chain has more than %d routes, splits and targets", maxExportedParts)
	targetName   = regexp.MustCompile(`^[\w.-]{1,128}$`)
)

// ForPeers returns the chain as a peer may see and follow it, and a phrase for each thing that it leaves out. It names
// each field that a peer gets, so a new one stays private until it is added here.
//
// Both clusters call it: the exporter to keep its secrets, and the importer because it does not trust the exporter. So
// it takes any input, and a second call changes nothing.
func (c *Chain) ForPeers() (view *Chain, omitted []string, err error) {
	e := &exporter{from: c, keys: map[string]string{}, out: &Chain{ServiceName: c.ServiceName, Datacenter: c.Datacenter,
		Protocol: c.Protocol, Nodes: map[string]*ChainNode{}, Targets: map[string]*ChainTarget{}}}
	switch start := c.Nodes[c.StartNode]; {
	case start == nil, (start.Resolver == nil || start.Type == "router") && !SpeaksHTTP(c.Protocol):
		err = errMalformed
	case start.Type == "router":
		e.out.StartNode, err = e.router(start)
	default:
		e.out.StartNode, err = e.next(c.StartNode)
	}
	if err == nil && e.parts > maxExportedParts {
		err = errParts
	}
	if err != nil {
		return nil, []string{"all its routing, because " + err.Error()}, err
	}
	slices.Sort(e.omitted)
	return e.out, slices.Compact(e.omitted), nil
}

// exporter is the view of a chain in the making. Its methods return the keys of the nodes that they add.
type exporter struct {
	from, out *Chain
	omitted   []string
	parts     int
	keys      map[string]string // of the nodes that are done: in from -> in out
}

func (e *exporter) add(n *ChainNode) string {
	if e.out.Nodes[n.key()] == nil {
		e.out.Nodes[n.key()] = n
		e.parts += len(n.Routes) + len(n.Splits)
	}
	return n.key()
}

func (e *exporter) router(from *ChainNode) (string, error) {
	n, all := &ChainNode{Type: "router", Name: from.Name}, &ServiceRouter{}
	for _, r := range from.Routes {
		if r.Definition == nil {
			return "", errMalformed
		}
		next, err := e.next(r.NextNode)
		if err != nil {
			return "", err
		}
		route := Route{Match: r.Definition.Match}
		if d := r.Definition.Destination; d != nil {
			e.headers(d.RequestHeaders, d.ResponseHeaders)
			route.Destination = &RouteDestination{PrefixRewrite: d.PrefixRewrite, RequestTimeout: d.RequestTimeout,
				IdleTimeout: d.IdleTimeout, NumRetries: d.NumRetries, RetryOnConnectFailure: d.RetryOnConnectFailure,
				RetryOn: d.RetryOn, RetryOnStatusCodes: d.RetryOnStatusCodes}
		}
		n.Routes, all.Routes = append(n.Routes, ChainRoute{&route, next}), append(all.Routes, route)
	}
	if len(n.Routes) == 0 {
		return "", errMalformed
	}
	return e.add(n), all.check()
}

// headers stay behind. Their values may be the exporter's credentials, and could name those of the importer's proxies.
func (e *exporter) headers(request, response *HeaderModifiers) {
	if !request.idle() || !response.idle() {
		e.omitted = append(e.omitted, "its RequestHeaders and ResponseHeaders")
	}
}

// next adds a splitter or a resolver, once.
func (e *exporter) next(from string) (key string, err error) {
	if key, done := e.keys[from]; done {
		return key, nil
	}
	switch n := e.from.Nodes[from]; {
	case n == nil:
		return "", errMalformed
	case n.Resolver != nil:
		key, err = e.resolver(n)
	default:
		key, err = e.splitter(n)
	}
	e.keys[from] = key
	return key, err
}

func (e *exporter) splitter(from *ChainNode) (string, error) {
	n, sum := &ChainNode{Type: "splitter", Name: from.Name, LoadBalancer: from.LoadBalancer.forPeers()}, 0
	for _, s := range from.Splits {
		if to := e.from.Nodes[s.NextNode]; to == nil || to.Resolver == nil || s.Weight < 0 || s.Weight > 100 {
			return "", errMalformed
		}
		next, err := e.next(s.NextNode)
		if err != nil {
			return "", err
		}
		if d := s.Definition; d != nil {
			e.headers(d.RequestHeaders, d.ResponseHeaders)
		}
		n.Splits, sum = append(n.Splits, ChainSplit{&Split{Weight: s.Weight}, s.Weight, next}), sum+hundredths(s.Weight)
	}
	if sum == 0 {
		return "", errMalformed
	}
	return e.add(n), n.LoadBalancer.check()
}

// resolver keeps the targets in the exporter's datacenter, because a peering reaches no further. Without any, peers get
// the exported service's own instances.
func (e *exporter) resolver(from *ChainNode) (string, error) {
	var ids []string
	for _, id := range from.Resolver.Order() {
		switch t := e.from.Targets[id]; {
		case t == nil:
			return "", errMalformed
		case t.Peer != "":
			e.omitted = append(e.omitted, fmt.Sprintf("its target %s at the peer %s", t.Service, t.Peer))
		case t.Datacenter != e.from.Datacenter:
			e.omitted = append(e.omitted, fmt.Sprintf("its target %s in the datacenter %s", t.Service, t.Datacenter))
		case !targetName.MatchString(t.Service) || t.ServiceSubset != "" && checkSubset(t.ServiceSubset) != nil:
			return "", fmt.Errorf("the name of its target %.64q cannot be used in TLS", t.Service)
		default:
			ids = append(ids, e.target(t.Service, t.ServiceSubset))
		}
	}
	if len(ids) == 0 {
		ids = []string{e.target(e.from.ServiceName, "")}
	}
	n := &ChainNode{Type: "resolver", Name: ids[0], LoadBalancer: from.LoadBalancer.forPeers(),
		Resolver: &ChainResolver{RequestTimeout: from.Resolver.RequestTimeout}}
	n.Resolver.SetOrder(ids)
	e.parts += len(ids)
	return e.add(n), n.LoadBalancer.check()
}

func (e *exporter) target(service, subset string) (id string) {
	id = place{service: service, subset: subset, datacenter: e.from.Datacenter}.id()
	e.out.Targets[id] = &ChainTarget{ID: id, Service: service, ServiceSubset: subset, Datacenter: e.from.Datacenter}
	return id
}

// forPeers lacks the size of a hash ring, which is a matter of the proxy's memory.
func (l *LoadBalancer) forPeers() *LoadBalancer {
	if l == nil {
		return nil
	}
	return &LoadBalancer{Policy: l.Policy, HashPolicies: l.HashPolicies}
}

// Order lists the IDs of the targets, in the order in which they are tried.
func (r *ChainResolver) Order() []string {
	return append([]string{r.Target}, cmp.Or(r.Failover, &ChainFailover{}).Targets...)
}

// SetOrder replaces the targets with at least one other.
func (r *ChainResolver) SetOrder(ids []string) {
	if r.Target, r.Failover = ids[0], nil; len(ids) > 1 {
		r.Failover = &ChainFailover{Targets: ids[1:]}
	}
}
