package endpoint

import (
	"slices"
	"strings"

	"concord/catalog"
)

// readIntentions keeps the intentions that can decide between the service and another one.
func (s *neighbourFinder) readIntentions(read readFunc) error {
	v, err := read(&catalog.IntentionsQuery{})
	if err != nil {
		return err
	}
	s.intentions = nil
	for _, i := range v.([]*catalog.Intention) {
		if s.isMeant(i.Source) || s.isMeant(i.Destination) {
			s.intentions = append(s.intentions, shownIntention(i))
		}
	}
	return nil
}

// isMeant tells whether a name in an intention stands for the service.
func (s *neighbourFinder) isMeant(name string) bool {
	return name == "*" || strings.EqualFold(name, s.of)
}

// permits tells whether intentions let one service reach another. An empty name is one that no intention has.
func (s *neighbourFinder) permits(source, destination string) bool {
	var n neighbour
	n.setIntention(s.intentions, source, destination, s.q.api.cfg.OpenMesh())
	return n.Intention.Allowed || n.Intention.HasPermissions
}

// plan returns the query for the service and for all that may be its neighbours. It reads no checks.
func (s *neighbourFinder) plan(read readFunc) (*catalog.OverviewQuery, error) {
	if err := s.readIntentions(read); err != nil {
		return nil, err
	}
	filtered := s.q.call.Meta.Filtered
	v, err := read(&catalog.OverviewQuery{Around: s.of, Transparent: s.permits("", s.of)})
	if err != nil {
		return nil, err
	}
	s.q.call.Meta.Filtered = filtered // That query tells only whether the client's rules could hide something.
	around := instances(v.([]*catalog.NodeOverview))
	linked, err := s.linkedByGateways(read, around) // also for the whole catalog, which lacks the gateways' entries
	if err != nil {
		return nil, err
	}
	names, transparent := s.namedByProxies(around)
	if transparent && s.permits(s.of, "") {
		return overviewOfServices(nil), nil
	}
	for _, i := range s.intentions {
		if i.SourcePeer != "" || i.Action != "allow" && len(i.Permissions) == 0 {
			continue
		}
		if s.isMeant(i.DestinationName) && i.SourceName != "*" {
			names = append(names, i.SourceName)
		}
		if transparent && s.isMeant(i.SourceName) && i.DestinationName != "*" {
			names = append(names, i.DestinationName)
		}
	}
	return overviewOfServices(append(names, linked...)), nil
}

// namedByProxies returns the service, its upstreams, and the services of proxies that may call it. It also tells whether
// the service has a transparent proxy.
func (s *neighbourFinder) namedByProxies(around []*catalog.CheckServiceNode) (names []string, transparent bool) {
	names, calledByAny := []string{s.of}, s.permits("", s.of)
	for _, i := range around {
		if i.Service.Kind != catalog.KindProxy {
			continue
		}
		proxy := i.Service.Proxy.Config()
		own := strings.EqualFold(proxy.DestinationServiceName, s.of)
		calls := own || calledByAny && proxy.Mode == "transparent"
		for _, u := range proxy.Upstreams {
			if calls = calls || strings.EqualFold(u.DestinationName, s.of); own {
				names = append(names, u.DestinationName)
			}
		}
		if transparent = transparent || own && proxy.Mode == "transparent"; calls {
			names = append(names, proxy.DestinationServiceName)
		}
	}
	return names, transparent
}

// linkedByGateways returns the gateways that lead to the service, and the services that it leads to as a gateway.
func (s *neighbourFinder) linkedByGateways(read readFunc, around []*catalog.CheckServiceNode) (names []string, _ error) {
	asked := map[[2]string]bool{}
	for _, i := range around {
		name, kind := i.Service.Service, i.Service.Kind
		if asked[[2]string{name, kind}] {
			continue
		}
		asked[[2]string{name, kind}] = true
		behind, err := servicesBehind(read, name, kind)
		switch {
		case err != nil:
			return nil, err
		case strings.EqualFold(name, s.of):
			names = append(names, behind...)
		case slices.ContainsFunc(behind, func(service string) bool { return strings.EqualFold(service, s.of) }):
			names = append(names, name)
		}
	}
	return names, nil
}
