package sidecar

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

var (
	errNoService = errors.New("the matching rule has no service that the gateway can reach")
	errConsults  = errors.New("only Envoy supports external authorization and processing: " +
		"remove ExtAuthz and ExtProc, or use connect envoy")
)

// api makes the proxy an API gateway.
func (p *Proxy) api(s *state.Proxy) (services, error) {
	g := *s.API
	g.Entry = cmp.Or(g.Entry, &entry.APIGateway{})
	var numbers []int
	for _, l := range g.Entry.Listeners {
		numbers = append(numbers, l.Port)
	}
	e, err := p.enter(s, numbers, func(service string) (*entry.UpstreamLimits, *entry.PassiveHealthCheck) {
		l := g.Limits(service)
		return &l.UpstreamLimits, l.PassiveHealthCheck
	})
	if err != nil {
		return nil, err
	}
	ports, problems := decide.APIPorts(s)
	for _, port := range ports {
		e.note(e.apiPort(port), "not listening on port %d", port.Port)
	}
	p.files = e.files
	return e.wanted, errors.Join(append(e.failed, problems...)...)
}

func (e *entrances) apiPort(p *decide.APIPort) error {
	g := &gate{terms: terms{protocol: p.Protocol}, headers: e.p.gatewayHeaders(p.HeadersKB)}
	if p.SDS != nil || p.Service != "" && slices.ContainsFunc(p.Certificates,
		func(c decide.APICertificate) bool { return c.SDS != nil }) {
		return errSDS
	}
	if p.Encrypts {
		choose, err := e.certificates(p.Certificates)
		if err != nil {
			return err
		}
		g.encrypt(p.Versions, choose)
	}
	if u := e.s.UpstreamOf(p.Service); u != nil {
		g.service = u.DestinationName
	}
	o := options(e.s.Registration.Config.Config)
	if hidden, _ := strconv.ParseBool(fmt.Sprint(o["envoy_suppress_envoy_headers"])); hidden {
		g.server = new("")
	} else if name := o.text("envoy_server_header_name", ""); name != "" {
		g.server = &name
	}
	for _, h := range p.Hosts {
		s := e.apiSite(h)
		for _, domain := range h.Domains {
			g.hosts.Add(domain, s)
		}
	}
	e.add(p.Port, g)
	return nil
}

// apiSite leads the requests for a host as its rules say. Those that the gateway cannot heed keep their requests, so
// that these take no other way.
func (e *entrances) apiSite(h *decide.APIHost) site {
	if h.Encrypts {
		e.note(errSDS, "requests for %q get 503", h.Domains[0])
		return func(*http.Request) (string, decide.Way, error) { return "", decide.Way{}, errSDS }
	}
	router := &decide.APIRouter{}
	for i := range h.Rules {
		rule := &h.Rules[i]
		parts, total := rule.Parts(e.s)
		if consults(&rule.Filters) {
			e.note(errConsults, "some requests for %q get 503", h.Domains[0])
			parts = nil
		} else if len(rule.Services) == 0 {
			continue
		}
		e.failed = append(e.failed, router.Add(rule, parts, total)...)
	}
	return func(r *http.Request) (string, decide.Way, error) {
		service, way, ok := router.Route(r, rand.Float64(), rand.Float64())
		switch {
		case !ok:
			return "", way, errNoRoute
		case service == "":
			return "", way, errNoService
		}
		return service, way, nil
	}
}

// consults tells whether a rule wants the server of an extension to see its requests.
func consults(f *entry.HTTPFilters) bool {
	return f.ExtAuthz != nil && f.ExtAuthz.Enabled ||
		slices.ContainsFunc(f.ExtProc, func(p entry.ExtProcFilter) bool { return p.Mode != "disabled" })
}

// certificateFiles are those of file-system-certificate entries, by the paths of certificate and key.
type certificateFiles map[[2]string]*reread[*tls.Certificate]

// certificates returns what chooses the certificate for the name that a client wants.
func (e *entrances) certificates(all []decide.APICertificate) (chooser, error) {
	var hosts decide.Hosts[[]func() *tls.Certificate]
	for _, c := range all {
		get, err := e.certificate(&c)
		if err != nil {
			return nil, fmt.Errorf("the certificate %q: %w", c.Name, err)
		}
		choice := []func() *tls.Certificate{get}
		for _, rival := range c.Rivals {
			if get, err := e.certificate(&rival); !e.note(err, "the certificate %q is left out", rival.Name) {
				choice = append(choice, get)
			}
		}
		for _, host := range c.Hosts {
			hosts.Add(host, choice)
		}
	}
	return func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		choice, _ := hosts.Find(hello.ServerName)
		if len(choice) == 0 || choice[0] == nil {
			return nil, errSDS
		}
		return fittest(hello, choice), nil
	}, nil
}

// fittest is the first certificate with the name that a client wants, or else with a wildcard for it, or else the first.
func fittest(hello *tls.ClientHelloInfo, choice []func() *tls.Certificate) *tls.Certificate {
	if len(choice) == 1 {
		return choice[0]()
	}
	var wild *tls.Certificate
	for _, get := range choice {
		c := get()
		if hello.SupportsCertificate(c) != nil {
			continue
		}
		if slices.ContainsFunc(c.Leaf.DNSNames, func(name string) bool { return strings.EqualFold(name, hello.ServerName) }) {
			return c
		}
		wild = cmp.Or(wild, c)
	}
	return cmp.Or(wild, choice[0]())
}

// certificate returns what has a certificate at any time; nil: only an SDS server has it.
func (e *entrances) certificate(c *decide.APICertificate) (_ func() *tls.Certificate, err error) {
	fixed := &e.p.who.leaf
	switch {
	case c.SDS != nil:
		return nil, nil
	case c.Files != nil:
		paths := [2]string{c.Files.Certificate, c.Files.PrivateKey}
		files := cmp.Or(e.files[paths], e.p.files[paths])
		if files == nil {
			if files, err = readFiles(e.p, keyPair, paths[:]...); err != nil {
				return nil, err
			}
		}
		e.files[paths] = files
		return files.get, nil
	case c.Inline != nil:
		fixed, err = keyPair([][]byte{[]byte(c.Inline.Certificate), []byte(c.Inline.PrivateKey)})
	}
	return func() *tls.Certificate { return fixed }, err
}
