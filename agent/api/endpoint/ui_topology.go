package endpoint

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// relatedService is a service beside a gateway or another service. Its fields hide those of the same names, which
// Consul has only in lists of services, so that strict responses can lack them.
type relatedService struct {
	*uiService
	ConnectedWithProxy, ConnectedWithGateway *bool `json:",omitempty"`
}

func related(s *uiService) relatedService {
	return relatedService{s, &s.ConnectedWithProxy, &s.ConnectedWithGateway}
}

// neighbour is a service that another one calls, or that calls it.
type neighbour struct {
	relatedService
	Source    string // how we know
	Intention struct {
		Allowed        bool
		DefaultAllow   bool
		HasExact       bool // an intention names both services
		HasPermissions bool // it looks at each request
		ExternalSource string
	}
}

// What tells that two services are neighbours. A transparent proxy can reach whatever intentions allow.
const (
	byRegistration = "proxy-registration" // a proxy names the other service, or a gateway leads to it
	byIntention    = "specific-intention"
	byWildcard     = "wildcard-intention"
	byDefault      = "default-allow"
	byRouting      = "routing-config" // there is no such service, but configuration entries lead from this name to others
)

// topology has the neighbours of a service.
type topology struct {
	Protocol         string
	TransparentProxy bool // all proxies of the service are transparent
	Upstreams        []*neighbour
	Downstreams      []*neighbour
	FilteredByACLs   bool
	DefaultAllow     *bool `json:",omitempty"` // with ?verdict: whether services may connect if no intention matches
	// RemoteDownstreams, with ?verdict, are the services here that call a service of this name in another datacenter.
	RemoteDownstreams map[string][]*neighbour `json:",omitempty"`
}

// uiTopology shows which services a service calls, and which call it.
func uiTopology(q *request) (any, error) {
	kind := q.Params.Get("kind")
	switch {
	case q.Arg == "":
		return nil, BadRequest("Missing service name")
	case !q.has("kind"):
		return nil, BadRequest("Missing service kind")
	case kind != "" && kind != catalog.KindIngressGateway:
		return nil, BadRequest("Unsupported service kind %q", kind)
	}
	chain := &catalog.ChainQuery{Service: q.Arg, Datacenter: q.call.Datacenter()}
	s := neighbourFinder{q: q, of: q.Arg, absent: map[string]bool{},
		out: &topology{Upstreams: []*neighbour{}, Downstreams: []*neighbour{}}}
	err := q.combinePlanned(func(read readFunc) ([]catalog.Query, error) {
		overview, err := s.plan(read)
		return []catalog.Query{overview, chain}, err
	})
	if err == nil {
		err = q.noteHidden()
	}
	if err != nil {
		return nil, err
	}
	s.hidden = q.call.Meta.Filtered
	compiled, err := q.call.Read(chain)
	if err != nil {
		return nil, err
	}
	overview, err := s.plan(q.call.Read)
	if err != nil {
		return nil, err
	}
	v, err := q.call.Read(overview)
	if err != nil {
		return nil, err
	}
	all := instances(v.([]*catalog.NodeOverview))
	s.services = q.summaries(all)
	if q.has("verdict") {
		s.out.DefaultAllow = new(q.api.cfg.OpenMesh())
	}
	q.judgeServices(v.([]*catalog.NodeOverview), maps.Values(s.services))
	if chain, err := compiled.(*catalog.CompiledChain).Unfold(); err == nil && kind == "" {
		s.out.Protocol = chain.Protocol
	}
	if err := s.proxies(all); err != nil {
		return nil, err
	}
	if err := s.gateways(); err != nil {
		return nil, err
	}
	return s.out, nil
}

// neighbourFinder finds the neighbours of a service.
type neighbourFinder struct {
	q          *request
	of         string
	services   map[string]*uiService
	intentions []*intention
	hidden     bool            // the client may not see some instances, so neighbours can be missing
	absent     map[string]bool // upstreams without instances here that were looked at
	out        *topology
}

// calls notes that the service calls another one, and called that another one calls it.
func (s *neighbourFinder) calls(name, why string)  { s.add(&s.out.Upstreams, name, s.of, name, why) }
func (s *neighbourFinder) called(name, why string) { s.add(&s.out.Downstreams, name, name, s.of, why) }

// add adds a neighbour, unless it is there already. Without a reason, it is one only if intentions let it.
func (s *neighbourFinder) add(to *[]*neighbour, name, source, destination, why string) {
	known := func(n *neighbour) bool { return strings.EqualFold(n.Name, name) && !s.isRemote(n.Datacenter) }
	about := s.services[name]
	switch {
	case slices.ContainsFunc(*to, known):
		return
	case about == nil && why == byRouting:
		about = &uiService{Name: name, Datacenter: s.q.call.Datacenter()}
	case about == nil:
		s.out.FilteredByACLs = s.out.FilteredByACLs || s.hidden
		return
	}
	n := &neighbour{relatedService: related(about)}
	rule := n.setIntention(s.intentions, source, destination, s.q.api.cfg.OpenMesh())
	if why == "" && !n.Intention.Allowed && !n.Intention.HasPermissions {
		return
	}
	n.Source = cmp.Or(why, rule)
	*to = append(*to, n)
}

// proxies finds the neighbours that proxies name, and those that transparent proxies can reach.
func (s *neighbourFinder) proxies(all []*catalog.CheckServiceNode) error {
	own, transparent := 0, map[string]int{}
	for _, i := range all {
		if i.Service.Kind != catalog.KindProxy {
			continue
		}
		proxy := i.Service.Proxy.Config()
		name := proxy.DestinationServiceName
		if proxy.Mode == "transparent" {
			transparent[strings.ToLower(name)]++
		}
		if strings.EqualFold(name, s.of) {
			own++
		}
		for _, u := range proxy.Upstreams {
			if err := s.upstream(name, &u); err != nil {
				return err
			}
		}
	}
	of := strings.ToLower(s.of)
	s.out.TransparentProxy = own > 0 && transparent[of] == own
	for _, name := range slices.Sorted(maps.Keys(s.services)) {
		about := s.services[name]
		if strings.EqualFold(name, s.of) || !about.ConnectedWithProxy && !about.ConnectNative || about.Kind != "" {
			continue
		}
		if transparent[of] > 0 {
			s.calls(name, "")
		}
		if transparent[strings.ToLower(name)] > 0 {
			s.called(name, "")
		}
	}
	return nil
}

// upstream takes in an upstream in the registration of a proxy.
func (s *neighbourFinder) upstream(caller string, u *catalog.Upstream) error {
	switch {
	case u.DestinationType == "prepared_query" || u.DestinationPeer != "":
	case s.isRemote(u.Datacenter):
		return s.acrossDatacenters(caller, u)
	case strings.EqualFold(caller, s.of) && s.services[u.DestinationName] == nil:
		return s.absentUpstream(u)
	case strings.EqualFold(caller, s.of):
		s.calls(u.DestinationName, byRegistration)
	case strings.EqualFold(u.DestinationName, s.of) && s.out.Protocol != "": // no proxy calls an ingress gateway
		s.called(caller, byRegistration)
	}
	return nil
}

func (s *neighbourFinder) isRemote(dc string) bool {
	return dc != "" && !strings.EqualFold(dc, s.q.call.Datacenter())
}

// acrossDatacenters takes in an upstream in another datacenter. Only that datacenter knows its instances, and a service
// of the same name here is not meant.
func (s *neighbourFinder) acrossDatacenters(caller string, u *catalog.Upstream) error {
	if s.q.has("verdict") && strings.EqualFold(u.DestinationName, s.of) && s.services[caller] != nil {
		if s.out.RemoteDownstreams == nil {
			s.out.RemoteDownstreams = map[string][]*neighbour{}
		}
		callers := s.out.RemoteDownstreams[u.Datacenter]
		s.add(&callers, caller, caller, s.of, byRegistration)
		s.out.RemoteDownstreams[u.Datacenter] = callers
	}
	known := func(n *neighbour) bool {
		return strings.EqualFold(n.Name, u.DestinationName) && strings.EqualFold(n.Datacenter, u.Datacenter)
	}
	if !strings.EqualFold(caller, s.of) || slices.ContainsFunc(s.out.Upstreams, known) {
		return nil
	}
	if chain, err := s.visibleChain(u.DestinationName); chain == nil {
		return err
	}
	n := &neighbour{relatedService: related(&uiService{Name: u.DestinationName, Datacenter: u.Datacenter}),
		Source: byRegistration}
	n.setIntention(s.intentions, s.of, u.DestinationName, s.q.api.cfg.OpenMesh())
	s.out.Upstreams = append(s.out.Upstreams, n)
	return nil
}

// visibleChain returns the discovery chain of a neighbour; nil: the client may not see that neighbour.
func (s *neighbourFinder) visibleChain(name string) (*catalog.CompiledChain, error) {
	resp := s.q.call.Query(&catalog.ChainQuery{Service: name, Datacenter: s.q.call.Datacenter()})
	if resp.Code == wire.Denied {
		s.out.FilteredByACLs = true
		return nil, nil
	}
	v, err := s.q.call.ValueOf(resp)
	if err != nil {
		return nil, err
	}
	return v.(*catalog.CompiledChain), nil
}

// absentUpstream takes in an upstream without instances here. Configuration entries may lead from its name to other
// services.
func (s *neighbourFinder) absentUpstream(u *catalog.Upstream) error {
	if s.absent[u.DestinationName] {
		return nil
	}
	s.absent[u.DestinationName] = true
	compiled, err := s.visibleChain(u.DestinationName)
	if compiled == nil {
		return err
	}
	why := byRegistration
	if chain, err := compiled.Unfold(); err == nil && !chain.Default {
		why = byRouting
	}
	s.calls(u.DestinationName, why)
	return nil
}

// gateways finds the gateways that lead to the service, or the services that it leads to as a gateway.
func (s *neighbourFinder) gateways() error {
	for _, name := range slices.Sorted(maps.Keys(s.services)) {
		behind, err := servicesBehind(s.q.call.Read, name, s.services[name].Kind)
		if err != nil {
			return err
		}
		for _, service := range behind {
			if strings.EqualFold(name, s.of) {
				s.calls(service, byRegistration)
			} else if strings.EqualFold(service, s.of) {
				s.called(name, byRegistration)
			}
		}
	}
	return nil
}

// servicesBehind are the services that a gateway lets callers from outside the mesh reach; none for other services.
func servicesBehind(read readFunc, name, kind string) (names []string, err error) {
	switch kind {
	case catalog.KindIngressGateway:
		v, err := read(&catalog.GatewayServicesQuery{Gateway: name})
		if err != nil {
			return nil, err
		}
		for _, g := range v.([]*catalog.GatewayService) {
			names = appendNew(names, g.Service.Name)
		}
	case catalog.KindAPIGateway:
		v, err := read(&catalog.ConfigEntriesQuery{Kind: boundGateway})
		if err != nil {
			return nil, err
		}
		for _, e := range v.([]*catalog.ConfigEntry) {
			if bound, ok := e.Entry().(*entry.BoundAPIGateway); ok && strings.EqualFold(e.Name, name) {
				names = slices.Sorted(maps.Keys(bound.Services))
			}
		}
	}
	return names, nil
}

// setIntention finds the first intention about two services, which decides, and tells of which kind it is.
func (n *neighbour) setIntention(all []*intention, source, destination string, open bool) (rule string) {
	n.Intention.DefaultAllow, n.Intention.Allowed = open, open
	for _, i := range all {
		from, to := strings.EqualFold(i.SourceName, source), strings.EqualFold(i.DestinationName, destination)
		if i.SourcePeer != "" || !from && i.SourceName != "*" || !to && i.DestinationName != "*" {
			continue
		}
		n.Intention.Allowed, n.Intention.HasExact = i.Action == "allow", from && to
		n.Intention.HasPermissions = len(i.Permissions) > 0
		n.Intention.ExternalSource = i.Meta["external-source"]
		if n.Intention.HasExact {
			return byIntention
		}
		return byWildcard
	}
	return byDefault
}
