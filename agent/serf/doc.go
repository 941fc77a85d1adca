// Package serf is the gossip-only agent, for users who want membership, user events and queries without servers. They
// see it as Serf's agent: it has the same flags, configuration files, event handlers, snapshot and RPC protocol.
package serf
