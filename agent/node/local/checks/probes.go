package checks

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/sys/subprocess"
	"concord/transport/network"
)

const (
	userAgent      = "Consul Health Check" // services match it, to let checks in or to keep them out of logs
	accept         = "text/plain, text/*, */*"
	maxHeaderBytes = 1 << 20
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
	server := newCheckedServer(def, cfg)
	// Use no proxy, whatever the agent's environment says: the check is about the service at its address.
	p.client = &http.Client{CheckRedirect: server.checkRedirect, Transport: &http.Transport{
		DialContext:            server.dial,
		TLSClientConfig:        tlsConfig(def, cfg, server.address.host),
		ForceAttemptHTTP2:      true,
		DisableKeepAlives:      true, // a service that takes no new connections is not healthy
		MaxResponseHeaderBytes: maxHeaderBytes,
	}}
	if def.DisableRedirects {
		p.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return p
}

func tlsConfig(def *local.CheckDefinition, cfg *Config, host string) *tls.Config {
	if cfg.TLS != nil {
		if own := cfg.TLS(host, def.TLSServerName, def.TLSSkipVerify); own != nil {
			return own
		}
	}
	return &tls.Config{ServerName: def.TLSServerName, InsecureSkipVerify: def.TLSSkipVerify, MinVersion: tls.VersionTLS12}
}

func hostOf(address string) string { return endpointOf(&url.URL{Host: address}).host }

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
	_, err = io.Copy(&body, resp.Body) // until the timeout at most
	output = fmt.Sprintf("HTTP %s %s: %s Output: %s", p.method, req.URL.Redacted(), resp.Status,
		strings.ToValidUTF8(string(body.Kept), "\uFFFD"))
	if err != nil { // the status decides, also if the body is a stream or is cut short
		output = fmt.Sprintf("%s (%v)", output, err)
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
	req.Header = header(p.def)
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

func header(def *local.CheckDefinition) http.Header {
	h := http.Header{}
	for name, values := range def.Header {
		h[http.CanonicalHeaderKey(name)] = values
	}
	return h
}

// tcpProbe passes if a connection can be made
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#tcp-checks).
type tcpProbe struct {
	protocol, addr, fallback string
	dial                     dialFunc
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// plain opens connections to any address, without TLS.
func (c *Config) plain() network.Dialer { return network.Dialer{Network: c.Network} }

func newTCP(def *local.CheckDefinition, cfg *Config) probe {
	protocol, dialer := "TCP", cfg.plain()
	if def.TCPUseTLS {
		protocol, dialer.TLS = "TCP+TLS", tlsConfig(def, cfg, hostOf(def.TCP))
	}
	return &tcpProbe{protocol, def.TCP, def.TCPFallback, dialer.DialContext}
}

func (p *tcpProbe) run(ctx context.Context) (status, output string) {
	addr := p.addr
	conn, err := p.dial(ctx, "tcp", addr)
	if err != nil && p.fallback != "" {
		addr = p.fallback
		conn, err = p.dial(ctx, "tcp", addr)
	}
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	_ = conn.Close()
	return catalog.HealthPassing, fmt.Sprintf("%s connect %s: Success", p.protocol, addr)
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
