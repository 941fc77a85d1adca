package catalog

import (
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// routingKinds are the kinds of entries that lead from a service to other instances than its own.
var routingKinds = []string{"service-router", "service-splitter", "service-resolver"}

// RoutingQuery lists the services of another cluster that have a Routing, without their instances: []*Imported.
type RoutingQuery struct {
	Peer    string
	Service string // only that one; empty: all
}

func (q *RoutingQuery) Fields(c *field.Coder) {
	c.String(&q.Peer)
	c.String(&q.Service)
}

func (q *RoutingQuery) topics() []Topic { return []Topic{topicImported(q.Peer, q.Service)} }
func (*RoutingQuery) effort() Effort    { return Kept }

// redact shows it to those who may know the peer's roots: without these, it is of no use.
func (*RoutingQuery) redact(s *redactor, v any) any {
	if s.may.AllowsAny(acl.Need{Resource: acl.Service, Access: acl.Write}) {
		return v
	}
	return s.demand(v, acl.Peering, acl.Read, "")
}

func (q *RoutingQuery) run(r *reader) Answer {
	var services []string
	if q.Service != "" {
		services = []string{q.Service}
	}
	list := slices.DeleteFunc(r.imported(q.Peer, services), func(i *Imported) bool { return i.Routing == "" })
	for _, i := range list {
		i.Instances = nil
	}
	return r.answer(q, list)
}

// callers are the peers that may use a service in a datacenter, sorted: it is exported to them, or the discovery chain
// of an exported service leads them there.
func (r *reader) callers(service, datacenter string) (peers []string) {
	exports := r.exports()
	if len(exports) == 0 {
		return nil
	}
	s := &entryState{reader: r, read: map[string]entry.Entry{}}
	users := entry.Reaching(s, service)[1:]
	for _, e := range exports {
		named := func(name string) bool { return strings.EqualFold(name, e.Name) }
		if e.Name == "*" || named(service) || slices.ContainsFunc(users, named) && leads(s, e.Name, service, datacenter) {
			peers = append(peers, e.Peers()...)
		}
	}
	slices.Sort(peers)
	return slices.Compact(peers)
}

// leads tells whether peers that call an exported service are sent to another one.
func leads(s entry.State, exported, service, datacenter string) bool {
	named := func(target string) bool { return strings.EqualFold(target, service) }
	return slices.ContainsFunc(peerTargets(s, exported, datacenter), named)
}

// peerTargets are the services that peers are sent to when they call an exported service, sorted.
func peerTargets(s entry.State, exported, datacenter string) (services []string) {
	chain, err := entry.Compile(s, exported, entry.ChainOptions{Datacenter: datacenter})
	if err == nil {
		chain, _, err = chain.ForPeers()
	}
	if err != nil {
		return nil
	}
	for _, t := range chain.Targets {
		services = append(services, t.Service)
	}
	slices.Sort(services)
	return services
}
