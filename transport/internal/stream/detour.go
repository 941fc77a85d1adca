package stream

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"concord/transport"
)

// Detours lead to the peers of other datacenters through gateways. tcp.Detours explains the methods.
type Detours interface {
	To(ctx context.Context, datacenter string, addr transport.Addr) (Detour, error)
	Silent(gateway string)
}

// Detour is the way to one peer.
type Detour struct {
	Gateways []string
	Name     string
}

// gatewayNames is an Encryption that knows the names of servers at gateways. certs.Store explains the methods.
type gatewayNames interface {
	AtConsulGateways(name, datacenter string) string
	ThroughGateway(name string) bool
}

var (
	errNoGateway    = errors.New("no gateway is known")
	errPlainGateway = errors.New("gateways only forward TLS, and verify_outgoing is disabled")
)

// connectAround opens a connection through the first gateway that leads to the peer. A gateway that refuses says
// nothing about the peer, so the error does not wrap the gateway's.
func (p *peer) connectAround(version byte) (*conn, error) {
	way, err := p.t.cfg.Detours.To(p.t.ctx, p.key.dc, p.key.addr)
	if err == nil && len(way.Gateways) == 0 {
		err = errNoGateway
	}
	for _, gateway := range way.Gateways {
		c, failure := p.connectThrough(gateway, way.Name, version)
		if failure == nil {
			c.gateway, c.name = gateway, way.Name
			return c, nil
		} else if errors.Is(failure, errEnded) {
			return nil, failure
		}
		if op := new(net.OpError); errors.Is(failure, os.ErrDeadlineExceeded) || errors.As(failure, &op) && op.Op == "dial" {
			p.t.cfg.Detours.Silent(gateway)
		}
		err = errors.Join(err, fmt.Errorf("gateway %s: %v", gateway, failure))
		if refusesCertificate(failure) && !errors.Is(err, ErrCertificate) { // TLS ends at the peer, and not at the gateway
			err = errors.Join(err, ErrCertificate)
		}
	}
	if p.t.ctx.Err() == nil {
		p.t.log.Warn("transport: cannot reach a server of another datacenter through any gateway",
			"datacenter", p.key.dc, "to",
			way.Name, "error", err)
	}
	return nil, err
}

// connectThrough asks one gateway for the peer. Nothing tells whether a gateway runs at Consul's agent, but all close a
// connection for a name that they do not know. Consul's name is then tried in TLS. The hello keeps the first name.
func (p *peer) connectThrough(gateway, name string, version byte) (*conn, error) {
	c, err := p.connectAt(gateway, name, name, version)
	names, ok := p.t.cfg.TLS.(gatewayNames)
	if ok && errors.Is(err, errTLS) && !timedOut(err) && !refusesCertificate(err) {
		if other := names.AtConsulGateways(name, p.key.dc); other != name {
			return p.connectAt(gateway, other, name, version)
		}
	}
	return c, err
}

// identify tells who has sent a hello. A gateway's name there counts like one in TLS, which may have to be the name that
// the agents of concord.7 ask for too.
func (t *Transport) identify(h *hello, peer tls.ConnectionState) (transport.Identity, error) {
	if names, ok := t.cfg.TLS.(gatewayNames); ok && names.ThroughGateway(string(h.to)) {
		peer.ServerName = string(h.to)
	}
	return t.cfg.TLS.Identify(h.class, peer)
}

// watch closes a connection if its gateway hangs, so that the next one takes another gateway. The machine of such a
// gateway goes on to acknowledge data, and many messages have no answer anyway. So while the connection is used and
// brings nothing, a second one has to show that the way is open.
func (p *peer) watch(ctx context.Context, c *conn) {
	every := p.t.cfg.HelloTimeout
	tick := time.NewTicker(every)
	defer tick.Stop()
	for tried := int64(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		sent, heard := c.sent.Load(), c.heard.Load()
		if sent == tried || p.t.now()-heard < int64(every) {
			continue
		}
		tried = sent
		second, err := p.connectThrough(c.gateway, c.name, versionOf(p.key.class))
		if err == nil {
			p.t.goodbye(second, every)
			p.t.drop(second)
		} else if timedOut(err) && c.heard.Load() == heard {
			p.t.log.Warn("transport: a gateway stopped responding, trying the others", "gateway", c.gateway,
				"to", c.name)
			p.t.cfg.Detours.Silent(c.gateway)
			c.Close()
			return
		}
	}
}

func timedOut(err error) bool {
	var e net.Error
	return errors.As(err, &e) && e.Timeout()
}

// askingFor returns settings that ask for a name. They still verify the certificate of a server of the peer's
// datacenter, which need not have that name.
func askingFor(name string, usual *tls.Config) *tls.Config {
	c := usual.Clone()
	c.ServerName = name
	return c
}
