package sidecar

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// entrance is a port of an ingress gateway or API gateway. Clients outside the mesh connect to it.
type entrance struct {
	p   *Proxy
	now atomic.Pointer[gate]
}

// gate says what an entrance does now.
type gate struct {
	terms
	tls           *tls.Config // nil: clients speak plain text
	hosts         decide.Hosts[site]
	behind        map[string]*upstream // the services, by their names
	ways          map[string]*ways     // theirs, as the sites know them
	normalization normalization
	headers       int     // bounds the headers of a request
	server        *string // the header of that name in answers; nil: that of the service; empty: none
}

// terms are what a connection has agreed to. If they change, the connections of an entrance end.
type terms struct {
	protocol   string
	service    string // that gets the connections without HTTP
	encryption string // versions and ciphers
}

// site finds the way of a request for one of its hosts.
type site func(r *http.Request) (service string, way decide.Way, err error)

// errSDS is about certificates that an Envoy gets from a server of its own.
var errSDS = errors.New("only Envoy supports certificates from SDS: remove TLS.SDS, or use connect envoy")

// entrances gathers those of a gateway.
type entrances struct {
	p      *Proxy
	s      *state.Proxy
	hosts  []string // where the gateway listens
	wanted services
	ways   map[string]*ways
	files  certificateFiles
	failed []error
}

// enter begins the entrances of a gateway, and tells the services behind them where their instances are. ports are all
// that its entry names. If the gateway is registered with another one, health checks get an answer there.
func (p *Proxy) enter(s *state.Proxy, ports []int,
	limits func(service string) (*entry.UpstreamLimits, *entry.PassiveHealthCheck)) (*entrances, error) {
	if err := p.identify(s); err != nil {
		return nil, err
	}
	e := &entrances{p: p, s: s, wanted: services{}, ways: map[string]*ways{}, files: certificateFiles{}}
	hosts, err := s.Registration.EntranceHosts()
	e.hosts = hosts
	e.note(err, "the Config of %s", s.Registration.ID)
	behind := map[string]*upstream{}
	for _, u := range s.Upstreams {
		if u.Chain == nil {
			continue
		}
		name, limited := u.DestinationName, *u
		bounds, health := limits(name)
		limited.Config = map[string]any{"limits": bounds, "passive_health_check": health}
		if slices.ContainsFunc(u.Chain.EnvoyExtensions, isFunction) {
			limited.Endpoints = map[string][]state.Endpoint{}
			for id := range u.Chain.Targets {
				limited.Endpoints[id] = []state.Endpoint{}
			}
			e.note(errors.New("only Envoy can invoke an AWS Lambda function"), "the gateway does not route to %q", name)
		}
		up := p.behind[name]
		if up == nil {
			up = &upstream{p: p, name: name}
		}
		if !e.note(up.set(p.who, &limited), "the gateway does not route to %q", name) {
			behind[name], e.ways[name] = up, up.now.Load()
		}
	}
	p.behind = behind
	if port := s.Registration.Port; port != 0 && !slices.Contains(ports, port) {
		e.listen(port, func(service) (service, error) { return ready{}, nil })
	}
	return e, nil
}

func isFunction(x entry.EnvoyExtension) bool { return x.Name == "builtin/aws/lambda" }

// note remembers what the gateway cannot do, and tells whether there is anything.
func (e *entrances) note(err error, what string, args ...any) bool {
	if err != nil {
		e.failed = append(e.failed, fmt.Errorf("%s: %w", fmt.Sprintf(what, args...), err))
	}
	return err != nil
}

// listen wants a port at each host of the gateway.
func (e *entrances) listen(port int, change func(old service) (service, error)) {
	for _, at := range uncovered(atPort(e.hosts, port)) {
		e.wanted[at] = change
	}
}

// add opens a port, if it leads anywhere.
func (e *entrances) add(port int, g *gate) {
	if g.hosts.Empty() && e.ways[g.service] == nil {
		return
	}
	g.behind, g.ways, g.normalization = e.p.behind, e.ways, newNormalization(e.s)
	g.headers = cmp.Or(g.headers, e.p.gatewayHeaders(0))
	e.listen(port, func(old service) (service, error) {
		next, ok := old.(*entrance)
		if !ok || next.now.Load().terms != g.terms {
			next = &entrance{p: e.p}
		}
		next.now.Store(g)
		return next, nil
	})
}

// clientVersions are those of TLS. Clients outside the mesh may be old, so an entry can allow what no proxy needs.
var clientVersions = map[string]uint16{"TLSv1_0": tls.VersionTLS10, "TLSv1_1": tls.VersionTLS11,
	"TLSv1_2": tls.VersionTLS12, "TLSv1_3": tls.VersionTLS13}

// chooser finds the certificate for a client.
type chooser = func(*tls.ClientHelloInfo) (*tls.Certificate, error)

// encrypt has clients speak TLS. The usual ciphers are those of Envoy, which has fewer than Go.
func (g *gate) encrypt(s *entry.TLSSettings, certificate chooser) {
	g.encryption = fmt.Sprint(*s)
	g.tls = &tls.Config{GetCertificate: certificate, NextProtos: protocolNames(g.protocol),
		MinVersion: clientVersions[s.TLSMinVersion], MaxVersion: clientVersions[s.TLSMaxVersion]}
	for _, c := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		usual := strings.HasPrefix(c.Name, "TLS_ECDHE_") &&
			(strings.Contains(c.Name, "_GCM_") || strings.Contains(c.Name, "_CHACHA20_"))
		if len(s.CipherSuites) == 0 && usual || slices.Contains(s.CipherSuites, c.Name) {
			g.tls.CipherSuites = append(g.tls.CipherSuites, c.ID)
		}
	}
}

// secured is a connection of a client that speaks TLS. The HTTP server is not to know that it is one of crypto/tls.
type secured struct{ net.Conn }

// NetConn is the connection below.
func (s secured) NetConn() net.Conn { return s.Conn }

func (e *entrance) connect(l *listener, raw *guarded) {
	g, c := e.now.Load(), net.Conn(raw)
	if g.tls != nil {
		t := tls.Server(raw, g.tls)
		ctx, cancel := context.WithTimeout(l.ctx, handshakeTimeout)
		err := t.HandshakeContext(ctx)
		if cancel(); err != nil {
			if !errors.Is(err, io.EOF) { // health checks leave without a word
				e.p.metrics.refused.WithLabelValues("tls").Inc()
				e.p.log.Warn("client refused", "address", raw.RemoteAddr(), "error", err)
			}
			raw.Close()
			return
		}
		c = t
	}
	switch {
	case !entry.SpeaksHTTP(g.protocol):
		g.behind[g.service].carry(l, c, "")
	case g.tls != nil:
		l.http(secured{c})
	default:
		l.http(c)
	}
}

// ServeHTTP passes a request on to the service that its host and its form lead to.
func (e *entrance) ServeHTTP(w http.ResponseWriter, r *http.Request) { e.p.logged("", w, r, e.serve) }

func (e *entrance) serve(w http.ResponseWriter, r *http.Request) {
	g := e.now.Load()
	if g.server != nil && *g.server != "" {
		w.Header().Set("Server", *g.server)
	}
	if !fits(w, r, g.headers) || !g.normalization.apply(w, r) {
		return
	}
	delete(r.Header, clientCert)
	if r.Header["X-Forwarded-Proto"] == nil {
		r.Header.Set("X-Forwarded-Proto", map[bool]string{false: "http", true: "https"}[g.tls != nil])
	}
	route, ok := g.hosts.Find(r.Host)
	if !ok || r.Method == http.MethodConnect || r.URL.Path == "*" {
		e.p.refuse(w, r, errNoRoute)
		return
	}
	service, way, err := route(r)
	if err == nil && g.ways[service] == nil {
		err = &noInstance{service}
	}
	if err != nil {
		e.p.refuse(w, r, err)
		return
	}
	noted(w, func(r *record) { r.service = service })
	if g.server != nil {
		way.ResponseHeaders = &entry.HeaderModifiers{Remove: []string{"Server"}}
	}
	way.Fill = func(text string) string { return e.p.filled(text, r, service) }
	g.behind[service].follow(w, r, g.ways[service], way)
}

func (e *entrance) mostHeaders() int { return e.now.Load().headers }

// ready answers health checks, as the Envoy of an ingress gateway does.
type ready struct{}

func (ready) connect(l *listener, c *guarded) { l.http(c) }

func (ready) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/ready" {
		http.NotFound(w, r)
		return
	}
	io.WriteString(w, "LIVE\n")
}
