package catalog

import (
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
)

// CheckServiceNode is an instance with its node and all checks that concern it (/v1/health/service).
type CheckServiceNode struct {
	Node    *Node
	Service *NodeService
	Checks  []*HealthCheck
}

func (s *CheckServiceNode) Fields(c *field.Coder) {
	field.Ref(c, &s.Node)
	field.Ref(c, &s.Service)
	field.List(c, &s.Checks, field.Ref)
}

// HealthServiceQuery lists instances with their node and checks: []*CheckServiceNode. PassingOnly leaves out instances
// with a check worse than passing.
type HealthServiceQuery struct {
	Service     string
	Tags        []string
	NodeMeta    map[string]string
	PassingOnly bool
	Mesh        bool // as in a ServiceNodesQuery
	Merged      bool // proxies and gateways have the settings of the configuration entries, too
	Ingress     bool // those of the gateways that let connections to the service in from outside
	// Strict refuses a client that may not read the service. Otherwise it gets an empty list.
	Strict bool
}

func (q *HealthServiceQuery) Fields(c *field.Coder) {
	c.String(&q.Service)
	c.Strings(&q.Tags)
	c.StringMap(&q.NodeMeta)
	c.Bool(&q.PassingOnly)
	c.Rare()
	c.Bool(&q.Mesh)
	c.Rare()
	c.Bool(&q.Ingress)
	c.Rare()
	c.Bool(&q.Merged)
	c.Rare()
	c.Bool(&q.Strict)
}

func (q *HealthServiceQuery) topics() []Topic {
	if q.Mesh || q.Ingress {
		return meshTopics(q.Service)
	}
	list := healthTopics(q.Service)
	if q.Merged {
		list = append(list, gatewayTopics()...) // those of the entries with defaults are among them
	}
	return list
}

// healthTopics are those of a service's own instances, with their nodes and checks.
func healthTopics(service string) []Topic {
	return []Topic{topicService(service), topicServiceChecks(service), topicServiceHealth(service)}
}

func (*HealthServiceQuery) effort() Effort { return Kept }

func (q *HealthServiceQuery) redact(s *redactor, value any) any {
	list := value.([]*CheckServiceNode)
	if (q.Ingress || q.Strict) && !s.Allows(acl.Service, acl.Read, q.Service) {
		s.denied = errDenied
	}
	if s.readsAll(acl.Node, acl.Service) {
		return list
	}
	s.selected(q.NodeMeta, q.Tags, ownInstances(q.Service, q.Mesh || q.Ingress))
	return visible(list, func(i *CheckServiceNode) bool { return s.readInstance(i.Node.Node, i.Service.Service) })
}

func (q *HealthServiceQuery) run(r *reader) Answer {
	return r.answer(q, q.merge(r, r.healthService(q)))
}

// merge gives instances the settings of the configuration entries, if the query asks for that.
func (q *HealthServiceQuery) merge(r *reader, list []*CheckServiceNode) []*CheckServiceNode {
	if q.Merged {
		state := &entryState{reader: r, read: map[string]entry.Entry{}}
		for _, i := range list {
			i.Service = MergeCentralConfig(state, i.Service)
		}
	}
	return list
}

// keyedCheck is a check with the part of its key behind the service.
type keyedCheck struct {
	suffix string
	check  *HealthCheck
}

// healthService joins instances with their nodes and with the checks of both. The checks of a service are in the order
// of its instances, so one pass over each is enough.
func (r *reader) healthService(q *HealthServiceQuery) []*CheckServiceNode {
	if q.Mesh || q.Ingress {
		return r.healthMesh(q)
	}
	list := []*CheckServiceNode{}
	instances := r.instances(q.Service, q.Tags, q.NodeMeta)
	if len(instances) == 0 {
		return list
	}
	var checks []keyedCheck
	prefix := key(tableChecks, fold(q.Service))
	r.scan(prefix, func(k, record []byte) bool {
		checks = append(checks, keyedCheck{string(k[len(prefix):]), read[HealthCheck](r, record)})
		return true
	})
	if r.err != nil {
		return list
	}
	var node []*HealthCheck // the checks of the node at
	var at string
	for _, i := range instances {
		if i.part != at {
			node, at = r.checks(key(tableChecks, noService, i.part)), i.part
		}
		all := slices.Clone(node)
		for len(checks) > 0 && checks[0].suffix < i.suffix {
			checks = checks[1:]
		}
		for len(checks) > 0 && strings.HasPrefix(checks[0].suffix, i.suffix) {
			all = append(all, checks[0].check)
			checks = checks[1:]
		}
		if !q.PassingOnly || allPassing(all) {
			list = append(list, &CheckServiceNode{Node: i.node, Service: i.service, Checks: all})
		}
	}
	return list
}

// healthMesh does the same in the mesh, where the instances of a service may have any name.
func (r *reader) healthMesh(q *HealthServiceQuery) []*CheckServiceNode {
	list := []*CheckServiceNode{}
	var all []instance
	if q.Ingress {
		all = r.gatewayInstances(KindIngressGateway, q.Service, q.Tags, q.NodeMeta)
	} else {
		all = r.meshInstances(q.Service, q.Tags, q.NodeMeta)
	}
	for _, i := range all {
		all := r.checks(key(tableChecks, noService, i.part))
		all = append(all, r.checks(key(tableChecks, fold(i.service.Service), i.part, fold(i.service.ID)))...)
		if !q.PassingOnly || allPassing(all) {
			list = append(list, &CheckServiceNode{Node: i.node, Service: i.service, Checks: all})
		}
	}
	return list
}

func allPassing(checks []*HealthCheck) bool {
	return !slices.ContainsFunc(checks, func(c *HealthCheck) bool { return c.Status != HealthPassing })
}
