package authority

import (
	"net/url"
	"regexp"
	"unicode/utf8"
)

// Service is who a service is, as its certificate says (SPIFFE).
type Service struct {
	TrustDomain, Namespace, Datacenter, Name string
}

// URI names the service in its certificate.
func (s Service) URI() *url.URL {
	escape := url.PathEscape // a name with a slash must not look like another one
	return &url.URL{Scheme: "spiffe", Host: s.TrustDomain,
		Path:    "/ns/" + s.Namespace + "/dc/" + s.Datacenter + "/svc/" + s.Name,
		RawPath: "/ns/" + escape(s.Namespace) + "/dc/" + escape(s.Datacenter) + "/svc/" + escape(s.Name)}
}

var (
	servicePath = regexp.MustCompile(`^(?:/ap/[^/]+)?/ns/([^/]+)/dc/([^/]+)/svc/([^/]+)$`)
	otherPath   = regexp.MustCompile(`^(/agent/(client/dc/[^/]+/id/[^/]+|server/dc/[^/]+)|` +
		`(/ap/[^/]+)?/gateway/mesh/dc/[^/]+|)$`)
)

// Identify reads the URI of a certificate. The second result is false if it is no URI of the mesh, or if a name in it
// is not UTF-8. The service is nil for the URI of an agent, a gateway or a root.
func Identify(uri string) (*Service, bool) {
	u, err := url.Parse(uri)
	if err != nil || u.Scheme != "spiffe" {
		return nil, false
	}
	m := servicePath.FindStringSubmatch(u.EscapedPath())
	if m == nil {
		return nil, otherPath.MatchString(u.EscapedPath())
	}
	s := &Service{TrustDomain: u.Host}
	for i, part := range []*string{&s.Namespace, &s.Datacenter, &s.Name} {
		if *part, err = url.PathUnescape(m[i+1]); err != nil || !utf8.ValidString(*part) {
			return nil, false
		}
	}
	return s, true
}
