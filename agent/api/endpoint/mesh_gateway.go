package endpoint

import (
	"slices"
	"strconv"
	"strings"

	"concord/catalog"
)

// addressesBody are the virtual addresses that an operator chose for a service.
type addressesBody = struct {
	Service    string
	ManualVIPs []string
}

// assignAddresses gives a service virtual addresses that an operator chose.
func assignAddresses(q *request) (any, error) {
	var body struct {
		addressesBody
		Datacenter string
		// Consul's type of this request has the options of a read too, without any effect.
		Token, Filter, NodeMetaFilters, PeerName, Source, MinQueryIndex, MaxQueryTime, AllowStale, RequireConsistent,
		MaxStaleDuration, UseCache, MaxAge, MustRevalidate, StaleIfError, AllowNotModifiedResponse any
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.Datacenter != "" {
		q.call.InDatacenter(body.Datacenter)
	}
	result, err := q.write(&catalog.AssignAddresses{Service: body.Service, Addresses: body.ManualVIPs})
	if err != nil {
		return nil, err
	}
	type loser struct {
		ServiceName catalog.ServiceName
		Peer        string
	}
	out := struct {
		Found          bool
		UnassignedFrom []loser
	}{Found: result.OK}
	if result.Record != nil {
		for _, name := range result.Record.Value.([]string) {
			out.UnassignedFrom = append(out.UnassignedFrom, loser{ServiceName: catalog.ServiceName{Name: name}})
		}
	}
	return out, nil
}

// behindGateway are the names of the services that a gateway leads to, and its ways to them.
func (q *request) behindGateway() (names []string, ways []*catalog.GatewayService, err error) {
	v, err := listGatewayServices(q)
	if err != nil {
		return nil, nil, err
	}
	ways = v.([]*catalog.GatewayService)
	for _, g := range ways {
		names = appendNew(names, g.Service.Name)
	}
	q.call.Cacheable = false // a cache may be older than what is read next
	return names, ways, nil
}

// entrances are where an ingress gateway lets requests for a service in: the hosts of the service, or its names in DNS.
func (q *request) entrances(service string, ways []*catalog.GatewayService) (addresses []string) {
	for _, g := range ways {
		if g.Service.Name != service || g.Port == 0 {
			continue
		}
		hosts := slices.Clip(g.Hosts) // others read the list, too
		if len(hosts) == 0 {
			for _, domain := range q.api.cfg.Domains {
				if domain != "" {
					hosts = append(hosts, service+".ingress."+q.call.Datacenter()+"."+domain)
				}
			}
		}
		for _, host := range hosts {
			addresses = appendNew(addresses, strings.TrimRight(host, ".")+":"+strconv.Itoa(g.Port))
		}
	}
	slices.Sort(addresses)
	return addresses
}

// combineGateway is Combine for a response about a gateway and the instances that it leads to.
func (q *request) combineGateway(name string) error {
	return q.combinePlanned(func(read readFunc) ([]catalog.Query, error) {
		names, err := servicesBehind(read, name, catalog.KindIngressGateway) // The query is the same for both kinds.
		if len(names) == 0 {
			return nil, err
		}
		return []catalog.Query{overviewOfServices(names)}, nil
	})
}

// uiGatewayServices sums up the services that a gateway leads to.
func uiGatewayServices(q *request) (any, error) {
	if err := q.combineGateway(q.Arg); err != nil {
		return nil, err
	}
	names, ways, err := q.behindGateway()
	if err != nil {
		return nil, err
	}
	nodes, err := q.readServices(names)
	if err == nil {
		err = q.noteHidden()
	}
	if err != nil {
		return nil, err
	}
	byName, out := map[string][]*catalog.CheckServiceNode{}, []*uiService{}
	for _, i := range instances(nodes) {
		byName[i.Service.Service] = append(byName[i.Service.Service], i)
	}
	for _, name := range names {
		s := &uiService{Name: name, GatewayConfig: gatewayLinks{Addresses: q.entrances(name, ways)}}
		for _, i := range byName[name] {
			s.Datacenter = q.call.Datacenter()
			s.add(i)
		}
		out = append(out, s)
	}
	q.judgeServices(nodes, slices.Values(out))
	body := make([]relatedService, len(out))
	for i, s := range out {
		body[i] = related(s)
	}
	return body, nil
}

// uiGatewayIntentions lists the intentions of the services that a gateway leads to.
func uiGatewayIntentions(q *request) (any, error) {
	if err := q.call.Combine(&catalog.GatewayServicesQuery{Gateway: q.Arg}, &catalog.IntentionsQuery{}); err != nil {
		return nil, err
	}
	names, _, err := q.behindGateway()
	if err != nil {
		return nil, err
	}
	v, err := q.call.Read(&catalog.IntentionsQuery{})
	if err != nil {
		return nil, err
	}
	list := []*intention{}
	for _, i := range v.([]*catalog.Intention) {
		if !i.Hidden && (len(names) > 0 && i.Destination == "*" || slices.Contains(names, i.Destination)) {
			list = append(list, shownIntention(i))
		}
	}
	return list, nil
}
