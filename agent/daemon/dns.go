package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"concord/agent/api/call"
	dnsapi "concord/agent/api/dns"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/descriptors"
)

// openDNS serves DNS at each of its addresses. The gRPC API answers DNS, too.
func (a *Agent) openDNS() error {
	cfg, err := a.dnsConfig(a.cfg.DNS)
	if err != nil {
		return err
	}
	a.inForce.DNS.Recursors = cfg.Recursors // during a restart, the system may find no name without this agent
	asked := a.withStaleAnswers(a.asks(func(t *Tokens) string { return t.DNS }))
	a.dnsOverGRPC = dnsapi.New(cfg, asked, a.log)
	a.serveGRPC(a.dnsOverGRPC, asked)
	for _, addr := range a.cfg.DNSAddrs {
		d := dnsapi.New(cfg, asked, a.log)
		if err := d.Listen(addr); err != nil {
			advice := listenAdvice(err, "choose another port with -dns-port, or -1 for none")
			return fmt.Errorf("cannot listen for DNS on %s: %w: %s", addr, err, advice)
		}
		a.dns = append(a.dns, d)
		a.onClose(func() error { return d.Close(a.closing()) })
		a.log.Info("agent: Started DNS server", "address", addr, "network", "udp")
		a.log.Info("agent: Started DNS server", "address", addr, "network", "tcp")
	}
	return nil
}

// dnsConfig completes a configuration with what the agent knows. The domains stay as they were at the start.
func (a *Agent) dnsConfig(cfg dnsapi.Config) (dnsapi.Config, error) {
	shares, listeners := descriptors.Own(), max(1, len(a.cfg.DNSAddrs))
	cfg.Datacenter, cfg.NodeName, cfg.Network = a.cfg.Node.Datacenter, a.cfg.Node.Name, a.cfg.Network
	cfg.Domain, cfg.AltDomain, cfg.TranslateWAN = a.cfg.DNS.Domain, a.cfg.DNS.AltDomain, a.cfg.DNS.TranslateWAN
	cfg.MaxConns, cfg.MaxRecursions, cfg.Descriptors = shares.DNS/listeners, shares.Recursions/listeners, a.conns
	if a.cfg.Node.Server {
		cfg.Unread = a.countUnread
	}
	var err error
	cfg.Recursors, err = a.recursors(cfg.Recursors)
	return cfg, err
}

// asks returns what answers DNS with a token.
func (a *Agent) asks(token func(*Tokens) string) dnsapi.Backend {
	return cachedAnswers{asker{a, token}}
}

// cachedAnswers lets the agent's cache answer what DNS reads, while dns_config.use_cache is set.
type cachedAnswers struct{ asker }

// Do answers a request.
func (c cachedAnswers) Do(ctx context.Context, req *wire.Request) *wire.Response {
	cfg := c.live.Load()
	if req.Read == nil || !cfg.Cache.DNS {
		return c.asker.Do(ctx, req)
	}
	// The cache follows an answer with the token of the moment. Another token gets answers of its own.
	now := &authorizedAgent{agent: c.Agent, token: c.fingerprint()}
	sees, err := now.PermissionsKey(ctx)
	var denied *catalog.Denied
	switch {
	case errors.As(err, &denied):
		return &wire.Response{Code: wire.Denied, Err: err.Error()}
	case errors.Is(err, wire.ErrBusy):
		return &wire.Response{Code: wire.Busy, Err: err.Error()}
	case err != nil:
		return &wire.Response{Code: wire.Failed, Err: err.Error()}
	}
	want := call.Freshness{MaxAge: cfg.Cache.DNSMaxAge}
	if req.Read.Consistency != wire.Stale { // DNS asks so after an answer beyond max_stale, and must not get it again
		want = want.Prefer(cfg.DNS.MaxStale)
	}
	want.Checked = cfg.DNS.MaxStale
	resp, hit, _ := c.cache.Read(ctx, now, sees, req, want)
	if req.Token = now.token; hit {
		c.count(req, resp)
	}
	return resp
}

// recursors are the addresses of the recursors. Names are looked up only when the configuration is read: later, the
// system may ask this agent.
func (a *Agent) recursors(written []string) (out []string, err error) {
	ctx, cancel := context.WithTimeout(a.ctx, 10*time.Second)
	defer cancel()
	for _, addr := range written {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			host, port = addr, "53"
		}
		ips, err := a.network().LookupIP(ctx, host)
		if err != nil {
			return nil, fmt.Errorf("Invalid recursor address: %w", err)
		}
		out = append(out, net.JoinHostPort(ips[0].Unmap().String(), port))
	}
	return out, nil
}

// DNSAddr is where DNS listens first, nil if it does not.
func (a *Agent) DNSAddr() net.Addr {
	if len(a.dns) == 0 {
		return nil
	}
	return a.dns[0].Addr()
}
