package survey

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"concord/agent/mesh/envoy"
	"concord/agent/mesh/follow"
	"concord/catalog"
	"concord/catalog/entry"
)

// ofEntry returns the reasons why calls may stop with a config entry.
func (t *traffic) ofEntry(e entry.Entry) []string {
	switch e := e.(type) {
	case *entry.JWTProvider:
		return ofProvider(e)
	case *entry.ServiceIntentions:
		return slices.Concat(t.precedence(e), t.tokens(e), t.spellings(e))
	case *entry.ProxyDefaults:
		return ofVersions(e.EnvoyExtensions)
	case *entry.ServiceDefaults:
		return ofVersions(e.EnvoyExtensions)
	case *entry.HTTPRoute:
		return ofRoute(e)
	case *entry.APIGateway:
		if plain := e.PlainInConsul(); len(plain) > 0 {
			return []string{"Consul ignores its TLS.Enabled, but here these listeners encrypt: " + strings.Join(plain, ", ") +
				": move their clients to TLS, or remove Enabled"}
		}
	case *entry.TerminatingGateway:
		return t.terminating(e)
	case *entry.ServiceResolver:
		if r := e.Redirect; r != nil && r.Peer != "" && len(t.health(cmp.Or(r.Service, e.Name))) > 0 {
			return []string{"its Redirect goes to the peer, although a local service has that name: " +
				"to keep the local service, remove Peer"}
		}
	}
	return nil
}

func (t *traffic) health(service string) []*catalog.CheckServiceNode {
	return ask[[]*catalog.CheckServiceNode](t, &catalog.HealthServiceQuery{Service: service})
}

func ofProvider(p *entry.JWTProvider) (all []string) {
	if p.JSONWebKeySet == nil || p.JSONWebKeySet.Remote == nil {
		return nil
	}
	r := p.JSONWebKeySet.Remote
	trust := cmp.Or(cmp.Or(r.JWKSCluster, &entry.JWKSCluster{}).TLSCertificates, &entry.JWKSTLSCertificates{})
	switch {
	case !strings.HasPrefix(strings.ToLower(r.URI), "https:") || trust.TrustedCA != nil:
	case trust.CaCertificateProviderInstance != nil:
		all = append(all, "CaCertificateProviderInstance is not supported, so its tokens are refused: use TrustedCA instead")
	default:
		all = append(all, "proxies verify its server with the system's CAs, and refuse its tokens if that fails: "+
			"for a private CA, set JWKSCluster.TLSCertificates.TrustedCA")
	}
	if r.RequestTimeoutMs > 0 && r.RequestTimeoutMs < 1000 {
		all = append(all, "Consul takes a RequestTimeoutMs below 1000 for no timeout, but here it applies: "+
			"if its server needs longer, raise it")
	}
	return all
}

// precedence finds callers whom Consul admits by an intention for all destinations, although this one denies "*".
func (t *traffic) precedence(e *entry.ServiceIntentions) (all []string) {
	anywhere, _ := t.entries.Entry("service-intentions", "*").(*entry.ServiceIntentions)
	if anywhere == nil || e == anywhere {
		return nil
	}
	source := func(name, peer string) *entry.Source {
		if i := slices.IndexFunc(e.Sources, func(s *entry.Source) bool { return s.Name == name && s.Peer == peer }); i >= 0 {
			return e.Sources[i]
		}
		return nil
	}
	for _, s := range anywhere.Sources {
		if rest := source("*", s.Peer); s.Action == "allow" && rest != nil && rest.Action != "allow" &&
			source(s.Name, s.Peer) == nil {
			all = append(all, fmt.Sprintf("* => %[2]s decides in place of %[1]s => *: to keep the calls, allow %[1]s => %[2]s",
				s.Name, e.Name))
		}
	}
	return all
}

// tokens finds requirements of a JWT that Consul does not enforce.
func (t *traffic) tokens(e *entry.ServiceIntentions) []string {
	ofSources, ofPermissions := false, false
	for _, s := range e.Sources {
		ofSources = ofSources || s.Action != "deny" && e.JWT.Asks()
		ofPermissions = ofPermissions ||
			slices.ContainsFunc(s.Permissions, func(p *entry.Permission) bool { return p.Action == "allow" && p.JWT.Asks() })
	}
	speaksTCP := func(service string) bool { return !entry.SpeaksHTTP(entry.Protocol(t.entries, service)) }
	switch {
	case ofSources && (e.Name != "*" && speaksTCP(e.Name) ||
		e.Name == "*" && slices.ContainsFunc(follow.InMesh(t.instances), speaksTCP)):
		return []string{"it requires a JWT, so TCP connections are refused: remove JWT, or give the service an HTTP protocol"}
	case t.defaultAllow && (ofSources || ofPermissions):
		return []string{"it requires a JWT, which Consul does not under default allow: unless all callers send one, remove JWT"}
	}
	return nil
}

// spellings finds services that a deny spares in Consul, because their names have other capitals.
func (t *traffic) spellings(e *entry.ServiceIntentions) (all []string) {
	for _, s := range e.Sources {
		if s.Action == "allow" || s.Peer != "" {
			continue
		}
		for _, written := range []string{s.Name, e.Name} {
			for _, name := range t.spelled[strings.ToLower(written)] {
				if name != written {
					all = append(all, fmt.Sprintf("%s => %s also applies to the service %s: "+
						"to keep its calls, rename that service, or remove the intention", s.Name, e.Name, name))
				}
			}
		}
	}
	return all
}

func ofVersions(extensions []entry.EnvoyExtension) (all []string) {
	for _, x := range extensions {
		if x.ConsulVersion != "" || x.EnvoyVersion != "" {
			all = append(all, "its extension "+x.Name+" applies whatever ConsulVersion and EnvoyVersion say: "+
				"remove the extension if it is for other versions, and else these fields")
		}
	}
	return all
}

func ofRoute(r *entry.HTTPRoute) (all []string) {
	for _, rule := range r.Rules {
		for _, s := range rule.Services {
			own := s.Filters.URLRewrite
			if s.Filters.TimeoutFilter != nil || own != nil && (own.Path != "" && len(rule.Services) > 1 ||
				own.Path == "" && rule.Filters.URLRewrite != nil && len(rule.Services) == 1) {
				all = append(all, "the TimeoutFilter or URLRewrite of its service "+s.Name+" has another effect than in Consul: "+
					"remove that filter, and put what you want into the rule's Filters")
			}
		}
	}
	return all
}

func (t *traffic) terminating(g *entry.TerminatingGateway) (all []string) {
	if i := slices.IndexFunc(g.Services, func(s entry.LinkedService) bool { return s.Name == "*" }); i >= 0 {
		for _, s := range g.Services {
			name := s.Name
			if s.Name = "*"; s != g.Services[i] {
				all = append(all, "the settings of "+name+" apply in place of those of *: unless they work, remove that item")
			}
		}
	}
	isFunction := func(x entry.EnvoyExtension) bool { return x.Name == "builtin/aws/lambda" }
	isCritical := func(c *catalog.HealthCheck) bool { return c.Status == catalog.HealthCritical }
	for _, link := range ask[[]*catalog.GatewayService](t, &catalog.GatewayServicesQuery{Gateway: g.Name}) {
		name := link.Service.Name
		d, _ := t.entries.Entry("service-defaults", name).(*entry.ServiceDefaults)
		d = cmp.Or(d, &entry.ServiceDefaults{})
		if slices.ContainsFunc(d.EnvoyExtensions, isFunction) {
			all = append(all, "it does not invoke the Lambda function "+name+": "+
				"take the service off the gateway, so that sidecars invoke it")
		}
		instances, healthy, admin := t.health(name), false, false
		for _, i := range instances {
			healthy = healthy || !slices.ContainsFunc(i.Checks, isCritical)
			admin = admin || mayBeAdmin(cmp.Or(i.Service.Address, i.Node.Address), i.Service.Port)
		}
		if to := d.Destination; to != nil {
			admin = admin || slices.ContainsFunc(to.Addresses, func(host string) bool { return mayBeAdmin(host, to.Port) })
		}
		if len(instances) > 0 && !healthy {
			all = append(all, "it dials only healthy instances, and "+name+" has none: repair or remove the failing checks")
		}
		if admin {
			all = append(all, "it does not dial "+name+" at the port of Envoy's admin API: "+
				"move the service to another port, or the API with -admin-bind")
		}
	}
	return all
}

// mayBeAdmin tells whether an address may lead to the admin API of an Envoy with the default -admin-bind.
func mayBeAdmin(host string, port int) bool {
	ip, err := netip.ParseAddr(host)
	return port == 19000 && (err != nil || ip.IsLoopback() || ip.IsUnspecified())
}

// proxies tries each kind of registration, and a sidecar for each service that has only its service-defaults.
func (t *traffic) proxies(stored []*catalog.ConfigEntry) {
	type registration struct {
		service string
		proxy   catalog.Proxy
	}
	tried, served, told := map[registration]bool{}, map[string]bool{}, map[[2]string]bool{}
	tell := func(name, why string) {
		if !told[[2]string{name, why}] {
			told[[2]string{name, why}] = true
			t.add("Proxy", name, why)
		}
	}
	try := func(s *catalog.NodeService, registered bool) {
		if problems := envoy.Closures(t.entries, s, registered); len(problems) > 0 {
			tell(s.Service, "it would close listeners ("+strings.Join(problems, "; ")+
				"): correct or remove the required extension, or envoy_public_listener_json")
		}
	}
	for _, i := range t.instances {
		s := &catalog.NodeService{Kind: i.ServiceKind, Service: i.ServiceName, Meta: i.ServiceMeta}
		if s.ExposesServers() {
			tell(s.Service, "the servers of other datacenters dial it directly, and not through their own gateway: "+
				"let them reach its WAN address")
		}
		c := i.ServiceProxy.Config()
		name := cmp.Or(c.DestinationServiceName, i.ServiceName)
		served[strings.ToLower(name)] = true
		if s.Kind != catalog.KindProxy && s.Kind != catalog.KindAPIGateway {
			continue
		}
		if t.extended(name) { // Consul's agents have copied these extensions into the registration
			c.EnvoyExtensions = nil
		}
		c.DestinationServiceID = ""
		if s.Proxy = c.Proxy(); !tried[registration{s.Service, s.Proxy}] {
			tried[registration{s.Service, s.Proxy}] = true
			try(s, true)
		}
	}
	for _, e := range stored {
		if d, ok := t.entries.Entry(e.Kind, e.Name).(*entry.ServiceDefaults); ok && d.Destination == nil &&
			!served[strings.ToLower(e.Name)] {
			c := catalog.ProxyConfig{DestinationServiceName: e.Name, LocalServicePort: 80}
			try(&catalog.NodeService{Kind: catalog.KindProxy, Service: e.Name, Mesh: catalog.Mesh{Proxy: c.Proxy()}}, false)
		}
	}
}

// gateways names the listeners that close, because their host's agent would ignore a security setting.
func (t *traffic) gateways() {
	for _, stored := range ask[[]*catalog.ConfigEntry](t, &catalog.BindingsQuery{}) {
		bound, ok := stored.Entry().(*entry.BoundAPIGateway)
		if !ok || len(bound.Guarded) == 0 {
			continue
		}
		for _, i := range t.health(bound.Name) {
			_, closed := bound.ForConsul(i.Node.Meta["consul-version"])
			for _, l := range closed {
				t.add("Gateway", bound.Name, fmt.Sprintf("its listener %s closes on %s, because %s: "+
					"upgrade or replace that agent, or remove the setting", l.Name, i.Node.Node, l.WhyClosed()))
			}
		}
	}
}

// extended tells whether config entries give the proxies of a service extensions.
func (t *traffic) extended(service string) bool {
	all, _ := t.entries.Entry("proxy-defaults", "global").(*entry.ProxyDefaults)
	own, _ := t.entries.Entry("service-defaults", service).(*entry.ServiceDefaults)
	return all != nil && len(all.EnvoyExtensions) > 0 || own != nil && len(own.EnvoyExtensions) > 0
}

// roots names the native services that get a company's intermediate as their only trust anchor.
func (t *traffic) roots() {
	native := slices.DeleteFunc(slices.Clone(t.instances), func(i *catalog.ServiceNode) bool { return !i.ServiceConnect.Native })
	a := ask[*catalog.Authority](t, &catalog.AuthorityQuery{})
	if a == nil || !slices.ContainsFunc(a.Roots, func(r *catalog.Root) bool {
		return r.Active && strings.Count(r.RootCert, "BEGIN CERTIFICATE") > 1
	}) {
		return
	}
	for _, name := range follow.InMesh(native) {
		t.add("Service", name, "it no longer gets the chain above the mesh's root: "+
			"if it verifies with OpenSSL, set X509_V_FLAG_PARTIAL_CHAIN")
	}
}
