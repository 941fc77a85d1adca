package catalog

import (
	"bytes"
	"strings"

	"concord/acl"
	"concord/internal/field"
)

// NodeOverview is a node with all that is registered on it, in order of ID.
type NodeOverview struct {
	Node     *Node
	Services []*NodeService
	Checks   []*HealthCheck
}

func (o *NodeOverview) Fields(c *field.Coder) {
	field.Ref(c, &o.Node)
	field.List(c, &o.Services, field.Ref)
	field.List(c, &o.Checks, field.Ref)
}

// OverviewQuery lists all nodes, or the one with a name: []*NodeOverview.
type OverviewQuery struct {
	Node string
	// Bare asks for what is needed to count things, without names of nodes. That needs another permission.
	Bare bool
}

func (q *OverviewQuery) Fields(c *field.Coder) {
	c.String(&q.Node)
	c.Rare()
	c.Bool(&q.Bare)
}

func (q *OverviewQuery) topics() []Topic {
	if q.Node != "" {
		return []Topic{topicNode(q.Node), topicNodeChecks(q.Node)}
	}
	return []Topic{{Kind: TopicNodes}, {Kind: TopicInstances}, {Kind: TopicChecks}}
}

func (*OverviewQuery) effort() Effort { return Heavy }

func (q *OverviewQuery) redact(s *redactor, value any) any {
	if q.Bare {
		return s.demand(onlyNames(value.([]*NodeOverview)), acl.Operator, acl.Read, "")
	}
	list := visible(value.([]*NodeOverview), func(o *NodeOverview) bool { return s.read(acl.Node, o.Node.Node) })
	seen := make([]*NodeOverview, len(list))
	for i, o := range list {
		services := visible(o.Services, func(i *NodeService) bool { return s.read(acl.Service, i.Service) })
		seen[i] = &NodeOverview{o.Node, services, s.checks(o.Checks)}
	}
	return seen
}

func onlyNames(list []*NodeOverview) []*NodeOverview {
	out := make([]*NodeOverview, len(list))
	for i, o := range list {
		out[i] = &NodeOverview{Node: &Node{}}
		for _, s := range o.Services {
			out[i].Services = append(out[i].Services, &NodeService{ID: s.ID, Service: s.Service})
		}
		for _, c := range o.Checks {
			out[i].Checks = append(out[i].Checks, &HealthCheck{Name: c.Name, Status: c.Status, ServiceID: c.ServiceID})
		}
	}
	return out
}

func (q *OverviewQuery) run(r *reader) Answer {
	list := []*NodeOverview{}
	prefix := key(tableNodes)
	if q.Node != "" {
		prefix = key(tableNodes, fold(q.Node))
	}
	eachRecord(r, prefix, func(n *Node) {
		list = append(list, &NodeOverview{Node: n, Services: []*NodeService{}, Checks: []*HealthCheck{}})
	})
	if q.Node == "" {
		r.fillAll(list)
		return r.answer(q, list)
	}
	for _, o := range list {
		part := fold(o.Node.Node)
		for _, primary := range r.values(key(tableNodeServices, part)) {
			if s := find[NodeService](r, primary); s != nil {
				o.Services = append(o.Services, s)
			}
		}
		o.Checks = r.checksBy(key(tableNodeChecks, part))
	}
	return r.answer(q, list)
}

// fillAll adds what is registered to all nodes, which are in the order of their names.
func (r *reader) fillAll(list []*NodeOverview) {
	nodeOf := inOrder(list, tableNodeServices)
	byIndex(r, tableNodeServices, tableServices, func(entry []byte, s *NodeService) {
		if o := nodeOf(entry); o != nil {
			o.Services = append(o.Services, s)
		}
	})
	nodeOf = inOrder(list, tableNodeChecks)
	byIndex(r, tableNodeChecks, tableChecks, func(entry []byte, c *HealthCheck) {
		if o := nodeOf(entry); o != nil {
			o.Checks = append(o.Checks, c)
		}
	})
}

// inOrder returns a function that finds the node of an entry in an index by node. The entries have to come in order.
func inOrder(list []*NodeOverview, index byte) func(entry []byte) *NodeOverview {
	var prefix []byte // of the entries of the first node in the list
	return func(entry []byte) *NodeOverview {
		for ; len(list) > 0; list, prefix = list[1:], nil {
			if prefix == nil {
				prefix = key(index, fold(list[0].Node.Node))
			}
			if bytes.HasPrefix(entry, prefix) {
				return list[0]
			}
			if bytes.Compare(entry, prefix) < 0 {
				return nil
			}
		}
		return nil
	}
}

// Usage counts what a datacenter has.
type Usage struct {
	Nodes, Services, Instances uint64
	// Billable are the instances of the users' own services: neither proxies nor gateways, nor the servers themselves.
	Billable uint64
	// Native are the instances that serve the mesh without a proxy. Kinds are the proxies and gateways by their kind.
	Native uint64
	Kinds  map[string]uint64
	// Keys are those of the KV store; 0 unless the query asks for them.
	Keys uint64
}

func (u *Usage) Fields(c *field.Coder) {
	c.Uint64(&u.Nodes)
	c.Uint64(&u.Services)
	c.Uint64(&u.Instances)
	c.Uint64(&u.Billable)
	c.Uint64(&u.Native)
	field.Map(c, &u.Kinds, (*field.Coder).Uint64)
	c.Uint64(&u.Keys)
}

// UsageQuery counts: *Usage. Keys are many, so they are only counted on request, and then nobody can wait for a change.
type UsageQuery struct {
	Keys bool
	// Bare counts no nodes and services. The answer's index tells whether they have changed.
	Bare bool
}

func (q *UsageQuery) Fields(c *field.Coder) {
	c.Bool(&q.Keys)
	c.Rare()
	c.Bool(&q.Bare)
}

// usageTopics cover all counts but that of keys.
var usageTopics = []Topic{{Kind: TopicNodes}, {Kind: TopicInstances}}

func (q *UsageQuery) topics() []Topic {
	if q.Keys {
		return nil
	}
	return usageTopics
}

func (q *UsageQuery) effort() Effort {
	if q.Keys {
		return Light
	}
	return Kept
}

func (*UsageQuery) redact(s *redactor, v any) any { return s.demand(v, acl.Operator, acl.Read, "") }

func (q *UsageQuery) run(r *reader) Answer {
	u := &Usage{Kinds: map[string]uint64{}}
	count := func(table byte, n *uint64) {
		r.eachKey(key(table), func([]byte) bool { *n++; return true })
	}
	if q.Keys {
		count(tableKV, &u.Keys)
	}
	answer := Answer{Value: u, Index: r.topicsIndex(usageTopics)}
	if q.Bare {
		return answer
	}
	count(tableNodes, &u.Nodes)
	last := ""
	r.scan(key(tableServices), func(_, record []byte) bool {
		s := read[NodeService](r, record)
		if s == nil {
			return false
		}
		u.Instances++
		if name := strings.ToLower(s.Service); u.Instances == 1 || name != last {
			u.Services, last = u.Services+1, name
		}
		if s.Connect.Native {
			u.Native++
		}
		switch {
		case s.Kind != "":
			u.Kinds[s.Kind]++
		case s.Service != ConsulServiceName:
			u.Billable++
		}
		return true
	})
	return answer
}
