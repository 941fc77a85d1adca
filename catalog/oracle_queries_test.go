package catalog

import (
	"cmp"
	"slices"
	"strings"
)

// run answers a query. Each has a method that says which answer is expected.
func (o *oracle) run(q Query) any {
	return q.(interface{ expected(*oracle) any }).expected(o)
}

// listWhere lists the wanted values, in the order of their keys.
func listWhere[T any](all map[string]T, wanted func(*T) bool) []*T {
	list := []*T{}
	for _, k := range sortedKeys(all, strings.Compare) {
		if v := all[k]; wanted(&v) {
			list = append(list, &v)
		}
	}
	return list
}

func sortedValues[T any](all map[string]T) []*T { return listWhere(all, func(*T) bool { return true }) }

func (q *NodesQuery) expected(o *oracle) any {
	return listWhere(o.nodes, func(n *Node) bool { return HasMeta(n.Meta, q.NodeMeta) })
}

func (q *ServicesQuery) expected(o *oracle) any {
	all := map[string][]string{}
	for k, s := range o.services {
		if HasMeta(o.nodes[k[0]].Meta, q.NodeMeta) {
			all[s.Service] = append(all[s.Service], s.Tags...)
		}
	}
	for name, tags := range all {
		slices.Sort(tags)
		all[name] = append([]string{}, slices.Compact(tags)...)
	}
	return all
}

func (q *NodeServicesQuery) expected(o *oracle) any {
	n, ok := o.nodes[lower(q.Node)]
	for _, other := range sortedValues(o.nodes) {
		if !ok && other.ID != "" && other.ID == q.Node {
			n, ok = *other, true
		}
	}
	if !ok {
		return (*NodeServices)(nil)
	}
	out := &NodeServices{Node: &n, Services: map[string]*NodeService{}}
	for k, s := range o.services {
		if k[0] == lower(n.Node) {
			out.Services[s.ID] = &s
		}
	}
	return out
}

func (q *NodeChecksQuery) expected(o *oracle) any {
	return o.list(func(k [2]string, _ HealthCheck) bool { return k[0] == lower(q.Node) }, false)
}

func (q *StateChecksQuery) expected(o *oracle) any {
	return o.list(func(k [2]string, c HealthCheck) bool {
		return (q.State == HealthAny || c.Status == q.State) && HasMeta(o.nodes[k[0]].Meta, q.NodeMeta) &&
			(!q.OfNodes || c.ServiceID == "")
	}, false)
}

func (q *ServiceChecksQuery) expected(o *oracle) any {
	return o.list(func(k [2]string, c HealthCheck) bool {
		return c.ServiceID != "" && lower(c.ServiceName) == lower(q.Service) && HasMeta(o.nodes[k[0]].Meta, q.NodeMeta)
	}, true)
}

// list returns the checks that keep chooses, by node and, if byService, service ID and then check ID.
func (o *oracle) list(keep func([2]string, HealthCheck) bool, byService bool) []*HealthCheck {
	list := []*HealthCheck{}
	order := func(a, b [2]string) int {
		if byService {
			return slices.Compare([]string{a[0], lower(o.checks[a].ServiceID), a[1]}, []string{b[0], lower(o.checks[b].ServiceID), b[1]})
		}
		return comparePairs(a, b)
	}
	for _, k := range sortedKeys(o.checks, order) {
		if c := o.checks[k]; keep(k, c) {
			list = append(list, &c)
		}
	}
	return list
}

func (q *InstancesQuery) expected(o *oracle) any {
	list := []*ServiceNode{}
	for _, k := range sortedKeys(o.services, comparePairs) {
		if n, s := o.nodes[k[0]], o.services[k]; HasMeta(n.Meta, q.NodeMeta) {
			list = append(list, newServiceNode(&n, &s))
		}
	}
	return list
}

func (q *ServiceNodesQuery) expected(o *oracle) any {
	list := []*ServiceNode{}
	for _, k := range o.instances(q.Service, q.Tags, q.NodeMeta, q.Mesh) {
		n, s := o.nodes[k[0]], o.services[k]
		list = append(list, newServiceNode(&n, &s))
	}
	return list
}

func (q *HealthServiceQuery) expected(o *oracle) any {
	list := []*CheckServiceNode{}
	for _, k := range o.instances(q.Service, q.Tags, q.NodeMeta, q.Mesh) {
		n, s := o.nodes[k[0]], o.services[k]
		checks := o.list(func(ck [2]string, c HealthCheck) bool { return ck[0] == k[0] && c.ServiceID == "" }, false)
		checks = append(checks, o.list(func(ck [2]string, c HealthCheck) bool {
			return ck[0] == k[0] && c.ServiceID != "" && lower(c.ServiceID) == k[1]
		}, false)...)
		if !q.PassingOnly || !slices.ContainsFunc(checks, func(c *HealthCheck) bool { return c.Status != HealthPassing }) {
			list = append(list, &CheckServiceNode{&n, &s, checks})
		}
	}
	return list
}

func (o *oracle) instances(service string, tags []string, meta map[string]string, mesh bool) [][2]string {
	var list [][2]string
	for _, k := range sortedKeys(o.services, comparePairs) {
		s := o.services[k]
		is := lower(s.Service) == lower(service)
		if mesh {
			is = service != "" && serves(s) == lower(service)
		}
		if is && hasTags(s.Tags, tags) && HasMeta(o.nodes[k[0]].Meta, meta) {
			list = append(list, k)
		}
	}
	return list
}

func (q *KVGetQuery) expected(o *oracle) any {
	if e, ok := o.kv[q.Key]; ok {
		return &e
	}
	return (*DirEntry)(nil)
}

func (q *KVListQuery) expected(o *oracle) any {
	return listWhere(o.kv, func(e *DirEntry) bool { return strings.HasPrefix(e.Key, q.Prefix) })
}

func (q *KVKeysQuery) expected(o *oracle) any {
	set := map[string]bool{}
	for k := range o.kv {
		if rest, ok := strings.CutPrefix(k, q.Prefix); ok {
			if cut, _, found := strings.Cut(rest, q.Separator); found && q.Separator != "" {
				set[q.Prefix+cut+q.Separator] = true
			} else {
				set[k] = true
			}
		}
	}
	return append([]string{}, sortedKeys(set, strings.Compare)...)
}

func (q *KeyTTLsQuery) expected(o *oracle) any { return sortedValues(o.ttls) }

// The order is that of the sessions, and then that of the keys.
func (q *LocksQuery) expected(o *oracle) any {
	list := []*DirEntry{}
	for _, e := range o.kv {
		if e.Session != "" && (q.Session == "" || e.Session == q.Session) {
			list = append(list, &DirEntry{Key: e.Key, Session: e.Session})
		}
	}
	slices.SortFunc(list, func(a, b *DirEntry) int {
		return cmp.Or(strings.Compare(a.Session, b.Session), strings.Compare(a.Key, b.Key))
	})
	return list
}

func (q *LockDelaysQuery) expected(o *oracle) any { return sortedValues(o.delays) }

func (q *SessionsQuery) expected(o *oracle) any {
	return listWhere(o.sessions, func(s *Session) bool {
		return (q.ID == "" || q.ID == s.ID) && (q.Node == "" || lower(q.Node) == lower(s.Node))
	})
}

func (q *TxnQuery) expected(o *oracle) any   { return o.txn(0, q.Ops) }
func (q *SinceQuery) expected(o *oracle) any { return &Changes{Changed: o.run(q.Query)} }

func (q *NearQuery) expected(o *oracle) any {
	switch list := o.run(q.Query).(type) {
	case []*Node:
		return sortNear(o, q.Node, list, func(n *Node) string { return n.Node })
	case []*ServiceNode:
		return sortNear(o, q.Node, list, func(n *ServiceNode) string { return n.Node })
	case []*HealthCheck:
		return sortNear(o, q.Node, list, func(n *HealthCheck) string { return n.Node })
	case []*CheckServiceNode:
		return sortNear(o, q.Node, list, func(n *CheckServiceNode) string { return n.Node.Node })
	}
	panic("not to be sorted")
}

// sortNear is an insertion sort by distance.
func sortNear[T any](o *oracle, from string, list []T, nodeOf func(T) string) []T {
	source, known := o.coords[fold(from)]
	if !known {
		return list
	}
	farther := func(a, b string) bool {
		x, okA := o.coords[fold(a)]
		y, okB := o.coords[fold(b)]
		switch {
		case lower(b) == lower(from):
			return lower(a) != lower(from)
		case lower(a) == lower(from):
			return false
		case okA && okB:
			return source.Coord.Distance(&x.Coord) > source.Coord.Distance(&y.Coord)
		}
		return okB && !okA
	}
	list = slices.Clone(list)
	for i := range list {
		for j := i; j > 0 && farther(nodeOf(list[j-1]), nodeOf(list[j])); j-- {
			list[j-1], list[j] = list[j], list[j-1]
		}
	}
	return list
}

func (q *CoordinatesQuery) expected(o *oracle) any { return sortedValues(o.coords) }

func (q *CoordinateQuery) expected(o *oracle) any {
	return listWhere(o.coords, func(c *Coordinate) bool { return lower(c.Node) == lower(q.Node) })
}

func (q *AddressQuery) expected(o *oracle) any {
	for _, n := range sortedValues(o.nodes) {
		if n.Address == q.Address {
			return &NodeServices{Node: n, Services: map[string]*NodeService{}}
		}
	}
	byName := func(a, b [2]string) int {
		return cmp.Or(strings.Compare(lower(o.services[a].Service), lower(o.services[b].Service)), comparePairs(a, b))
	}
	for _, k := range sortedKeys(o.services, byName) {
		if s := o.services[k]; s.Address == q.Address {
			n := o.nodes[k[0]]
			return &NodeServices{Node: &n, Services: map[string]*NodeService{s.ID: &s}}
		}
	}
	return (*NodeServices)(nil)
}

func (q *OverviewQuery) expected(o *oracle) any {
	list := o.overview(q.Node)
	if q.Bare {
		return bare(list)
	}
	if q.Around == "" && len(q.Services) == 0 {
		return list
	}
	for _, n := range list {
		n.Services = slices.DeleteFunc(n.Services, func(s *NodeService) bool { return !q.expects(s) })
		n.Checks = slices.DeleteFunc(n.Checks, func(c *HealthCheck) bool {
			own := func(s *NodeService) bool { return lower(s.ID) == lower(c.ServiceID) }
			return q.Around != "" || c.ServiceID != "" && !slices.ContainsFunc(n.Services, own)
		})
	}
	return slices.DeleteFunc(list, func(n *NodeOverview) bool { return len(n.Services) == 0 })
}

func (q *OverviewQuery) expects(s *NodeService) bool {
	proxy := s.Proxy.Config()
	if q.Around == "" {
		return slices.ContainsFunc(q.Services, func(name string) bool {
			return lower(s.Service) == lower(name) || s.Kind == KindProxy && lower(proxy.DestinationServiceName) == lower(name)
		})
	}
	named := []string{lower(proxy.DestinationServiceName)}
	for _, u := range proxy.Upstreams {
		named = append(named, lower(u.DestinationName))
	}
	return s.Kind == KindIngressGateway || s.Kind == KindAPIGateway ||
		s.Kind == KindProxy && (slices.Contains(named, lower(q.Around)) || q.Transparent && proxy.Mode == "transparent")
}

// bare keeps what is needed to count things, in the order of the services.
func bare(list []*NodeOverview) []*NodeOverview {
	out := make([]*NodeOverview, len(list))
	for i, o := range list {
		out[i] = &NodeOverview{Node: &Node{}}
		slices.SortStableFunc(o.Services, func(a, b *NodeService) int {
			return strings.Compare(lower(a.Service), lower(b.Service))
		})
		slices.SortStableFunc(o.Checks, func(a, b *HealthCheck) int {
			return comparePairs([2]string{lower(a.ServiceName), lower(a.ServiceID)},
				[2]string{lower(b.ServiceName), lower(b.ServiceID)})
		})
		for _, s := range o.Services {
			out[i].Services = append(out[i].Services, &NodeService{ID: s.ID, Service: s.Service})
		}
		for _, c := range o.Checks {
			out[i].Checks = append(out[i].Checks, &HealthCheck{Name: c.Name, Status: c.Status, ServiceID: c.ServiceID})
		}
	}
	return out
}

func (o *oracle) overview(node string) []*NodeOverview {
	list := []*NodeOverview{}
	for _, k := range sortedKeys(o.nodes, strings.Compare) {
		if node != "" && k != lower(node) {
			continue
		}
		n := o.nodes[k]
		of := &NodeOverview{Node: &n, Services: []*NodeService{}, Checks: []*HealthCheck{}}
		for _, id := range sortedKeys(o.services, comparePairs) {
			if s := o.services[id]; id[0] == k {
				of.Services = append(of.Services, &s)
			}
		}
		for _, id := range sortedKeys(o.checks, comparePairs) {
			if c := o.checks[id]; id[0] == k {
				of.Checks = append(of.Checks, &c)
			}
		}
		list = append(list, of)
	}
	return list
}

func (q *UsageQuery) expected(o *oracle) any {
	u := &Usage{Kinds: map[string]uint64{}, Nodes: uint64(len(o.nodes)), Instances: uint64(len(o.services))}
	names := map[string]bool{}
	for _, s := range o.services {
		names[lower(s.Service)] = true
		if s.Connect.Native {
			u.Native++
		}
		if s.Kind != "" {
			u.Kinds[s.Kind]++
		} else if s.Service != ConsulServiceName {
			u.Billable++
		}
	}
	u.Services = uint64(len(names))
	if q.Bare {
		u = &Usage{Kinds: map[string]uint64{}}
	}
	if q.Keys {
		u.Keys = uint64(len(o.kv))
	}
	return u
}

func (q *AutopilotQuery) expected(o *oracle) any { return o.autopilot }
func (q *AuthorityQuery) expected(o *oracle) any { return o.authority }

func (q *AuthorityConfigQuery) expected(o *oracle) any {
	if o.authority == nil {
		return (*AuthorityConfig)(nil)
	}
	return o.authority.Config
}

func (q *RootsQuery) expected(o *oracle) any {
	if o.authority == nil {
		return []*Root{}
	}
	return o.authority.Roots
}

func (q *PreparedQueries) expected(o *oracle) any {
	return listWhere(o.queries, func(found *PreparedQuery) bool { return q.ID == "" || q.ID == found.ID })
}

// The ID counts first, then the name, then the longest prefix.
func (q *FindQuery) expected(o *oracle) any {
	if found, there := o.queries[lower(q.Name)]; there {
		return []*PreparedQuery{&found}
	}
	best := []*PreparedQuery{}
	for _, p := range sortedValues(o.queries) {
		switch static := p.Template.Type == ""; {
		case static && q.Name != "" && lower(p.Name) == lower(q.Name):
			return []*PreparedQuery{p}
		case static || !strings.HasPrefix(lower(q.Name), lower(p.Name)):
		case len(best) == 0 || len(best[0].Name) < len(p.Name):
			best = []*PreparedQuery{p}
		}
	}
	return best
}
