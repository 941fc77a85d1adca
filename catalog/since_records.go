package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// maxTouches bounds the touches that one read looks up, because its client chooses how far back it goes.
const maxTouches = 1 << 14

// changeFinder finds the changes of one list. It reads only the elements that were touched.
type changeFinder struct {
	*reader
	past    Past
	since   uint64
	touches int  // how many it has looked at
	unknown bool // the client needs the whole list
}

// changed tells whether any of some topics has.
func (f *changeFinder) changed(topics ...Topic) bool { return f.topicsIndex(topics) > f.since }

// touched returns the names of the elements that were touched under some topics.
func (f *changeFinder) touched(topics ...Topic) (names []elementName) {
	for _, t := range topics {
		touches, known := f.past(t, f.since)
		if f.touches += len(touches); f.touches > maxTouches || !known && f.changed(t) {
			f.unknown = true
			return nil
		}
		for _, touch := range touches {
			names = append(names, unpackName(touch.Name))
		}
	}
	return names
}

// place is where an instance or a check is: on a node, and there under an ID. Both are parts of keys.
type place struct{ node, id string }

func sortedPlaces(places map[place]bool) []place {
	return slices.SortedFunc(maps.Keys(places), func(a, b place) int {
		return cmp.Or(strings.Compare(a.node, b.node), strings.Compare(a.id, b.id))
	})
}

// changesOf returns the touched elements that a list has, and as removed the other names that it may have had.
func changesOf[T any](list []T, names map[Removed]bool) *Changes {
	for _, e := range list {
		delete(names, nameOf(e))
	}
	removed := slices.AppendSeq([]Removed{}, maps.Keys(names))
	slices.SortFunc(removed, func(a, b Removed) int {
		return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.ServiceID, b.ServiceID),
			strings.Compare(a.CheckID, b.CheckID), strings.Compare(a.Service, b.Service))
	})
	return &Changes{Changed: list, Removed: removed}
}

// records finds the changes of a list of nodes, instances or checks; nil for other queries.
func (f *changeFinder) records(q Query) *Changes {
	allChecks := Topic{Kind: TopicChecks}
	switch q := q.(type) {
	case *HealthServiceQuery:
		return changesOf(f.changedInstances(q, healthTopics(q.Service)...))
	case *ServiceNodesQuery:
		return f.changedServiceNodes(q)
	case *NodesQuery:
		return f.changedNodes(q)
	case *NodeChecksQuery:
		elsewhere := func(n elementName) bool { return fold(n.node) != fold(q.Node) }
		touched := slices.DeleteFunc(f.touched(allChecks), elsewhere)
		return changesOf(f.changedChecks(touched, nil, func(*HealthCheck) bool { return true }))
	case *ServiceChecksQuery:
		list, names := f.changedChecks(f.touched(topicServiceChecks(q.Service)), q.NodeMeta, func(c *HealthCheck) bool {
			return c.ServiceID != "" && fold(c.ServiceName) == fold(q.Service)
		})
		slices.SortFunc(list, func(a, b *HealthCheck) int {
			return slices.Compare(checkKey(fold(a.Node), a), checkKey(fold(b.Node), b))
		})
		return changesOf(list, names)
	case *StateChecksQuery:
		return changesOf(f.changedChecks(f.touched(allChecks), q.NodeMeta, func(c *HealthCheck) bool {
			inState := strings.EqualFold(q.State, HealthAny) || fold(q.State) == fold(c.Status)
			return inState && (!q.OfNodes || c.ServiceID == "")
		}))
	}
	return nil
}

func (f *changeFinder) changedNodes(q *NodesQuery) *Changes {
	list, places, names := []*Node{}, map[place]bool{}, map[Removed]bool{}
	for _, n := range f.touched(Topic{Kind: TopicNodes}) {
		places[place{node: fold(n.node)}], names[Removed{Node: n.node}] = true, true
	}
	for _, at := range sortedPlaces(places) {
		if n := f.node(at.node); n != nil && HasMeta(n.Meta, q.NodeMeta) {
			list = append(list, n)
		}
	}
	return changesOf(list, names)
}

// changedChecks returns the arguments of changesOf. A list that selects by metadata changes with the nodes, too.
func (f *changeFinder) changedChecks(touched []elementName, meta map[string]string,
	wanted func(*HealthCheck) bool) ([]*HealthCheck, map[Removed]bool) {
	list, places, names := []*HealthCheck{}, map[place]bool{}, map[Removed]bool{}
	add := func(name Removed) { places[place{fold(name.Node), fold(name.CheckID)}], names[name] = true, true }
	for _, n := range touched {
		add(Removed{Node: n.node, CheckID: n.checkID, Service: n.service})
	}
	if len(meta) > 0 {
		for _, n := range f.changedNodes(&NodesQuery{}).Changed.([]*Node) {
			for _, c := range visible(f.nodeChecks(fold(n.Node)), wanted) {
				add(nameOf(c))
			}
		}
	}
	for _, at := range sortedPlaces(places) {
		if c, _ := f.check(at.node, at.id); c != nil && wanted(c) {
			list = append(list, c)
		}
	}
	return f.onNodes(meta, list), names
}
