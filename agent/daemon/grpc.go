package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"

	dnsapi "concord/agent/api/dns"
	grpcapi "concord/agent/api/grpc"
	"concord/agent/mesh/peering"
	"concord/agent/wire"
	"concord/internal/descriptors"
	"concord/transport/network"
)

// GRPCListener is where the gRPC API listens for one kind of connections.
type GRPCListener struct {
	Addrs []string // "host:port"; none: not at all
	// Given says that the user chose the port. Otherwise the agent does without, if another program has the port.
	Given bool
}

// port is the one that others are told; 0: none.
func (d *GRPCListener) port() int {
	if len(d.Addrs) == 0 {
		return 0
	}
	_, port, _ := net.SplitHostPort(d.Addrs[0])
	n, _ := strconv.Atoi(port)
	return n
}

// listenGRPC listens on the ports of the gRPC API, before others are told of them. grpcDoor then answers.
func (a *Agent) listenGRPC() error {
	for _, d := range []struct {
		at     *GRPCListener
		name   string
		secure *tls.Config
	}{{&a.cfg.GRPC, "grpc", nil}, {&a.cfg.GRPCTLS, "grpc-tls", a.secureGRPC()}} {
		var open []net.Listener
		for _, addr := range d.at.Addrs {
			l, err := a.network().Listen(addr, network.Options{})
			if err == nil {
				a.onClose(func() error { l.Close(); return nil }) // the server may have closed it
				open = append(open, l)
				continue
			}
			advice := listenAdvice(err, "choose another port with -"+d.name+"-port, or -1 for none")
			if err = fmt.Errorf("cannot listen for gRPC on %s: %w: %s", addr, err, advice); d.at.Given {
				return err
			}
			a.log.Warn("agent: gRPC is disabled, because its default port is unavailable", "error", err)
			d.at.Addrs = nil
			break
		}
		if len(d.at.Addrs) > 0 {
			a.grpc = append(a.grpc, grpcListeners{all: open, secure: d.secure})
		}
	}
	a.cfg.Node.GRPCPort, a.cfg.Node.GRPCTLSPort = a.cfg.GRPC.port(), a.cfg.GRPCTLS.port()
	return nil
}

// secureGRPC is for gRPC with TLS. Other clusters come to the same port, and get a certificate that they know.
func (a *Agent) secureGRPC() *tls.Config {
	c := a.certs.GRPC()
	if a.peers == nil {
		return c
	}
	usual := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if peering.Takes(hello.ServerName, hello.SupportedProtos...) {
			return a.peers.TLS(hello)
		}
		return usual(hello)
	}
	return c
}

// grpcListeners are those of one kind of connections.
type grpcListeners struct {
	all    []net.Listener
	secure *tls.Config
	server *grpcapi.Server
}

// grpcBackend is this agent for the gRPC API.
type grpcBackend struct {
	agent *Agent
	dns   *dnsapi.Server
	own   dnsapi.Backend // asks with the agent's token for DNS
}

func (b grpcBackend) Client(ctx context.Context, secret string) (string, error) {
	rights, err := b.agent.as(secret).rights(ctx)
	if err != nil {
		return "", err
	}
	return rights.Accessor, nil
}

func (b grpcBackend) Do(ctx context.Context, secret string, req *wire.Request) *wire.Response {
	c := b.agent.as(secret)
	c.from = grpcapi.OriginOf(ctx)
	return c.Do(ctx, req)
}

func (b grpcBackend) Own(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Origin = grpcapi.OriginOf(ctx); b.agent.cfg.Node.Server {
		req.Trusted = true
		return b.agent.Do(ctx, req)
	}
	return asker{b.agent, func(t *Tokens) string { return t.Agent }}.Do(ctx, req)
}

func (b grpcBackend) Lookup(secret string, question []byte, client string, tcp bool) ([]byte, error) {
	if secret == "" {
		return b.dns.Answer(b.own, question, client, tcp)
	}
	return b.dns.Answer(b.agent.asks(func(*Tokens) string { return secret }), question, client, tcp)
}

// shownRejections bounds those that /v1/agent/self describes. One bad config entry can affect every proxy.
const shownRejections = 3

// addRejectionStats tells doctor which proxies reject their configuration, if any do.
func (a *Agent) addRejectionStats(stats map[string]string) {
	if all := a.rejections.List(); len(all) > 0 {
		stats["proxies_rejecting"] = strconv.Itoa(len(all))
		stats["proxy_rejections"] = strings.Join(all[:min(len(all), shownRejections)], "; ")
	}
}

// serveGRPC begins to answer at the ports.
func (a *Agent) serveGRPC(dns *dnsapi.Server, own dnsapi.Backend) {
	for i, g := range a.grpc {
		cfg := a.cfg.GRPCConfig
		cfg.Datacenter, cfg.MaxConns, cfg.Descriptors = a.cfg.Node.Datacenter, descriptors.Own().GRPC, a.conns
		cfg.Rejections = &a.rejections
		if a.peers != nil {
			cfg.Other = a.peers.Take
		}
		s := grpcapi.New(cfg, grpcBackend{a, dns, own}, g.secure, a.log)
		a.grpc[i].server = s
		a.onClose(func() error { return s.Close(a.closing()) })
		for _, l := range g.all {
			go func() {
				if err := s.Serve(l); err != nil {
					a.log.Error("agent: the gRPC API stopped", "address", l.Addr().String(), "error", err)
				}
			}()
			a.log.Info("agent: Started gRPC listeners", "address", l.Addr().String(), "tls", g.secure != nil)
		}
	}
}
