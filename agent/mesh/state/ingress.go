package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// Site is a service behind a listener of an ingress gateway.
type Site struct {
	Name     string
	Upstream *Upstream
	Settings *entry.IngressService // what the listener says about it
	Hosts    []string              // as the entry has them
	Domains  []string              // the hosts that its requests may have
}

// Sites are the services behind a listener, as far as the gateway knows the way there.
func (p *Proxy) Sites(at *entry.IngressListener) (all []Site) {
	settings := map[string]*entry.IngressService{} // "*" stands for the services that the listener does not name
	for i := range slices.Backward(at.Services) {
		settings[spelling.Fold(at.Services[i].Name)] = &at.Services[i]
	}
	for _, s := range p.Ingress.Services {
		if s.Port != at.Port {
			continue
		}
		name, domains := s.Service.Name, s.Hosts
		if len(domains) == 0 {
			domains = []string{name + ".ingress.*"}
		}
		if u := p.UpstreamOf(name); u != nil {
			own := cmp.Or(settings[spelling.Fold(name)], settings["*"], &entry.IngressService{})
			all = append(all, Site{name, u, own, s.Hosts, WithPort(domains, at.Port)})
		}
	}
	return all
}

// UpstreamOf finds the way to a service; nil: it is not known.
func (p *Proxy) UpstreamOf(service string) *Upstream {
	i := slices.IndexFunc(p.Upstreams, func(u *Upstream) bool {
		return strings.EqualFold(u.DestinationName, service) && u.Chain != nil
	})
	if i < 0 {
		return nil
	}
	return p.Upstreams[i]
}

// WithPort adds domains with the port, which some clients write into the header. Those that users wrote with a port
// stay as they are.
func WithPort(domains []string, port int) []string {
	var all []string
	add := func(domain string) {
		if !slices.ContainsFunc(all, func(d string) bool { return strings.EqualFold(d, domain) }) {
			all = append(all, domain)
		}
	}
	for _, d := range domains {
		add(d)
	}
	for _, d := range domains {
		if strings.LastIndex(d, ":") <= strings.LastIndex(d, "]") { // "]" ends an IPv6 address
			add(d + ":" + strconv.Itoa(port))
		}
	}
	return all
}

// Limits returns a function that finds the limits for a service: its own, or those for all services of the gateway.
// Either may be nil.
func (g *Ingress) Limits() func(service string) (*entry.UpstreamLimits, *entry.PassiveHealthCheck) {
	e := cmp.Or(g.Entry, &entry.IngressGateway{}) // a gateway may run without one
	d, own := cmp.Or(e.Defaults, &entry.IngressLimits{}), map[string]*entry.IngressLimits{}
	for _, at := range e.Listeners {
		for _, o := range at.Services {
			own[spelling.Fold(o.Name)] = &entry.IngressLimits{MaxConnections: cmp.Or(o.MaxConnections, d.MaxConnections),
				MaxPendingRequests:    cmp.Or(o.MaxPendingRequests, d.MaxPendingRequests),
				MaxConcurrentRequests: cmp.Or(o.MaxConcurrentRequests, d.MaxConcurrentRequests),
				PassiveHealthCheck:    cmp.Or(o.PassiveHealthCheck, d.PassiveHealthCheck)}
		}
	}
	return func(service string) (*entry.UpstreamLimits, *entry.PassiveHealthCheck) {
		return ofUpstream(cmp.Or(own[spelling.Fold(service)], d))
	}
}

func ofUpstream(l *entry.IngressLimits) (*entry.UpstreamLimits, *entry.PassiveHealthCheck) {
	if l.MaxConnections|l.MaxPendingRequests|l.MaxConcurrentRequests == 0 {
		return nil, l.PassiveHealthCheck
	}
	number := func(n uint32) *int {
		if n == 0 {
			return nil
		}
		return new(int(n))
	}
	return &entry.UpstreamLimits{MaxConnections: number(l.MaxConnections),
		MaxPendingRequests:    number(l.MaxPendingRequests),
		MaxConcurrentRequests: number(l.MaxConcurrentRequests)}, l.PassiveHealthCheck
}

// SDS is the certificate that the service has for itself; nil: it has that of the listener.
func (s *Site) SDS() *entry.SDS { return cmp.Or(s.Settings.TLS, &entry.IngressServiceTLS{}).SDS }

// TLS says how a listener encrypts. sds is the certificate of a site; nil: that of the listener. Without any from an
// SDS server, the gateway shows its own.
func (g *Ingress) TLS(at *entry.IngressListener, sds *entry.SDS) entry.GatewayTLS {
	own := &g.Entry.TLS
	t := *cmp.Or(at.TLS, own)
	t.SDS = sds.Within(t.SDS.Within(own.SDS))
	t.Enabled = t.Enabled || own.Enabled || t.SDS != nil
	t.TLSMinVersion = cmp.Or(t.TLSMinVersion, own.TLSMinVersion)
	t.TLSMaxVersion = cmp.Or(t.TLSMaxVersion, own.TLSMaxVersion)
	if len(t.CipherSuites) == 0 {
		t.CipherSuites = own.CipherSuites
	}
	return t
}
