package entry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// IngressGateway lets connections from outside into the mesh.
type IngressGateway struct {
	Head
	TLS       GatewayTLS
	Listeners []IngressListener
	Defaults  *IngressLimits `json:",omitempty"`
}

// GatewayTLS says how a gateway encrypts what it gets.
type GatewayTLS struct {
	Enabled bool
	SDS     *SDS `json:",omitempty"`
	TLSSettings
}

// SDS is a server that gives certificates to Envoy.
type SDS struct {
	ClusterName  string `json:",omitempty"`
	CertResource string `json:",omitempty"`
}

// IngressListener is a port with its services.
type IngressListener struct {
	Port     int
	Protocol string
	TLS      *GatewayTLS `json:",omitempty"`
	Services []IngressService
}

// IngressService is a service behind a listener; "*" stands for all that speak HTTP.
type IngressService struct {
	Name            string
	Hosts           []string
	TLS             *IngressServiceTLS `json:",omitempty"`
	RequestHeaders  *HeaderModifiers   `json:",omitempty"`
	ResponseHeaders *HeaderModifiers   `json:",omitempty"`

	MaxConnections        uint32              `json:",omitempty"`
	MaxPendingRequests    uint32              `json:",omitempty"`
	MaxConcurrentRequests uint32              `json:",omitempty"`
	PassiveHealthCheck    *PassiveHealthCheck `json:",omitempty"`
}

// IngressServiceTLS has the certificate of a single service.
type IngressServiceTLS struct {
	SDS *SDS `json:",omitempty"`
}

// IngressLimits are for all services of a gateway.
type IngressLimits struct {
	MaxConnections        uint32
	MaxPendingRequests    uint32
	MaxConcurrentRequests uint32
	PassiveHealthCheck    *PassiveHealthCheck `json:",omitempty"`
}

// Names are the DNS names of services that the gateway's own certificate needs. encrypts tells whether the gateway uses
// it for clients outside the mesh.
func (g *IngressGateway) Names() (names []string, encrypts bool) {
	encrypts = g.TLS.Enabled
	for _, l := range g.Listeners {
		encrypts = encrypts || l.TLS != nil && l.TLS.Enabled
		for _, s := range l.Services {
			for _, host := range s.Hosts {
				if name, _, _ := strings.Cut(host, ":"); name != "*" { // without a port
					names = append(names, strings.ToLower(name))
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), encrypts
}

func (g *IngressGateway) complete() {
	dropEmpty(&g.TLS.SDS)
	for i := range g.Listeners {
		l := &g.Listeners[i]
		l.Protocol = cmp.Or(strings.ToLower(l.Protocol), "tcp")
		if l.TLS != nil {
			dropEmpty(&l.TLS.SDS)
		}
		for _, s := range l.Services {
			if s.TLS != nil {
				dropEmpty(&s.TLS.SDS)
			}
		}
	}
}

func (g *IngressGateway) check() error {
	own := g.TLS
	inherits := func(l IngressListener) bool { return l.TLS == nil || l.TLS.SDS == nil }
	if own.SDS != nil && own.SDS.ClusterName != "" && !slices.ContainsFunc(g.Listeners, inherits) {
		own.SDS = nil // it needs no certificate, because each listener names one
	}
	if err := own.check(); err != nil {
		return err
	}
	ports := map[int]bool{}
	for i := range g.Listeners {
		l := &g.Listeners[i]
		if ports[l.Port] {
			return fmt.Errorf("port %d declared on two listeners", l.Port)
		}
		ports[l.Port] = true
		if err := l.check(g.TLS.SDS); err != nil {
			return err
		}
	}
	return nil
}

func (t *GatewayTLS) check() error {
	if err := t.SDS.check("TLS.SDS"); err != nil {
		return err
	}
	return t.TLSSettings.check()
}

// Within returns the settings that apply inside others, such as a listener's in a gateway. Both may be nil.
func (s *SDS) Within(outer *SDS) *SDS {
	if s == nil || outer == nil {
		return cmp.Or(s, outer)
	}
	return &SDS{ClusterName: cmp.Or(s.ClusterName, outer.ClusterName), CertResource: s.CertResource}
}

func (s *SDS) check(what string) error {
	switch {
	case s == nil:
		return nil
	case s.ClusterName == "" && s.CertResource != "":
		return fmt.Errorf("%s.ClusterName is required if CertResource is set", what)
	case s.ClusterName != "" && s.CertResource == "":
		return fmt.Errorf("%s.CertResource is required if ClusterName is set", what)
	}
	return nil
}

func (l *IngressListener) check(outer *SDS) error {
	if l.Protocol != "tcp" && !SpeaksHTTP(l.Protocol) {
		return fmt.Errorf("protocol must be 'tcp', 'http', 'http2', or 'grpc'. '%s' is an unsupported protocol", l.Protocol)
	}
	if len(l.Services) == 0 {
		return fmt.Errorf("No service declared for listener with port %d", l.Port)
	}
	tls := *cmp.Or(l.TLS, &GatewayTLS{})
	tls.SDS = tls.SDS.Within(outer)
	names, hosts := map[string]bool{}, map[string]bool{}
	for i := range l.Services {
		s := &l.Services[i]
		if err := s.headers(l); err != nil {
			return err
		}
		err := tls.check()
		if err == nil {
			err = s.check(l, tls.SDS)
		}
		if err == nil && names[s.Name] {
			err = fmt.Errorf("Service %s cannot be added multiple times", s.Name)
		}
		names[s.Name] = true
		for _, h := range s.Hosts {
			if err == nil && hosts[h] {
				err = errors.New("Hosts must be unique within a specific listener")
			}
			hosts[h] = true
			if h == "" {
				return fmt.Errorf("Host %q must be a valid DNS hostname", h)
			}
			if err == nil && !isHost(h) {
				return fmt.Errorf("Host %q is not valid, a wildcard specifier is only allowed as the leftmost label", h)
			}
		}
		if err != nil {
			return fmt.Errorf("%w (listener on port %d)", err, l.Port)
		}
	}
	if len(l.Services) > 1 && l.Protocol == "tcp" {
		return fmt.Errorf("Multiple services per listener are only supported for L7 protocols, 'http', 'grpc' and 'http2' "+
			"(listener on port %d)", l.Port)
	}
	return nil
}

func (s *IngressService) headers(l *IngressListener) error {
	what := "response"
	switch {
	case SpeaksHTTP(l.Protocol) || s.RequestHeaders.idle() && s.ResponseHeaders.idle():
		return nil
	case !s.RequestHeaders.idle():
		what = "request"
	}
	return fmt.Errorf("%s headers only valid for http, http2 and grpc protocols (service %q on listener on port %d)",
		what, s.Name, l.Port)
}

func (s *IngressService) check(l *IngressListener, outer *SDS) error {
	switch {
	case s.Name == "":
		return errors.New("Service name cannot be blank")
	case s.Name == wildcard && l.Protocol != "http":
		return errors.New("Wildcard service name is only valid for protocol = 'http'")
	case s.Name == wildcard && len(s.Hosts) > 0:
		return errors.New("Associating hosts to a wildcard service is not supported")
	case len(s.Hosts) > 0 && l.Protocol == "tcp":
		return errors.New("Associating hosts to a service is not supported for the tcp protocol")
	case s.TLS != nil:
		return s.TLS.SDS.Within(outer).check("TLS.SDS")
	}
	return nil
}

// isHost tells whether a name can be that of a host. "*" may stand for the whole name, or for its first label.
func isHost(name string) bool {
	rest, _ := strings.CutPrefix(name, "*.")
	return name == wildcard || !strings.Contains(rest, wildcard)
}

// RefusedBehindTCP tells that a refusal of Check is one that anyBehindTCP lifts. A command's result has only its text.
func RefusedBehindTCP(refusal string) bool {
	return strings.HasSuffix(refusal, `defined listener protocol "tcp"`)
}

// protocols tells why the services behind the listeners do not speak what those do.
func (g *IngressGateway) protocols(s State, anyBehindTCP bool) error {
	for _, l := range g.Listeners {
		for _, service := range l.Services {
			if service.Name == wildcard || anyBehindTCP && l.Protocol == "tcp" {
				continue
			}
			if protocol := Protocol(s, service.Name); protocol != l.Protocol {
				return fmt.Errorf("service %q has protocol %q, which does not match defined listener protocol %q",
					service.Name, protocol, l.Protocol)
			}
		}
	}
	return nil
}

// TerminatingGateway lets connections out of the mesh.
type TerminatingGateway struct {
	Head
	Services []LinkedService
}

// LinkedService is a service outside the mesh; "*" stands for all that no other one names.
type LinkedService struct {
	Name                   string
	CAFile                 string `json:",omitempty"`
	CertFile               string `json:",omitempty"`
	KeyFile                string `json:",omitempty"`
	SNI                    string `json:",omitempty"` // It has no effect without CAFile.
	DisableAutoHostRewrite bool   `json:",omitempty"`
}

func (g *TerminatingGateway) check() error {
	seen := map[string]bool{}
	for _, s := range g.Services {
		switch {
		case s.Name == "":
			return errors.New("Service name cannot be blank.")
		case seen[s.Name]:
			return fmt.Errorf("Service %q was specified more than once within a namespace", s.Name)
		case s.CertFile+s.KeyFile != "" && (s.CertFile == "" || s.KeyFile == "" || s.CAFile == ""):
			return fmt.Errorf("Service %q must have a CertFile, CAFile, and KeyFile specified for TLS origination", s.Name)
		}
		seen[s.Name] = true
	}
	return nil
}
