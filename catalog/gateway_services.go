package catalog

import (
	"cmp"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/internal/field"
	"concord/internal/text/spelling"
)

// GatewayService is a service that a gateway leads to (/v1/catalog/gateway-services).
type GatewayService struct {
	Gateway     ServiceName
	Service     ServiceName
	GatewayKind string

	// Ingress gateways have these.
	Port     int      `json:",omitempty"`
	Protocol string   `json:",omitempty"`
	Hosts    []string `json:",omitempty"`

	// Terminating gateways have these.
	CAFile          string `json:",omitempty"`
	CertFile        string `json:",omitempty"`
	KeyFile         string `json:",omitempty"`
	SNI             string `json:",omitempty"`
	AutoHostRewrite bool   `json:",omitempty"`

	// FromWildcard tells that the gateway leads to all services that it can serve.
	FromWildcard bool `json:",omitempty"`
	// ServiceKind is "service" or "destination". Empty: the service is not there yet.
	ServiceKind string `json:",omitempty"`
	RaftIndex          // of the gateway's entry
}

// ServiceName names a service as Consul does, which has namespaces beside the name.
type ServiceName struct{ Name string }

func (g *GatewayService) Fields(c *field.Coder) {
	for _, s := range []*string{&g.Gateway.Name, &g.Service.Name, &g.GatewayKind, &g.Protocol, &g.CAFile, &g.CertFile,
		&g.KeyFile, &g.SNI, &g.ServiceKind} {
		c.String(s)
	}
	c.Int(&g.Port)
	c.Strings(&g.Hosts)
	c.Bool(&g.AutoHostRewrite)
	c.Bool(&g.FromWildcard)
	g.indexes(c)
}

// GatewayServicesQuery lists the services that a gateway leads to: []*GatewayService.
type GatewayServicesQuery struct{ Gateway string }

func (q *GatewayServicesQuery) Fields(c *field.Coder) { c.String(&q.Gateway) }

func (q *GatewayServicesQuery) topics() []Topic {
	// A wildcard stands for the services in the catalog, and the releases of the nodes decide how it spells them.
	return append(gatewayTopics(), Topic{Kind: TopicInstances}, Topic{Kind: TopicNodes})
}

// gatewayTopics are those of the entries that say which gateways lead to a service.
func gatewayTopics() (list []Topic) {
	for _, kind := range []string{KindIngressGateway, KindTerminatingGateway, "proxy-defaults", "service-defaults"} {
		list = append(list, Topic{Kind: TopicConfigEntries, Name: kind})
	}
	return list
}

func (*GatewayServicesQuery) effort() Effort { return Kept }

func (q *GatewayServicesQuery) redact(s *redactor, v any) any {
	s.demand(v, acl.Service, acl.Read, q.Gateway)
	return visible(v.([]*GatewayService), func(g *GatewayService) bool { return s.read(acl.Service, g.Service.Name) })
}

func (q *GatewayServicesQuery) run(r *reader) Answer {
	list := []*GatewayService{}
	for _, kind := range []string{KindIngressGateway, KindTerminatingGateway} {
		if e := r.configEntry(kind, q.Gateway); e != nil {
			list = append(list, r.servicesOfGateway(e, "")...)
		}
	}
	slices.SortFunc(list, func(a, b *GatewayService) int {
		return cmp.Or(strings.Compare(a.Service.Name, b.Service.Name), a.Port-b.Port)
	})
	return r.answer(q, list)
}

// servicesOfGateway are the services that a gateway leads to, or only the one of that name.
func (r *reader) servicesOfGateway(e *ConfigEntry, only string) (list []*GatewayService) {
	add := func(name string, candidates func() []string, fits func(string) bool, g GatewayService) {
		g.Gateway.Name, g.GatewayKind, g.RaftIndex = e.Name, e.Kind, e.RaftIndex
		names := []string{name}
		if g.FromWildcard = name == anyService; g.FromWildcard {
			if names = []string{only}; only == "" {
				names = candidates()
			}
			named := map[string]bool{}
			for _, g := range list {
				named[spelling.Fold(g.Service.Name)] = true
			}
			names = slices.DeleteFunc(names, func(name string) bool { return named[spelling.Fold(name)] || !fits(name) })
		}
		for _, name := range names {
			if only == "" || strings.EqualFold(name, only) {
				one := g
				one.Service.Name, one.ServiceKind = name, r.serviceKind(name)
				list = append(list, &one)
			}
		}
	}
	switch fields := e.Entry().(type) {
	case *entry.IngressGateway:
		state := &entryState{reader: r, read: map[string]entry.Entry{}}
		for _, l := range fields.Listeners {
			fits := func(name string) bool { return r.mayBeOffered(name) && entry.Protocol(state, name) == l.Protocol }
			for _, s := range l.Services {
				add(s.Name, r.meshServices, fits,
					GatewayService{Port: l.Port, Protocol: l.Protocol, Hosts: s.Hosts})
			}
		}
	case *entry.TerminatingGateway:
		services := slices.Clone(fields.Services)
		slices.SortStableFunc(services, func(a, b entry.LinkedService) int { // the wildcard is for the rest
			return strings.Compare(b.Name, a.Name)
		})
		for _, s := range services {
			add(s.Name, r.outsideServices, func(name string) bool { return r.serviceKind(name) != "" }, GatewayService{CAFile: s.CAFile,
				CertFile: s.CertFile, KeyFile: s.KeyFile, SNI: s.SNI, AutoHostRewrite: !s.DisableAutoHostRewrite})
		}
	}
	return list
}

// mayBeOffered tells whether all ingress gateways may offer a service: it is in the mesh.
func (r *reader) mayBeOffered(service string) bool {
	return r.exists(key(tableMesh, fold(service))) && r.exists(key(tableServices, fold(service)))
}

// meshServices are the services in the mesh, spelled as in the certificate of their first instance. Envoy compares
// that name exactly.
func (r *reader) meshServices() (names []string) {
	for _, name := range r.servicesIn(tableMesh) {
		var primary []byte
		r.scan(key(tableMesh, fold(name)), func(_, value []byte) bool {
			primary = slices.Clone(value)
			return false
		})
		if s := find[NodeService](r, primary); s != nil {
			names = append(names, s.destination())
		}
	}
	return names
}

// outsideServices are the services that terminating gateways can lead to, spelled as they are registered.
func (r *reader) outsideServices() (names []string) {
	registered := map[string]bool{}
	for _, folded := range r.servicesIn(tableServices) {
		if name := r.outsideName(folded); name != "" {
			names, registered[folded] = append(names, name), true
		}
	}
	for _, e := range r.configEntries("service-defaults") {
		if !registered[strings.ToLower(e.Name)] {
			names = append(names, e.Name)
		}
	}
	return names
}

// outsideName is the name of a service as its first instance outside the mesh has it. Empty: there is no such instance.
func (r *reader) outsideName(service string) (name string) {
	r.scan(key(tableServices, fold(service)), func(_, record []byte) bool {
		if s := read[NodeService](r, record); s != nil && s.Kind == "" && !s.Connect.Native {
			name = s.Service
		}
		return name == ""
	})
	return name
}

// serviceKind tells how a service can be reached without the mesh: it has an instance of its own ("service"), or an
// address in its entry ("destination"). Empty: it cannot.
func (r *reader) serviceKind(service string) string {
	if strings.EqualFold(service, ConsulServiceName) {
		return ""
	}
	if r.outsideName(service) != "" {
		return "service"
	}
	if e := r.configEntry("service-defaults", service); e != nil {
		if d, ok := e.Entry().(*entry.ServiceDefaults); ok && d.Destination != nil {
			return "destination"
		}
	}
	return ""
}

// servicesIn are the names that a table begins with, in lower case. It looks at one row of each.
func (r *reader) servicesIn(table byte) (names []string) {
	for lo, hi := []byte{table}, []byte{table + 1}; ; {
		part := ""
		r.scanRange(lo, hi, func(k, _ []byte) bool {
			part, _, _ = cut(string(k[1:]))
			return false
		})
		if part == "" {
			return names
		}
		names = append(names, unesc(part))
		lo = prefixEnd(key(table, part))
	}
}

// anyGateway is the topic of all instances of gateways that lead into the mesh or out of it, with their checks.
var anyGateway = topicMesh(anyService)

// gatewayInstances are those of the gateways of a kind that lead to a service.
func (r *reader) gatewayInstances(kind, service string, tags []string, meta map[string]string) (list []instance) {
	if service == "" { // servicesOfGateway would take it for all services
		return nil
	}
	for _, e := range r.configEntries(kind) {
		if len(r.servicesOfGateway(e, service)) == 0 {
			continue
		}
		for _, i := range r.instances(e.Name, tags, meta) {
			if i.service.Kind == kind {
				list = append(list, i)
			}
		}
	}
	return list
}
