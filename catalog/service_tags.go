package catalog

import (
	"encoding/binary"
	"slices"

	"concord/catalog/acl"
	"concord/internal/field"
)

// ServicesQuery lists service names with the union of their tags: map[string][]string.
type ServicesQuery struct{ NodeMeta map[string]string }

func (q *ServicesQuery) Fields(c *field.Coder) { c.StringMap(&q.NodeMeta) }

func (q *ServicesQuery) topics() []Topic {
	if len(q.NodeMeta) > 0 {
		return []Topic{{Kind: TopicInstances}, {Kind: TopicNodes}}
	}
	// Not only when the list changes: Spring Boot Admin looks for new instances when this index grows.
	return []Topic{{Kind: TopicInstances}}
}

func (*ServicesQuery) effort() Effort { return Kept }

// redact cannot tell which nodes matched, so a client that selects by their metadata must see them all. Agents ask an
// InstancesQuery for that.
func (q *ServicesQuery) redact(s *redactor, value any) any {
	if len(q.NodeMeta) > 0 {
		s.denied = s.NeedAll(acl.Node, acl.Read)
		s.selected(q.NodeMeta, nil, "")
	}
	tags := value.(map[string][]string)
	if s.readsAll(acl.Service) {
		return tags
	}
	seen := make(map[string][]string, len(tags))
	for name, list := range tags {
		if s.read(acl.Service, name) {
			seen[name] = list
		}
	}
	return seen
}

func (q *ServicesQuery) run(r *reader) Answer { return r.answer(q, r.listServices(q)) }

// InstancesQuery lists the instances of all services, by node: []*ServiceNode.
type InstancesQuery struct {
	NodeMeta map[string]string
	// Mesh asks only which services are in the mesh, and ignores NodeMeta. The answer has one instance of each, with
	// nothing but its kind, name and destination.
	Mesh bool
	// ByNode repeats these instances for each of their nodes, so that they can be redacted. AsSeenBy sets it.
	ByNode bool
}

func (q *InstancesQuery) Fields(c *field.Coder) {
	c.StringMap(&q.NodeMeta)
	c.Rare()
	c.Bool(&q.Mesh)
	c.Rare()
	c.Bool(&q.ByNode)
}

func (q *InstancesQuery) topics() []Topic {
	if q.Mesh {
		return q.memberTopics()
	}
	return []Topic{{Kind: TopicInstances}, {Kind: TopicNodes}}
}

func (*InstancesQuery) effort() Effort { return Kept }

func (q *InstancesQuery) run(r *reader) Answer {
	if q.Mesh {
		return r.members(q)
	}
	return r.answer(q, r.allInstances(q))
}

func (q *InstancesQuery) redact(s *redactor, v any) any {
	if q.Mesh {
		return s.members(q, v.([]*ServiceNode))
	}
	s.selected(q.NodeMeta, nil, "")
	return s.instances(v.([]*ServiceNode))
}

func (r *reader) allInstances(q *InstancesQuery) []*ServiceNode {
	list := []*ServiceNode{}
	eachOnNodes(r, tableServices, q.NodeMeta, r.nodeServices, func(n *Node, s *NodeService) {
		list = append(list, newServiceNode(n, s))
	})
	return list
}

// listServices returns the names of services with their tags, sorted.
func (r *reader) listServices(q *ServicesQuery) map[string][]string {
	if len(q.NodeMeta) > 0 {
		return r.listServicesOn(q.NodeMeta)
	}
	services := make(map[string][]string)
	var part, name string // the service that the scan is at
	r.scan(key(tableTags), func(k, _ []byte) bool {
		service, rest, ok := cut(string(k[1:]))
		if !ok || rest == "" {
			r.fail(ErrCorrupt)
			return false
		}
		if service != part {
			part, name = service, unesc(service)
			services[name] = []string{}
		}
		if rest != noTag {
			services[name] = append(services[name], rest[len(someTag):])
		}
		return true
	})
	return services
}

// listServicesOn does the same for the instances on nodes with that metadata.
func (r *reader) listServicesOn(meta map[string]string) map[string][]string {
	services := make(map[string][]string)
	eachOnNodes(r, tableServices, meta, r.nodeServices, func(_ *Node, s *NodeService) {
		services[s.Service] = append(services[s.Service], s.Tags...)
	})
	for name, tags := range services {
		slices.Sort(tags)
		if tags = slices.Compact(tags); tags == nil {
			tags = []string{}
		}
		services[name] = tags
	}
	return services
}

// The rows of tableTags begin with a service. The row with noTag counts all its instances, and each other row counts
// those with one tag.
const (
	noTag   = "\x00"
	someTag = "\x01"
)

// countTags first adds an instance's new name and tags, and then removes the old ones, so that common ones do not
// vanish in between. The list of services changes when the first instance gets a tag, and when the last one loses it.
func (a *applier) countTags(in, out *NodeService) {
	for _, k := range tagKeys(in) {
		a.count(k, 1)
	}
	for _, k := range tagKeys(out) {
		a.count(k, -1)
	}
}

func tagKeys(s *NodeService) [][]byte {
	if s == nil {
		return nil
	}
	service := esc(s.Service)
	keys := [][]byte{key(tableTags, service, noTag)}
	tags := slices.Clone(s.Tags)
	slices.Sort(tags)
	for _, tag := range slices.Compact(tags) {
		keys = append(keys, key(tableTags, service, someTag, tag))
	}
	return keys
}

func (a *applier) count(k []byte, by int64) {
	old := lookup(&a.reader, k, decodeCount)
	n := uint64(int64(old) + by)
	if n == 0 {
		a.delete(k)
	} else {
		a.set(k, encodeCount(n))
	}
	if n == 0 || old == 0 {
		a.touch(Topic{Kind: TopicServices})
	}
}

func tagRow(_, value []byte) (row, error) {
	_, err := decodeCount(value)
	return row{}, err
}

func encodeCount(n uint64) []byte { return binary.AppendUvarint([]byte{codecVersion}, n) }

func decodeCount(record []byte) (uint64, error) { return entryModifyIndex(record) }
