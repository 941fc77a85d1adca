package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
	"unicode"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/catalog/acl"
	"concord/transport"
	"concord/transport/tcp"
)

const (
	// handshakePatience is how long a reload or the doctor waits for servers that do not respond.
	handshakePatience = 3 * time.Second
	// handshakeTries is more than one, because a server that refuses may reset the connection before its alert is read.
	handshakeTries = 3
)

// partner is a server that this agent opens connections to.
type partner struct {
	addr       transport.Addr
	datacenter string // empty: this one
	class      transport.Class
}

// partners are the other servers that gossip takes for alive.
func (a *Agent) partners(ctx context.Context) (all []partner, err error) {
	own, class := &a.cfg.Node, transport.RPC
	if own.Server {
		class = transport.Raft
	}
	err = a.runner.Call(ctx, func(n *node.Node) {
		for _, addr := range n.Servers() {
			if addr != own.RPCAddr {
				all = append(all, partner{addr, "", class})
			}
		}
		for _, m := range n.WANMembers() {
			if dc := m.Tags["dc"]; m.State.IsLive() && dc != own.Datacenter {
				addr := net.JoinHostPort(m.Addr.Addr().String(), m.Tags["port"])
				all = append(all, partner{transport.Addr(addr), dc, transport.RPC})
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// shakeHands opens a connection, and tells why either side refuses the other's certificate; nil: neither is seen to.
func (a *Agent) shakeHands(ctx context.Context, p partner) error {
	for try := 0; try < handshakeTries && ctx.Err() == nil; try++ {
		shown, err := a.sockets.server.Inspect(p.addr, p.datacenter, p.class)
		switch {
		case errors.Is(err, tcp.ErrCertificate):
			return err
		case err != nil:
			continue
		case a.cfg.Node.Server && len(shown.PeerCertificates) > 0: // it dials this server with the same certificate
			if err := a.certs.Admits(p.class, shown); err != nil {
				return fmt.Errorf("this server refuses the connections that the other one opens: %w", err)
			}
		}
		break
	}
	return nil
}

// failingHandshakes tries a new connection to each server, because those that are open outlive their certificates. It
// does not count connections that others fail to open, because anybody can open one.
func (a *Agent) failingHandshakes(ctx context.Context) ([]endpoint.Handshake, error) {
	failing := []endpoint.Handshake{}
	if a.cfg.TLS.Enroll && a.awaitsCertificate() {
		return failing, nil
	}
	partners, err := a.partners(ctx)
	if err != nil {
		return nil, err
	}
	note := func(p partner, why error) {
		open, left := a.sockets.server.Lasting(p.addr)
		if p.datacenter != "" && a.cfg.Federation.Enabled { // connections at that address are with a host of this datacenter
			open, left = false, 0
		}
		failing = append(failing, endpoint.Handshake{Server: string(p.addr), Error: printable(why), Open: open,
			SecondsLeft: int64((left + time.Second - 1) / time.Second)})
	}
	ctx, cancel := context.WithTimeout(ctx, handshakePatience)
	defer cancel()
	type result struct {
		with partner
		err  error
	}
	results := make(chan result, len(partners))
	for _, p := range partners {
		go func() { results <- result{p, a.shakeHands(ctx, p)} }()
	}
	for range partners {
		select {
		case r := <-results:
			if r.err != nil {
				note(r.with, r.err)
			}
		case <-ctx.Done():
		}
	}
	if len(failing) == 0 {
		if err := a.refusedByCallers(len(partners) == 0); err != nil {
			note(partner{}, err)
		}
	}
	slices.SortFunc(failing, func(a, b endpoint.Handshake) int { return strings.Compare(a.Server, b.Server) })
	return failing, nil
}

// refusedByCallers tells why others cannot replace the connections that they have opened to this server; nil: nothing
// shows that. A server that is alone has nobody to try its certificate with, so its own verdict counts.
func (a *Agent) refusedByCallers(alone bool) error {
	if hosts := a.sockets.server.Holdouts(); len(hosts) > 0 {
		return fmt.Errorf("%d of them, such as the one at %v, cannot replace their connections since the reload, and log why",
			len(hosts), hosts[0])
	}
	if _, left := a.sockets.server.Lasting(""); alone && a.cfg.Node.Server && left > 0 {
		return a.certs.Rehearse(true)
	}
	return nil
}

// printable makes an error fit for a header and a terminal, although it may quote a certificate.
func printable(err error) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, err.Error())
}

func (a *Agent) usesTLS() bool {
	incoming, _ := a.certs.Incoming()
	return incoming != nil || a.certs.Outgoing("") != nil
}

// Handshakes implements endpoint.Agent.
func (c *authorizedAgent) Handshakes(ctx context.Context) ([]endpoint.Handshake, error) {
	if err := c.needAgent(ctx, acl.Read); err != nil {
		return nil, err
	}
	if !c.agent.usesTLS() {
		return []endpoint.Handshake{}, nil
	}
	return c.agent.failingHandshakes(ctx)
}

// warnOfOwnCertificate logs and returns a warning if this agent would refuse its own certificate. That is no error,
// because the others may trust it.
func (a *Agent) warnOfOwnCertificate() []string {
	err := a.certs.Rehearse(a.cfg.Node.Server)
	if err == nil {
		return nil
	}
	a.log.Warn("agent: this agent's own TLS settings refuse its certificate, so other agents may refuse it too: "+
		"correct cert_file or ca_file, and reload", "error", err)
	return []string{"This agent's own TLS settings refuse its certificate, so other agents may refuse it too (" +
		printable(err) + "). Correct cert_file or ca_file, and reload."}
}

// warnOfHandshakes logs and returns a warning for each server with which a new connection fails.
func (a *Agent) warnOfHandshakes(ctx context.Context) (warnings []string) {
	failing, _ := a.failingHandshakes(ctx) // an agent that stops has nothing to warn of
	for _, h := range failing {
		a.log.Warn("agent: TLS handshakes fail since the reload: run 'doctor' before you change another agent",
			"problem", h.Describe("this agent"))
		warnings = append(warnings, h.Describe("this agent")+" Run 'doctor' before you change another agent.")
	}
	return warnings
}
