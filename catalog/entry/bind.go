package entry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// Bind works out which routes and certificates belong to which listeners of API gateways. It returns the gateways and
// routes with their new status, and a bound-api-gateway for each gateway. Conditions that have changed get the time.
func Bind(s State, now time.Time) []Entry {
	b := &binder{State: s, now: now, gateways: map[string]*APIGateway{}, wanted: map[string][]*binding{}}
	var gateways, routes, bound []Entry
	var bindings []*binding
	for _, e := range s.All(kindHTTPRoute) {
		r := *e.(*HTTPRoute)
		one := &binding{Head: &r.Head, parents: r.Parents, status: &r.Status, http: &r, protocol: "http", sds: r.SDS(),
			guards: guardsOf(r)}
		for _, rule := range r.Rules {
			for _, service := range rule.Services {
				one.services = append(one.services, service.Name)
			}
		}
		routes, bindings = append(routes, &r), append(bindings, one)
	}
	for _, e := range s.All(kindTCPRoute) {
		r := *e.(*TCPRoute)
		one := &binding{Head: &r.Head, parents: r.Parents, status: &r.Status, protocol: "tcp", sds: r.SDS(),
			guards: guardsOf(r)}
		for _, service := range r.Services {
			one.services = append(one.services, service.Name)
		}
		routes, bindings = append(routes, &r), append(bindings, one)
	}
	for _, r := range bindings {
		b.accept(r)
	}
	for _, e := range s.All(kindAPIGateway) {
		g := *e.(*APIGateway)
		b.gateways[g.Name] = &g
		gateways, bound = append(gateways, &g), append(bound, b.gateway(&g))
	}
	for _, r := range bindings {
		b.report(r)
	}
	return slices.Concat(gateways, routes, bound)
}

// Bound is the kind of entries that only Bind makes.
const Bound = kindBound

// BoundBy are the kinds of entries that its outcome depends on.
var BoundBy = []string{kindAPIGateway, kindHTTPRoute, kindTCPRoute, kindInline, kindFile, kindBound, "service-defaults",
	"proxy-defaults"}

// Gateways are the API gateways that a route is for.
func Gateways(e Entry) (names []string) {
	var parents []Reference
	switch e := e.(type) {
	case *HTTPRoute:
		parents = e.Parents
	case *TCPRoute:
		parents = e.Parents
	}
	for _, p := range parents {
		names = append(names, p.Name)
	}
	return names
}

// StatusOf is the status of an entry as JSON; "": its kind has none.
func StatusOf(e Entry) (string, error) {
	var status *Status
	switch e := e.(type) {
	case *APIGateway:
		status = &e.Status
	case *HTTPRoute:
		status = &e.Status
	case *TCPRoute:
		status = &e.Status
	default:
		return "", nil
	}
	text, err := json.Marshal(status)
	return string(text), err
}

type binder struct {
	State
	now      time.Time
	gateways map[string]*APIGateway
	wanted   map[string][]*binding // the valid routes, by the gateways that they name
}

// binding is what a route asks of listeners, and what it gets.
type binding struct {
	*Head
	parents  []Reference
	status   *Status    // the earlier one, until report replaces it
	http     *HTTPRoute // nil: it is a tcp-route
	services []string
	protocol string
	sds      *SDS
	guards   guards

	valid     Condition
	claims    map[Reference]*claim // by listener
	conflicts []Condition
}

func (r *binding) reference() Reference { return Reference{Kind: r.Kind, Name: r.Name} }

func (g *APIGateway) reference(l *APIListener) Reference {
	return Reference{Kind: kindAPIGateway, Name: g.Name, SectionName: l.Name}
}

// covers tells whether the parent of a route is a listener, or its whole gateway.
func (p Reference) covers(listener Reference) bool {
	return p.Name == listener.Name && (p.SectionName == "" || p.SectionName == listener.SectionName)
}

// accept decides whether a route is valid. Only then do its gateways consider it.
func (b *binder) accept(r *binding) {
	r.valid = Condition{Type: "Accepted", Status: "True", Reason: "Accepted", Message: "route is valid"}
	if len(r.services) == 0 {
		r.valid.Status, r.valid.Reason = "False", "NoUpstreamServicesTargeted"
		r.valid.Message = "route must target at least one upstream service"
	}
	for _, service := range r.services {
		if speaks := Protocol(b, service); SpeaksHTTP(speaks) != (r.protocol == "http") {
			r.valid.Status, r.valid.Reason = "False", "InvalidDiscoveryChain"
			r.valid.Message = "route protocol does not match targeted service protocol"
		}
	}
	if r.valid.Status == "False" {
		r.parents = nil
	}
	r.claims = map[Reference]*claim{}
	for _, p := range r.parents {
		if !slices.Contains(b.wanted[p.Name], r) {
			b.wanted[p.Name] = append(b.wanted[p.Name], r)
		}
	}
}

// gateway gives a gateway its new status, and returns what belongs to its listeners.
func (b *binder) gateway(g *APIGateway) *BoundAPIGateway {
	bound := &BoundAPIGateway{Head: Head{Kind: kindBound, Name: g.Name}, Services: map[string][]Reference{}}
	valid := Condition{Type: "Accepted", Status: "True", Reason: "Accepted", Message: "gateway is valid"}
	var conditions []Condition
	ports := b.ports(g)
	bound.Served = served(ports)
	for i := range g.Listeners {
		l := &g.Listeners[i]
		at, p := g.reference(l), ports[l.Port]
		found := Condition{Type: "ResolvedRefs", Status: "True", Reason: "ResolvedRefs", Message: "resolved refs",
			Resource: at}
		listener := BoundListener{Name: l.Name, Routes: p.routes(l)}
		for _, c := range l.TLS.Certificates {
			if b.Entry(c.Kind, c.Name) != nil {
				listener.Certificates = append(listener.Certificates, Reference{Kind: c.Kind, Name: c.Name})
				continue
			}
			found.Status, found.Reason = "False", "InvalidCertificateRef"
			found.Message = fmt.Sprintf("certificate %q not found", c.Name)
			valid = Condition{Type: "Accepted", Status: "False", Reason: "InvalidCertificates",
				Message: "gateway references invalid certificates"}
		}
		if len(p.guards) > 0 {
			listener.KnownSince = p.guards.knownSince()
			bound.Guarded = append(bound.Guarded, listener)
		} else {
			bound.Listeners = append(bound.Listeners, listener)
		}
		conflict := Condition{Type: "Conflicted", Status: "False", Reason: "NoConflict",
			Message: "listener has no route conflicts", Resource: at}
		if p.contested {
			conflict = routeConflict(at, "TCP-based listeners currently only support binding a single route")
		}
		conditions = append(conditions, found, conflict)
	}
	for _, r := range b.wanted[g.Name] {
		used := r.unserved(g, Reference{Name: g.Name}) == ""
		for _, service := range r.services {
			if used && !slices.Contains(bound.Services[service], r.reference()) {
				bound.Services[service] = append(bound.Services[service], r.reference())
			}
		}
	}
	g.Status = b.status(g.Status, append([]Condition{valid}, conditions...))
	return bound
}

func routeConflict(listener Reference, message string) Condition {
	return Condition{Type: "Conflicted", Status: "True", Reason: "RouteConflict", Message: message, Resource: listener}
}

// status keeps the times of conditions that have not changed.
func (b *binder) status(old Status, now []Condition) Status {
	for i := range now {
		now[i].LastTransitionTime = &b.now
		for _, was := range old.Conditions {
			at := was.LastTransitionTime
			if was.LastTransitionTime = now[i].LastTransitionTime; was == now[i] {
				now[i].LastTransitionTime = at
			}
		}
	}
	return Status{now}
}

// report gives a route its new status.
func (b *binder) report(r *binding) {
	conditions := []Condition{r.valid}
	for _, p := range r.parents {
		c := Condition{Type: "Bound", Status: "False", Reason: "GatewayNotFound",
			Message: "gateway was not found", Resource: p}
		if g := b.gateways[p.Name]; g != nil {
			if why := r.unserved(g, p); why != "" {
				c.Reason, c.Message = "FailedToBind", why
			} else {
				c.Status, c.Reason, c.Message = "True", "Bound", "successfully bound route"
			}
		}
		conditions = append(conditions, c)
	}
	*r.status = b.status(*r.status, append(conditions, r.conflicts...))
}

// unserved tells why none of the listeners of a parent serves a route; "": one does.
func (r *binding) unserved(g *APIGateway, parent Reference) string {
	var why, otherProtocol string
	for i := range g.Listeners {
		l := &g.Listeners[i]
		switch c := r.claims[g.reference(l)]; {
		case !parent.covers(g.reference(l)):
		case c == nil:
			otherProtocol = fmt.Sprintf("listener %s is not a %s listener", l.Name, r.protocol)
		case c.unserved == "":
			return ""
		default:
			why = c.unserved
		}
	}
	if why = cmp.Or(why, otherProtocol); why == "" {
		return fmt.Sprintf("failed to bind route %s to gateway %s with listener '%s'", r.Name, g.Name, parent.SectionName)
	}
	return fmt.Sprintf("failed to bind route %s to gateway %s: %s", r.Name, g.Name, why)
}
