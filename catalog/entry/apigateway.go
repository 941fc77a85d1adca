package entry

import (
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// APIGateway lets requests from outside into the mesh. Routes say where they go.
type APIGateway struct {
	Head
	// The default for listeners. With only Enabled, they present the gateway's leaf certificate.
	TLS       GatewayTLS `json:",omitzero" recent:"guard" known:"2.0"`
	Listeners []APIListener
	Defaults  *GatewayLimits `json:",omitempty" recent:"yes"`
	ExtAuthz  *ExtAuthz      `json:",omitempty" recent:"yes"` // by default it does
	Status    Status         `json:",omitzero"`
}

// GatewayLimits bound what an API gateway asks of a service. 0 sets no limit of its own.
type GatewayLimits struct {
	UpstreamLimits
	PassiveHealthCheck *PassiveHealthCheck `json:",omitempty"`
}

func (l *GatewayLimits) check() error {
	if l == nil {
		return nil
	}
	return (&UpstreamConfig{Limits: &l.UpstreamLimits, PassiveHealthCheck: l.PassiveHealthCheck}).check()
}

// APIListener is a port of an API gateway.
type APIListener struct {
	Name     string
	Hostname string
	Port     int
	Protocol string
	TLS      APITLS
	Override *APIPolicy `json:",omitempty"`
	Default  *APIPolicy `json:",omitempty"`

	MaxRequestHeadersKB uint32 `json:",omitempty" recent:"yes" consul:"pointer"`
}

// APITLS says how a listener encrypts.
type APITLS struct {
	Certificates []Reference
	SDS          *SDS `json:",omitempty" recent:"guard" known:"2.0"`
	MaxVersion   string
	MinVersion   string
	CipherSuites []string
}

// APIPolicy is where Consul Enterprise has settings for JSON Web Tokens.
type APIPolicy struct {
	JWT *EnterpriseJWT `json:",omitempty"`
}

// EnterpriseJWT has fields only in Consul Enterprise.
type EnterpriseJWT struct{}

// Reference names another entry, or a listener of it.
type Reference struct {
	Kind        string
	Name        string
	SectionName string
}

// Status says whether a gateway or a route works. The catalog writes it (Bind).
type Status struct{ Conditions []Condition }

// Condition is a part of a Status.
type Condition struct {
	Type               string
	Status             string // "True" or "False"
	Reason             string
	Message            string
	Resource           Reference `consul:"pointer"`
	LastTransitionTime *time.Time
}

// HTTPRoute says which requests at API gateways go to which services.
type HTTPRoute struct {
	Head
	Parents   []Reference
	Rules     []HTTPRule
	Hostnames []string
	Status    Status `json:",omitzero"`
}

// HTTPRule is for requests of some forms. The services share them by weight.
type HTTPRule struct {
	Filters         HTTPFilters
	ResponseFilters HTTPResponseFilters
	Matches         []HTTPRouteMatch
	Services        []HTTPService
}

// HTTPFilters change requests.
type HTTPFilters struct {
	Headers       []HTTPHeaderFilter
	URLRewrite    *URLRewrite
	RetryFilter   *RetryFilter
	TimeoutFilter *TimeoutFilter
	JWT           *EnterpriseJWT
	// Overrides for the gateway's builtin/ext-proc extensions. It is valid in rules, not in their services.
	ExtProc []ExtProcFilter `json:",omitempty" recent:"guard"`
	// Takes precedence over the gateway's setting, and is only valid in rules. If it needs an extension that the
	// gateway lacks, requests get 503.
	ExtAuthz *ExtAuthz `json:",omitempty" recent:"guard"`
}

// HTTPResponseFilters change responses.
type HTTPResponseFilters struct{ Headers []HTTPHeaderFilter }

// HTTPHeaderFilter changes headers.
type HTTPHeaderFilter struct {
	Add    map[string]string
	Remove []string
	Set    map[string]string
}

// URLRewrite replaces the part of the path that the match has.
type URLRewrite struct{ Path string }

// RetryFilter says when a gateway sends a request again.
type RetryFilter struct {
	NumRetries            uint32
	RetryOn               []string
	RetryOnStatusCodes    []uint32
	RetryOnConnectFailure bool
}

// TimeoutFilter bounds how long requests take.
type TimeoutFilter struct {
	RequestTimeout time.Duration
	IdleTimeout    time.Duration
}

// HTTPRouteMatch is a form of requests.
type HTTPRouteMatch struct {
	Headers []TextMatch
	Method  string
	Path    PathMatch
	Query   []TextMatch
}

// TextMatch is the form of a header or parameter.
type TextMatch struct {
	Match string
	Name  string
	Value string
	// Only for headers. A request without the header can match only the type present.
	Invert bool `json:",omitempty" recent:"guard" known:"2.1"`
}

// PathMatch is the form of a path.
type PathMatch struct {
	Match string
	Value string
}

// HTTPService is a service with its share of the requests.
type HTTPService struct {
	Name            string
	Weight          int // 0: the service gets no requests, unless its rule has no other service
	Filters         HTTPFilters
	ResponseFilters HTTPResponseFilters
	TLS             *IngressServiceTLS `json:",omitempty" recent:"guard" known:"2.0"` // the certificate for the route's hosts
	// The lowest limits of all routes apply.
	Limits *GatewayLimits `json:",omitempty" recent:"yes"`
}

// TCPRoute says to which service a listener of an API gateway passes connections on.
type TCPRoute struct {
	Head
	Parents  []Reference
	Services []TCPService
	Status   Status `json:",omitzero"`
}

// TCPService is that service.
type TCPService struct {
	Name   string
	TLS    *IngressServiceTLS `json:",omitempty" recent:"guard" known:"2.0"`
	Limits *GatewayLimits     `json:",omitempty" recent:"yes"` // the lowest limits of all routes apply
}

// InlineCertificate is a certificate with its key, in PEM.
type InlineCertificate struct {
	Head
	Certificate string
	PrivateKey  string
}

// FileSystemCertificate has the paths of a certificate and its key at each gateway.
type FileSystemCertificate struct {
	Head
	Certificate string
	PrivateKey  string
}

// BoundAPIGateway lists what belongs to each listener of an API gateway. The catalog writes it (Bind).
type BoundAPIGateway struct {
	Head
	Listeners []BoundListener
	Services  map[string][]Reference
	// Listeners with security settings that an agent of Consul may not know. Such an agent does not get them, and so
	// leaves them closed.
	Guarded []BoundListener `json:",omitempty"`
	// Digests of the TCP ports, matches and certificates that each route has, by its name. It keeps them in a conflict.
	// The API leaves them out.
	Served map[string][]string `json:",omitempty"`
}

// withoutServed cuts the last field off the text of a bound-api-gateway. Other texts stay as they are.
func withoutServed(text string) string {
	if !strings.HasPrefix(text, `{"Kind":"`+kindBound+`"`) {
		return text
	}
	if rest, _, found := strings.Cut(text, `,"Served":{`); found {
		return rest + "}"
	}
	return text
}

// BoundListener is a listener with its routes and certificates.
type BoundListener struct {
	Name         string
	Routes       []Reference
	Certificates []Reference
	// For a listener in Guarded, the first version of Consul that heeds its settings. Empty: only Concord does.
	KnownSince string `json:",omitempty"`
}

const (
	kindAPIGateway = "api-gateway"
	kindHTTPRoute  = "http-route"
	kindTCPRoute   = "tcp-route"
	kindInline     = "inline-certificate"
	kindFile       = "file-system-certificate"
	kindBound      = "bound-api-gateway"
)

func (g *APIGateway) complete() {
	g.Status, g.TLS.SDS = Status{}, g.TLS.SDS.orNone()
	if len(g.TLS.CipherSuites) == 0 {
		g.TLS.CipherSuites = nil
	}
	for i := range g.Listeners {
		l := &g.Listeners[i]
		l.Protocol, l.TLS.SDS = strings.ToLower(l.Protocol), l.TLS.SDS.orNone()
		for n := range l.TLS.Certificates {
			l.TLS.Certificates[n].Kind = cmp.Or(l.TLS.Certificates[n].Kind, kindInline)
		}
	}
}

var listenerName = regexp.MustCompile(`^[A-Za-z0-9-]+$`)

func (g *APIGateway) check() error {
	if len(g.Listeners) == 0 {
		return errors.New("api gateway must have at least one listener")
	}
	defaults := g.TLS
	if defaults.SDS != nil && defaults.SDS.CertResource == "" { // listeners and routes name the certificates
		defaults.SDS = nil
	}
	if err := cmp.Or(defaults.check(), g.Defaults.check()); err != nil {
		return err
	}
	for i := range g.Listeners {
		l := &g.Listeners[i]
		for _, other := range g.Listeners[:i] {
			if other.Name == l.Name {
				return fmt.Errorf("found multiple listeners with the name %q", l.Name)
			}
			if other.Port == l.Port && other.Protocol != l.Protocol {
				return fmt.Errorf("listeners %q and %q cannot be merged", other.Name, l.Name)
			}
		}
		t, _ := g.TLSOf(l)
		if err := cmp.Or(l.check(g.TLS.SDS), t.Versions().check()); err != nil {
			return err
		}
	}
	return nil
}

func (l *APIListener) check(ofGateway *SDS) error {
	switch {
	case !listenerName.MatchString(l.Name):
		return fmt.Errorf("listener name %q is invalid, must be at least 1 character and contain only letters, "+
			"numbers, or dashes", l.Name)
	case l.Protocol != "tcp" && !SpeaksHTTP(l.Protocol):
		return fmt.Errorf("unsupported listener protocol %q, must be one of 'tcp', 'http', 'http2', or 'grpc'", l.Protocol)
	case l.Protocol == "tcp" && l.Hostname != "":
		return errors.New("hostname specification is not supported when using TCP")
	case l.Port < 1 || l.Port > 65535:
		return fmt.Errorf("listener port %d not in the range 1-65535", l.Port)
	case !isHost(l.Hostname):
		return fmt.Errorf("host %q is not valid, a wildcard specifier is only allowed as the left-most label", l.Hostname)
	case l.TLS.SDS != nil && len(l.TLS.Certificates) > 0:
		return fmt.Errorf("listener %q has both TLS.Certificates and TLS.SDS: leave one of them out", l.Name)
	}
	for _, c := range l.TLS.Certificates {
		if c.Kind != kindInline && c.Kind != kindFile {
			return fmt.Errorf("unsupported certificate kind: %q, must be 'file-system-certificate' or 'inline-certificate'",
				c.Kind)
		}
	}
	if err := checkHeaderSize(l.MaxRequestHeadersKB); err != nil {
		return err
	}
	if l.TLS.SDS != nil {
		if err := l.TLS.SDS.Within(ofGateway).check("TLS.SDS"); err != nil {
			return err
		}
	}
	return l.TLS.Versions().check()
}

func completeParents(all []Reference) {
	for i := range all {
		all[i].Kind = cmp.Or(all[i].Kind, kindAPIGateway)
	}
}

func checkParents(all []Reference) error {
	for i, p := range all {
		if p.Kind != kindAPIGateway {
			return fmt.Errorf("unsupported parent kind: %q, must be 'api-gateway'", p.Kind)
		}
		if slices.Contains(all[:i], p) {
			return errors.New("route parents must be unique")
		}
	}
	return nil
}

func (r *HTTPRoute) complete() {
	r.Status = Status{}
	completeParents(r.Parents)
	for i := range r.Rules {
		for n := range r.Rules[i].Matches {
			r.Rules[i].Matches[n].Method = strings.ToUpper(r.Rules[i].Matches[n].Method)
		}
		all := r.Rules[i].Services
		for n := range all {
			if all[n].Weight < 0 || all[n].Weight == 0 && len(all) == 1 {
				all[n].Weight = 1
			}
		}
	}
}

func (r *HTTPRoute) check() error {
	for _, host := range r.Hostnames {
		if strings.Contains(host, wildcard) {
			return fmt.Errorf("host %q must not be a wildcard", host)
		}
	}
	if err := checkParents(r.Parents); err != nil {
		return err
	}
	sds := r.SDS()
	for i, rule := range r.Rules {
		if err := checkExtProc(rule.Filters.ExtProc); err != nil {
			return fmt.Errorf("Rule[%d], %w", i, err)
		}
		for n, s := range rule.Services {
			if err := s.check(sds); err != nil {
				return fmt.Errorf("Rule[%d], Service[%d], %w", i, n, err)
			}
		}
		if f := rule.Filters.RetryFilter; f != nil {
			if err := checkRetryOn(f.RetryOn); err != nil {
				return fmt.Errorf("Rule[%d] %w", i, err)
			}
		}
		for n, m := range rule.Matches {
			if err := m.check(); err != nil {
				return fmt.Errorf("Rule[%d], Match[%d], %w", i, n, err)
			}
		}
	}
	return nil
}

func (s *HTTPService) check(sds *SDS) error {
	if s.Filters.ExtAuthz != nil || len(s.Filters.ExtProc) > 0 {
		return errors.New("ExtAuthz and ExtProc act before a service is chosen: put them into the Filters of the rule")
	}
	return cmp.Or(s.TLS.checkInRoute(sds), s.Limits.check())
}

func (m *HTTPRouteMatch) check() error {
	switch m.Path.Match {
	case "":
	case "exact", "prefix":
		if !strings.HasPrefix(m.Path.Value, "/") {
			return fmt.Errorf("Path, %s type match doesn't start with '/': %q", m.Path.Match, m.Path.Value)
		}
	case "regex":
	default:
		return errors.New("Path, match type should be one of exact, prefix, or regex")
	}
	for i, h := range m.Headers {
		if !slices.Contains([]string{"present", "exact", "prefix", "suffix", "regex"}, h.Match) {
			return fmt.Errorf("Headers[%d], match type should be one of present, exact, prefix, suffix, or regex", i)
		}
	}
	for i, q := range m.Query {
		if !slices.Contains([]string{"present", "exact", "regex"}, q.Match) {
			return fmt.Errorf("Query[%d], match type should be one of present, exact, or regex", i)
		}
		if q.Invert {
			return fmt.Errorf("Query[%d], only matches of headers have Invert", i)
		}
	}
	if m.Method != "" && !slices.Contains(methods, m.Method) {
		return fmt.Errorf("Method contains an invalid method %q", m.Method)
	}
	return nil
}

func (r *TCPRoute) complete() {
	r.Status = Status{}
	completeParents(r.Parents)
}

func (r *TCPRoute) check() error {
	if len(r.Services) > 1 {
		return errors.New("tcp-route currently only supports one service")
	}
	for _, s := range r.Services {
		if err := cmp.Or(s.TLS.checkInRoute(r.SDS()), s.Limits.check()); err != nil {
			return err
		}
	}
	return checkParents(r.Parents)
}

func (c *InlineCertificate) check() error {
	if key, _ := pem.Decode([]byte(c.PrivateKey)); key == nil {
		return errors.New("failed to parse private key PEM")
	}
	if certificate, _ := pem.Decode([]byte(c.Certificate)); certificate == nil {
		return errors.New("failed to parse certificate PEM")
	}
	_, err := tls.X509KeyPair([]byte(c.Certificate), []byte(c.PrivateKey))
	return err
}
