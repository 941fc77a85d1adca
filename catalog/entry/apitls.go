package entry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The certificate of an API gateway is that of the route, or else of the listener, or else of the gateway.

// TLSOf is what a listener says about TLS, with what its gateway says for all. encrypts tells whether clients have to
// use TLS, which any of its settings implies. If there are neither Certificates nor SDS then, the gateway presents its
// certificate of the mesh.
func (g *APIGateway) TLSOf(l *APIListener) (t APITLS, encrypts bool) {
	t = l.TLS
	t.MinVersion, t.MaxVersion = cmp.Or(t.MinVersion, g.TLS.TLSMinVersion), cmp.Or(t.MaxVersion, g.TLS.TLSMaxVersion)
	if len(t.CipherSuites) == 0 && t.MinVersion != "TLSv1_3" {
		t.CipherSuites = g.TLS.CipherSuites
	}
	if t.SDS = t.SDS.Within(g.TLS.SDS); len(t.Certificates) > 0 || t.SDS != nil && t.SDS.CertResource == "" {
		t.SDS = nil
	}
	tuned := t.MinVersion+t.MaxVersion != "" || len(t.CipherSuites) > 0
	return t, g.TLS.Enabled || tuned || t.SDS != nil || len(t.Certificates) > 0
}

// PlainInConsul names the listeners that only the gateway's TLS.Enabled encrypts. Consul ignores that field.
func (g *APIGateway) PlainInConsul() (names []string) {
	without := *g
	without.TLS.Enabled = false
	for i := range g.Listeners {
		if _, encrypts := without.TLSOf(&g.Listeners[i]); g.TLS.Enabled && !encrypts {
			names = append(names, g.Listeners[i].Name)
		}
	}
	return names
}

// Versions are the versions and ciphers.
func (t *APITLS) Versions() *TLSSettings {
	return &TLSSettings{t.MinVersion, t.MaxVersion, t.CipherSuites}
}

// SDSOf is the certificate of a route at a listener. A route may leave it to the listener or the gateway to name the
// server.
func (g *APIGateway) SDSOf(l *APIListener, route *SDS) *SDS {
	if from := l.TLS.SDS.Within(g.TLS.SDS); route != nil && route.ClusterName == "" && from != nil {
		return &SDS{ClusterName: from.ClusterName, CertResource: route.CertResource}
	}
	return route
}

// orNone is nil in place of an empty one, which some clients write.
func (s *SDS) orNone() *SDS {
	if s == nil || *s == (SDS{}) {
		return nil
	}
	return s
}

func (t *IngressServiceTLS) sds() *SDS {
	if t == nil {
		return nil
	}
	return t.SDS.orNone()
}

// SDS is the certificate that a route has for its hosts; nil: it has none.
func (r *HTTPRoute) SDS() (sds *SDS) {
	for _, rule := range r.Rules {
		for _, s := range rule.Services {
			sds = cmp.Or(sds, s.TLS.sds())
		}
	}
	return sds
}

// SDS is the certificate that a route has for its listeners; nil: it has none.
func (r *TCPRoute) SDS() *SDS {
	if len(r.Services) == 0 {
		return nil
	}
	return r.Services[0].TLS.sds()
}

// checkInRoute tells why a service in a route cannot have a certificate. first is that of the route.
func (t *IngressServiceTLS) checkInRoute(first *SDS) error {
	switch sds := t.sds(); {
	case sds == nil:
	case sds.CertResource == "":
		return errors.New("TLS.SDS.CertResource is required if ClusterName is set")
	case *sds != *first:
		return errors.New("TLS.SDS differs from that of another service, but the hosts of a route have one certificate: " +
			"write a route for each host")
	}
	return nil
}

// checkCertificates refuses a route that wants another certificate for a host than another route does.
func checkCertificates(s State, r *HTTPRoute) error {
	own := r.SDS()
	if own == nil {
		return nil
	}
	for _, e := range s.All(kindHTTPRoute) {
		other := e.(*HTTPRoute)
		theirs := other.SDS()
		if theirs == nil || own.CertResource == theirs.CertResource &&
			(own.ClusterName == theirs.ClusterName || own.ClusterName == "" || theirs.ClusterName == "") {
			continue
		}
		if meet(r.Parents, other.Parents, sameListener) &&
			(len(r.Hostnames)+len(other.Hostnames) == 0 || meet(r.Hostnames, other.Hostnames, strings.EqualFold)) {
			return fmt.Errorf("the route %q has another TLS.SDS for the same host at the same gateway: "+
				"give both the same certificate, or different Hostnames", other.Name)
		}
	}
	return nil
}

func sameListener(a, b Reference) bool {
	return a.Name == b.Name && (a.SectionName == b.SectionName || a.SectionName == "" || b.SectionName == "")
}

// meet tells whether two lists have something in common.
func meet[T any](these, those []T, same func(a, b T) bool) bool {
	return slices.ContainsFunc(these, func(a T) bool {
		return slices.ContainsFunc(those, func(b T) bool { return same(a, b) })
	})
}
