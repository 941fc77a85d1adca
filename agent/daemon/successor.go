package daemon

import (
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/gossip"
	"concord/transport/certs"
)

// inheritance is what an agent that restarts within its process has only in memory. No operator sees that restart, so
// nobody would set a token again, and a file may be half edited. The zero value is that of a new process.
type inheritance struct {
	restarted bool
	tokens    *tokens
	// certs has the certificates as the last reload has read them.
	certs *certs.Store
	// keyrings are those that have no file, by the name of that file.
	keyrings map[string]*gossip.Keyring
	// unsaved are the local records that are in force, although the disk had no room for them.
	unsaved []local.PersistOp
	// needRestart is Reloaded.Restart.
	needRestart []string
}

// Successor returns the configuration for the agent that takes the place of this one, which must be closed. It has what
// is in force, and no edit that nobody has reloaded.
func (a *Agent) Successor() Config {
	a.reloading <- struct{}{} // a reload may still be under way
	defer func() { <-a.reloading }()
	cfg := a.inForce
	cfg.DNS.Unread = nil // it would keep this agent in memory
	cfg.inherited = inheritance{restarted: true, tokens: a.tokens, certs: a.certs.Clone(),
		keyrings: cfg.inherited.keyrings, needRestart: a.NeedsRestart()}
	if a.gossipKeys != nil {
		lan, wan := a.gossipKeys.Keyrings()
		cfg.inherited.keyrings = map[string]*gossip.Keyring{node.SavedKeyring: lan, node.SavedRemoteKeyring: wan}
	}
	if a.tasks.saver != nil {
		cfg.inherited.unsaved = a.tasks.saver.unsaved()
	}
	return cfg
}

// followKeys lets Successor read the keyrings that have no file, after the event loop has ended.
func (a *Agent) followKeys() error {
	if a.cfg.Node.Server && a.cfg.DisableKeyringFile {
		// If the loop has ended already, no key has changed.
		_ = a.runner.Call(a.ctx, func(n *node.Node) { a.gossipKeys = n.Keys() })
	}
	return nil
}

// setTuned takes over the part of a reload that Agent.tune applies.
func (c *Config) setTuned(r *Reloaded) {
	c.Debug, c.RPC, c.Cache, c.HTTP, c.DNS = r.Debug, r.RPC, r.Cache, r.HTTP, r.DNS
	c.Telemetry.Allowed, c.Telemetry.Blocked, c.GRPCConfig.UpdateRate = r.Allowed, r.Blocked, r.UpdateRate
}

// setNode takes over the part of a reload that node.Node.Reload applies.
func (c *Config) setNode(r *Reloaded) {
	n := &c.Node
	n.Raft, n.RequestTimeout, n.TrailingLogs = r.Node.Raft, r.Node.RequestTimeout, r.Node.TrailingLogs
	n.FlushEntries, n.FlushInterval, n.Replaces = r.Node.FlushEntries, r.Node.FlushInterval, r.Node.Replaces
}
