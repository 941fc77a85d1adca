// Package consulagents lets Consul's own client agents use a server. It is the switch, and hands what arrives at the
// usual ports to the packages below it.
package consulagents

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/consulagents/pool"
	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/daemon/consulagents/subscribe"
	"concord/agent/node"
	"concord/gossip"
)

// Agent is the server that Consul's agents use.
type Agent interface {
	subscribe.Agent
	rpc.Signer
	pool.Server
	// Context ends with the agent.
	Context() context.Context
	Node() node.Config
	// Loading tells that the new cluster has yet to load its initial snapshot.
	Loading() bool
	// Enrolls tells whether agents without a certificate may ask for one.
	Enrolls() bool
	// HandshakeTimeout is the key limits.rpc_handshake_timeout.
	HandshakeTimeout() time.Duration
	// Relay serves the requests of other agents.
	Relay() *endpoint.Relay
}

// Take takes a task of the node, and does not wait.
func (s *Switch) Take(t node.ForeignTask) {
	if on := s.on.Load(); on != nil {
		on.pool.Take(t)
	} else if t.Look {
		s.look()
	}
}

// Join joins one of Consul's agents. It returns errors.ErrUnsupported if the switch is off.
func (s *Switch) Join(addr netip.AddrPort) error {
	if on := s.on.Load(); on != nil {
		return on.pool.Join(addr)
	}
	return errors.ErrUnsupported
}

// ForceLeave turns a failed agent into one that has left. It returns false if the pool does not know it.
func (s *Switch) ForceLeave(name string, prune bool) (bool, error) {
	if on := s.on.Load(); on != nil {
		return on.pool.ForceLeave(name, prune)
	}
	return false, nil
}

// Keys carries out a key operation in the pool, or only rehearses it. It returns false if the switch is off.
func (s *Switch) Keys(req gossip.KeyRequest, rehearsal bool) (gossip.KeyResponse, bool) {
	switch on := s.on.Load(); {
	case on == nil:
		return gossip.KeyResponse{}, false
	case rehearsal:
		return on.pool.Rehearse(req), true
	default:
		return on.pool.Keys(req), true
	}
}

// Mixed names a live server of another cluster in the pool; nil: there is none.
func (s *Switch) Mixed() error {
	if on := s.on.Load(); on != nil {
		return on.pool.Mixed()
	}
	return nil
}

// TookOver tells whether this cluster has taken Consul's place, as far as this server knows or was told.
func (s *Switch) TookOver() bool {
	wanted, on := s.agent.Wanted(), s.on.Load()
	return wanted != nil && *wanted || on != nil && on.pool.TookOver()
}

// Rehearsal tells whether Consul has gone on after the snapshot that this cluster has.
func (s *Switch) Rehearsal() bool {
	on := s.on.Load()
	return on != nil && on.pool.Rehearsal()
}

// Denied describes a service of an agent that ACLs keep out of the catalog; empty: there is none.
func (s *Switch) Denied() string {
	if on := s.on.Load(); on != nil {
		return on.calls.Denied()
	}
	return ""
}

// Leave tells the agents to use other servers.
func (s *Switch) Leave() {
	if on := s.on.Load(); on != nil {
		on.pool.Leave()
	}
}
