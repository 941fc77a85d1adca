package catalog

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"concord/catalog/acl"
)

// An OverviewQuery with Services or Around has only some instances, and the nodes that they are on.

// MaxOverviewServices bounds OverviewQuery.Services. For more, one scan of everything costs less than the searches.
const MaxOverviewServices = 256

func (q *OverviewQuery) isNarrow() bool {
	return q.Node == "" && !q.Bare && (q.Around != "" || len(q.Services) > 0 && len(q.Services) <= MaxOverviewServices)
}

func (q *OverviewQuery) narrowTopics() (list []Topic) {
	if q.Around != "" {
		return []Topic{{Kind: TopicNodes}, {Kind: TopicInstances}}
	}
	for _, name := range q.Services {
		list = append(append(list, healthTopics(name)...), topicMesh(name))
	}
	return list
}

// redactNarrow drops the nodes without a visible instance, because they would tell where a hidden one runs.
func (q *OverviewQuery) redactNarrow(s *redactor, seen []*NodeOverview) []*NodeOverview {
	if q.Around != "" { // otherwise a client could guess at the upstreams of hidden proxies
		s.dropped = !s.readsAll(acl.Node, acl.Service)
	}
	return slices.DeleteFunc(seen, func(o *NodeOverview) bool { return len(o.Services) == 0 })
}

// placedInstances are instances by the parts of their node and their ID.
type placedInstances map[string]map[string]*NodeService

// add reads an instance by its row in tableServices.
func (all placedInstances) add(r *reader, k, record []byte, wanted func(*NodeService) bool) {
	_, rest, _ := cut(string(k[1:]))
	node, id, _ := cut(rest)
	if s := read[NodeService](r, record); s != nil && (wanted == nil || wanted(s)) {
		if all[node] == nil {
			all[node] = map[string]*NodeService{}
		}
		all[node][id] = s
	}
}

func (q *OverviewQuery) runNarrow(r *reader) []*NodeOverview {
	find := q.instancesOfServices
	if q.Around != "" {
		find = q.instancesAround
	}
	list, all := []*NodeOverview{}, find(r)
	for _, part := range slices.Sorted(maps.Keys(all)) {
		o := &NodeOverview{Node: r.node(part), Checks: []*HealthCheck{}}
		if o.Node == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(all[part])) {
			o.Services = append(o.Services, all[part][id])
		}
		if list = append(list, o); q.Around == "" {
			o.Checks = r.checksOfInstances(part, o.Services)
		}
	}
	return list
}

// checksOfInstances returns the checks of a node and of some of its instances, in the order of their IDs.
func (r *reader) checksOfInstances(node string, instances []*NodeService) []*HealthCheck {
	list := r.checks(key(tableChecks, noService, node))
	for _, s := range instances {
		list = append(list, r.checks(key(tableChecks, fold(s.Service), node, fold(s.ID)))...)
	}
	slices.SortFunc(list, func(a, b *HealthCheck) int { return strings.Compare(fold(a.CheckID), fold(b.CheckID)) })
	return list
}

func (q *OverviewQuery) instancesOfServices(r *reader) placedInstances {
	all := placedInstances{}
	for _, name := range q.Services {
		r.scan(key(tableServices, fold(name)), func(k, record []byte) bool {
			all.add(r, k, record, nil)
			return true
		})
		for _, primary := range r.values(key(tableMesh, fold(name))) {
			if record, ok := r.get(primary); ok {
				all.add(r, primary, record, nil)
			}
		}
	}
	return all
}

// instancesAround scans all instances, because no index has the upstreams. It decodes only those that may be wanted.
func (q *OverviewQuery) instancesAround(r *reader) placedInstances {
	all, name := placedInstances{}, []byte(q.Around)
	r.scan(key(tableServices), func(k, record []byte) bool {
		switch string(r.kindOf(record)) {
		case KindIngressGateway, KindAPIGateway:
			all.add(r, k, record, nil)
		case KindProxy:
			if mayName(record, name) || q.Transparent && bytes.Contains(record, []byte(`"transparent"`)) {
				all.add(r, k, record, q.wantsProxy)
			}
		}
		return true
	})
	return all
}

func (q *OverviewQuery) wantsProxy(s *NodeService) bool {
	c := s.Proxy.Config()
	return strings.EqualFold(c.DestinationServiceName, q.Around) || q.Transparent && c.Mode == "transparent" ||
		slices.ContainsFunc(c.Upstreams, func(u Upstream) bool { return strings.EqualFold(u.DestinationName, q.Around) })
}

// mayName tells whether the JSON in the record of a proxy may have a service as its destination or as an upstream.
func mayName(record, service []byte) bool {
	for {
		var found bool
		if _, record, found = bytes.Cut(record, []byte(`Name":"`)); !found {
			return false
		}
		name, _, _ := bytes.Cut(record, []byte(`"`))
		if bytes.EqualFold(name, service) || bytes.IndexByte(name, '\\') >= 0 {
			return true
		}
	}
}
