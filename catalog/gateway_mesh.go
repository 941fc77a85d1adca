package catalog

import (
	"cmp"
	"slices"

	"concord/catalog/acl"
	"concord/internal/field"
)

// meshGateways is the topic of all mesh gateways, with their checks. No service has an empty name.
var meshGateways = topicMesh("")

// MeshGatewaysQuery lists all mesh gateways with their nodes and checks: []*CheckServiceNode.
type MeshGatewaysQuery struct {
	// Whole shows operators all of them, and others nothing.
	Whole bool
	// Registers asks, in place of the list, whether the client may register a mesh gateway with this name. The result is
	// empty, or a denial.
	Registers string
}

func (q *MeshGatewaysQuery) Fields(c *field.Coder) {
	c.Rare()
	c.Bool(&q.Whole)
	c.Rare()
	c.String(&q.Registers)
}

func (*MeshGatewaysQuery) topics() []Topic { return []Topic{meshGateways} }

func (q *MeshGatewaysQuery) effort() Effort {
	if q.Registers != "" { // no topic covers the history
		return Heavy
	}
	return Kept
}

func (q *MeshGatewaysQuery) redact(s *redactor, v any) any {
	if q.Registers != "" {
		if s.demand(nil, acl.Service, acl.Write, q.Registers); s.denied == nil {
			known := ""
			for _, i := range v.([]*CheckServiceNode) {
				known = i.Service.Service
			}
			s.denied = s.needGateway(q.Registers, known)
		}
		return []*CheckServiceNode{}
	}
	if q.Whole {
		return s.demand(v, acl.Operator, acl.Read, "")
	}
	return (&HealthServiceQuery{}).redact(s, v)
}

func (q *MeshGatewaysQuery) run(r *reader) Answer {
	if q.Registers != "" { // redact needs only the known name
		known := q.Registers
		if !r.mayHaveBeenGateway(known) {
			known = r.gatewayName(known)
		}
		return r.answer(q, []*CheckServiceNode{{Node: &Node{}, Service: &NodeService{Service: known}}})
	}
	var names []string
	r.scan(key(tableServices), func(k, record []byte) bool {
		if string(r.kindOf(record)) == KindMeshGateway {
			name, _, _ := cut(string(k[1:]))
			names = append(names, name)
		}
		return true
	})
	list := []*CheckServiceNode{}
	for _, name := range slices.Compact(names) { // the scan is in the order of the names
		list = append(list, r.healthService(&HealthServiceQuery{Service: unesc(name)})...)
	}
	other := func(i *CheckServiceNode) bool { return i.Service.Kind != KindMeshGateway }
	return r.answer(q, slices.DeleteFunc(list, other))
}

// BehindMeshGateways is what another cluster sees of a service (ExportQuery) if it reaches this one through mesh
// gateways: these stand for the proxies. Each is at most as healthy as the best proxy.
func BehindMeshGateways(gateways, list []*CheckServiceNode) []*CheckServiceNode {
	var proxies, out []*CheckServiceNode
	for _, i := range list {
		if i.Service.Kind == KindProxy {
			proxies = append(proxies, i)
		} else {
			out = append(out, i)
		}
	}
	if len(gateways) == 0 || len(proxies) == 0 {
		return list
	}
	best := slices.MinFunc(proxies, func(a, b *CheckServiceNode) int { return cmp.Compare(a.severity(), b.severity()) })
	for _, g := range gateways {
		i := g.asProxyOf(best.Service.destination())
		i.Checks = append(i.Checks, best.Checks...)
		i.Checks = i.overall()
		out = append(out, i)
	}
	return out
}

// severity is that of the worst state of an instance's checks: 0 if all pass.
func (s *CheckServiceNode) severity() (worst int) {
	for _, c := range s.Checks {
		worst = max(worst, slices.Index([]string{HealthPassing, HealthWarning, HealthCritical}, c.Status))
	}
	return worst
}
