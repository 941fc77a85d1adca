package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"concord/agent/api/audit"
	httpapi "concord/agent/api/http"
	"concord/agent/api/tracing"
	"concord/agent/node"
	"concord/internal/descriptors"
	"concord/transport/network"
)

// httpAPI is the HTTP API with its listeners.
type httpAPI struct {
	agent     *Agent
	server    *httpapi.Server
	listeners []net.Listener
}

// confirmed is an call.Confirmer. The cache gets it before the runner exists.
func (a *Agent) confirmed(ctx context.Context, datacenter string, probe bool) time.Time {
	return a.runner.Confirmed(ctx, datacenter, probe)
}

// httpConfig is the configuration of the HTTP API, with what follows from the agent's.
func (a *Agent) httpConfig() httpapi.Config {
	cfg, n := a.cfg.HTTP, &a.cfg.Node
	cfg.Datacenter, cfg.NodeName, cfg.DisableCoordinates = n.Datacenter, n.Name, !n.LAN.Swim.Coordinates
	cfg.Domains = []string{a.cfg.DNS.Domain, a.cfg.DNS.AltDomain}
	cfg.MaxConns, cfg.TempDir, cfg.Cache = descriptors.Own().HTTP, a.cfg.DataDir, a.cache
	cfg.DownPolicy, cfg.Network, cfg.Descriptors = string(a.cfg.ACL.Down), a.cfg.Network, a.conns
	cfg.Limits, cfg.Confirmed = a.budgets, a.confirmed
	if a.cfg.Secure {
		cfg.Credentials = issuedTokens()
	} else if n.ACL.Enabled { // a client agent does not know whether the servers have auto_config
		cfg.Credentials = introducedTokens()
	}
	if n.Server {
		cfg.Tally = a
	}
	return cfg
}

func openHTTP(a *Agent) (*httpAPI, error) {
	cfg, n := a.httpConfig(), &a.cfg.Node
	if len(a.cfg.Audit) > 0 {
		log, err := audit.Open(a.cfg.Audit, os.Stdout)
		if err != nil {
			return nil, err
		}
		a.onClose(log.Close)
		cfg.Audit = log
	}
	if to := a.cfg.Tracing; to.Endpoint != "" {
		to.Node, to.Datacenter, to.Version = n.Name, n.Datacenter, node.Release(n.Build)
		if tracer, err := tracing.Open(to, network.Dialer{Network: a.cfg.Network}.DialContext, a.log); err != nil {
			a.log.Error("agent: no traces are exported", "error", err)
		} else {
			a.onClose(tracer.Close)
			cfg.Tracer = tracer
		}
	}
	d := &httpAPI{agent: a, server: httpapi.New(cfg, a, a.log)}
	err := d.open(a.cfg.HTTPAddrs, a.cfg.HTTPSockets.Paths, nil)
	if err == nil && len(a.cfg.HTTPSAddrs)+len(a.cfg.HTTPSPaths) > 0 {
		secure, none := a.certs.HTTPS()
		if none != nil { // Consul starts, too: its own test harness sets the port without a certificate
			a.log.Warn("agent: no client can use the HTTPS API", "error", none)
		}
		err = d.open(a.cfg.HTTPSAddrs, a.cfg.HTTPSPaths, secure)
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// open listens on addresses and unix sockets, for HTTPS if there is a configuration for it.
func (d *httpAPI) open(addrs, paths []string, secure *tls.Config) error {
	name, flag := "HTTP", "-http-port"
	if secure != nil {
		name, flag = "HTTPS", "-https-port"
	}
	for _, addr := range addrs {
		l, err := d.agent.network().Listen(addr, network.Options{})
		if err != nil {
			advice := listenAdvice(err, "choose another port with "+flag+", or -1 for none")
			return fmt.Errorf("cannot listen for %s on %s: %w: %s", name, addr, err, advice)
		}
		d.serve(l, secure)
	}
	for _, path := range paths {
		l, err := d.agent.cfg.HTTPSockets.listen(path)
		if err != nil {
			return fmt.Errorf("cannot listen for %s on unix://%s: %w", name, path, err)
		}
		d.serve(l, secure)
	}
	return nil
}

func (d *httpAPI) serve(l net.Listener, secure *tls.Config) {
	addr, log, protocol := l.Addr(), d.agent.log, "http"
	if secure != nil {
		protocol = "https"
	}
	d.listeners = append(d.listeners, l)
	go func() {
		if err := d.server.Serve(l, secure); err != nil {
			log.Error("agent: the HTTP API stopped", "address", addr.String(), "error", err)
		}
	}()
	log.Info("agent: Starting server", "address", addr.String(), "network", addr.Network(), "protocol", protocol)
}

func (d *httpAPI) addr() net.Addr {
	if d == nil || len(d.listeners) == 0 {
		return nil
	}
	return d.listeners[0].Addr()
}

func (d *httpAPI) close() error {
	err := d.server.Close(d.agent.closing())
	for _, l := range d.listeners {
		l.Close() // The server has closed only those whose goroutine has begun to serve.
	}
	return err
}
