package daemon

import (
	"context"
	"strings"
	"time"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/peering"
	"concord/agent/node"
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// ConnectConfig is about the certificates of services.
type ConnectConfig struct {
	Enabled bool
	// Primary is the datacenter that has the root of the certificate authority.
	Primary string
	// Provider and Settings are those of a new cluster.
	Provider string
	Settings map[string]any
	// TokenDirs is the key token_dirs.
	TokenDirs string
}

// openAuthority prepares the part of this agent in the certificate authority. It works once the node runs.
func (a *Agent) openAuthority() error {
	a.roots = authority.NewRoots(a.ctx, asker{a, func(t *Tokens) string { return t.Agent }})
	a.leafs = authority.NewLeafs(a, a.roots)
	c := a.cfg.Connect
	if a.cfg.Node.Server && (c.Enabled || a.enrolls()) {
		a.keeper = authority.NewKeeper(authority.Config{Datacenter: a.cfg.Node.Datacenter, Primary: c.Primary,
			TokenDirs: c.TokenDirs,
			Domains:   []string{a.cfg.DNS.Domain, a.cfg.DNS.AltDomain}, Provider: c.Provider, Settings: c.Settings,
			Leads:   func() bool { return a.runner.Leads() },
			Token:   asker{a, func(t *Tokens) string { return t.Replication }}.fingerprint,
			Follows: a.followsPrimary, Checked: a.noteCATrouble, Consul: a.formerConsul,
			Changed: a.trustAuthority, Datacenters: a.knownDatacenters, Network: a.cfg.Network, Log: a.log}, a)
	}
	if a.keeper != nil && a.cfg.HTTP.Peering {
		a.peers = peering.New(a.ctx, peering.Config{Datacenter: a.cfg.Node.Datacenter, Sign: a.keeper.SignServer,
			Leads: func() bool { return a.runner.Leads() }, Behind: a.stateIsOld,
			Self:      func() string { return string(a.cfg.Node.RPCAddr) },
			Addresses: a.peerAddresses, Network: a.cfg.Network, Log: a.log}, a)
	}
	return nil
}

// noteCATrouble is authority.Config.Checked.
func (a *Agent) noteCATrouble(t wire.CATrouble) {
	if last := a.caTrouble.Swap(&t); last == nil || *last != t {
		_ = a.runner.Call(a.ctx, func(n *node.Node) { n.SetCATrouble(t) }) // it fails only when the agent stops
	}
}

func (a *Agent) stateIsOld() bool {
	age, _ := a.runner.StateAge()
	return age >= forward.MaxAge
}

func (a *Agent) knownDatacenters(ctx context.Context) ([]string, error) {
	var known []string
	if err := a.runner.Call(ctx, func(n *node.Node) { known = n.Datacenters() }); err != nil {
		return nil, err
	}
	return known, nil
}

// enrolls tells whether this server gives certificates to client agents.
func (a *Agent) enrolls() bool { return a.cfg.TLS.Enrolls || a.cfg.TLS.Introduces }

// trustAuthority lets client agents in whose certificates any server of the cluster has signed.
func (a *Agent) trustAuthority(now *catalog.Authority) error {
	if !a.enrolls() {
		return nil
	}
	var all strings.Builder
	for _, r := range authority.Reported(now.Roots) {
		all.WriteString(r.RootCert)
	}
	return a.certs.TrustClients([]byte(all.String()))
}

// certify carries out a procedure of the certificate authority, of the connections to other clusters, or of keyrings.
func (a *Agent) certify(ctx context.Context, t node.CertifyTask) *wire.Response {
	request := t.Procedure
	switch p := request.(type) {
	case *wire.Clients:
		return a.tellClients(ctx, t.Token, p)
	case *wire.Copies:
		return a.actOnCopies(ctx, t.Token, p)
	case *wire.ListAllKeys:
		return a.keyringForClient(ctx, t.Token, p.Sealed, false)
	case *wire.ChangeAllKeys:
		return a.keyringForClient(ctx, t.Token, p.Sealed, true)
	}
	if a.keeper == nil {
		return &wire.Response{Code: wire.Refused, Err: "Connect must be enabled in order to use this endpoint"}
	}
	switch request.(type) {
	case *wire.MakePeeringToken, *wire.EstablishPeering, *wire.PeerLinks:
		if a.peers == nil {
			return &wire.Response{Code: wire.Refused, Err: "peering must be enabled to use this endpoint"}
		}
		return a.peers.Do(ctx, request)
	}
	return a.keeper.Certify(ctx, request)
}

// peerAddresses are where other clusters reach the servers.
func (a *Agent) peerAddresses(ctx context.Context) (all []string, err error) {
	err = a.runner.Call(ctx, func(n *node.Node) { all = n.PeerAddresses() })
	return all, err
}

// Roots implements endpoint.Agent. Everybody may know them.
func (c *authorizedAgent) Roots(ctx context.Context, after uint64, wait time.Duration) (authority.RootList, error) {
	return c.agent.roots.Get(ctx, after, wait)
}

// Leaf implements endpoint.Agent. The agent may have the certificate already, and the client may have waited for it. So
// each client needs the permission, before and after.
func (c *authorizedAgent) Leaf(ctx context.Context, service string, after uint64, wait time.Duration) (
	leaf *authority.Leaf, known bool, err error) {
	if err := c.need(ctx, acl.Service, acl.Write, service); err != nil {
		return nil, false, err
	}
	if leaf, known, err = c.agent.leafs.Get(ctx, c.token, service, after, wait); err == nil && after > 0 {
		err = c.need(ctx, acl.Service, acl.Write, service)
	}
	if err != nil {
		return nil, false, err
	}
	return leaf, known, nil
}
