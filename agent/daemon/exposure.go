package daemon

import (
	"fmt"

	"concord/agent/node"
)

// Exposed is node.Exposure.Exposed for a server with these settings. hasKey tells whether it has a gossip key.
func (c *Config) Exposed(hasKey bool) bool {
	rpc := &c.TLS.RPC
	return node.Exposure{Denies: c.Node.ACL.Enabled && !c.Node.ACL.Open, Loopback: c.Bind.IsLoopback(),
		GossipKey: hasKey && !c.Node.LAN.AcceptPlaintext, Waived: c.AllowStrangers,
		VerifyIncoming: rpc.VerifyIncoming, VerifyOutgoing: rpc.VerifyOutgoing,
		VerifyServerHostname: rpc.VerifyServerHostname, Enrolls: c.TLS.Enrolls}.Exposed()
}

// noteExposure tells the node whether this server is exposed. It stops the start only of a server that would have
// founded a cluster at once. Any other server may be meant to join a cluster, or to get a gossip key.
func (a *Agent) noteExposure(cfg *node.Config) error {
	hasKey := cfg.LAN.Keyring != nil
	cfg.Exposed, cfg.HasInitialState = cfg.Server && a.cfg.Exposed(hasKey), a.initial.state != nil
	if cfg.RefusesToFound() && cfg.Alone() && a.disk.Empty() && !cfg.AskFirst && cfg.Affiliation.Pool == "" && !hasKey {
		b := node.FoundingRefusal()
		return fmt.Errorf("%s: %s", b.Cause, b.Remedy)
	}
	return nil
}
