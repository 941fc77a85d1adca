package checks

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"concord/catalog"
	"concord/internal/subprocess"
	"concord/node/local"
	"concord/transport/network"
)

const (
	userAgent      = "Concord Health Check"
	accept         = "text/plain, text/*, */*"
	maxHeaderBytes = 64 << 10
	maxBody        = 256 << 10 // read at most; the end of that is the output
)

// httpProbe passes if the answer is 2xx and warns if it is 429, Too Many Requests
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#http-checks).
type httpProbe struct {
	def    *local.CheckDefinition
	method string
	client *http.Client
}

func newHTTP(def *local.CheckDefinition, cfg *Config) probe {
	p := &httpProbe{def: def, method: def.Method}
	if p.method == "" {
		p.method = http.MethodGet
	}
	// Use no proxy, whatever the agent's environment says: the check is about the service at its address.
	p.client = &http.Client{CheckRedirect: sameServer, Transport: &http.Transport{
		DialContext:            dialer(cfg).DialContext,
		TLSClientConfig:        tlsConfig(def, cfg),
		DisableKeepAlives:      true, // a service that takes no new connections is not healthy
		MaxResponseHeaderBytes: maxHeaderBytes,
	}}
	if def.DisableRedirects {
		p.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return p
}

// maxRedirects bounds how many redirects of a service the check follows.
const maxRedirects = 5

// errElsewhere tells why the check did not follow a redirect.
var errElsewhere = errors.New("the redirect leads to another server, which is not followed: check that one by its own address")

// sameServer follows redirects within the server that the definition names, and from HTTP to HTTPS of the same host.
// The agent can reach more servers than others can. A service must not lead it to them, because everyone can read the
// answer in the check's output.
func sameServer(next *http.Request, before []*http.Request) error {
	from, to := before[0].URL, next.URL
	switch {
	case from.Hostname() != to.Hostname(), from.Host != to.Host && (from.Scheme != "http" || to.Scheme != "https"):
		return errElsewhere
	case len(before) > maxRedirects:
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	return nil
}

func tlsConfig(def *local.CheckDefinition, cfg *Config) *tls.Config {
	if cfg.TLS != nil {
		if own := cfg.TLS(def.TLSServerName, def.TLSSkipVerify); own != nil {
			return own
		}
	}
	return &tls.Config{ServerName: def.TLSServerName, InsecureSkipVerify: def.TLSSkipVerify, MinVersion: tls.VersionTLS12}
}

func (p *httpProbe) run(ctx context.Context) (status, output string) {
	req, err := p.request(ctx)
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	resp, err := p.client.Do(req)
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	body := subprocess.Tail{Max: p.def.OutputMaxSize}
	_, err = io.Copy(&body, io.LimitReader(resp.Body, maxBody))
	output = fmt.Sprintf("HTTP %s %s: %s Output: %s", p.method, req.URL.Redacted(), resp.Status,
		strings.ToValidUTF8(string(body.Kept), "\uFFFD"))
	if err != nil {
		return catalog.HealthCritical, fmt.Sprintf("%s (%v)", output, err)
	}
	switch {
	case resp.StatusCode >= 200 && resp.StatusCode <= 299:
		return catalog.HealthPassing, output
	case resp.StatusCode == http.StatusTooManyRequests:
		return catalog.HealthWarning, output
	}
	return catalog.HealthCritical, output
}

func (p *httpProbe) request(ctx context.Context) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, p.method, p.def.HTTP, strings.NewReader(p.def.Body))
	if err != nil {
		return nil, err
	}
	for name, values := range p.def.Header {
		req.Header[http.CanonicalHeaderKey(name)] = values
	}
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host
	}
	if req.Header.Get("User-Agent") == "" {
		req.Header.Set("User-Agent", userAgent)
	}
	if req.Header.Get("Accept") == "" {
		req.Header.Set("Accept", accept)
	}
	return req, nil
}

// tcpProbe passes if a connection can be made
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#tcp-checks).
type tcpProbe struct {
	addr string
	dial dialFunc
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// plain opens connections to any address, without TLS.
func (c *Config) plain() network.Dialer { return network.Dialer{Network: c.Network} }

func newTCP(def *local.CheckDefinition, cfg *Config) probe {
	dialer := cfg.plain()
	if def.TCPUseTLS {
		dialer.TLS = tlsConfig(def, cfg)
	}
	return &tcpProbe{def.TCP, dialer.DialContext}
}

func (p *tcpProbe) run(ctx context.Context) (status, output string) {
	conn, err := p.dial(ctx, "tcp", p.addr)
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	_ = conn.Close()
	return catalog.HealthPassing, fmt.Sprintf("TCP connect %s: Success", p.addr)
}

// udpProbe sends an empty datagram and waits for any answer
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#udp-checks).
type udpProbe struct {
	addr string
	dial dialFunc
}

func newUDP(def *local.CheckDefinition, cfg *Config) probe {
	return udpProbe{def.UDP, cfg.plain().DialContext}
}

func (p udpProbe) run(ctx context.Context) (status, output string) {
	conn, err := p.dial(ctx, "udp", p.addr)
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err = conn.Write(nil); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	switch {
	case ctx.Err() != nil:
		return catalog.HealthCritical, fmt.Sprintf("UDP %s: no answer came in time", p.addr)
	case err != nil:
		return catalog.HealthCritical, err.Error()
	}
	return catalog.HealthPassing, fmt.Sprintf("UDP connect %s: Success", p.addr)
}
