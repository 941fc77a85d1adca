package daemon

import (
	"errors"
	"sync"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/internal/sys/sleep"
	"concord/transport"
	"concord/transport/tcp"
)

const (
	// probePause is the time between two probes of the other servers.
	probePause = 5 * time.Second
	// refusalLasts spans several probes, because each may wait for a dead server, or be reset before it reads the reason.
	refusalLasts = 30 * time.Second
)

// refusal is a failed authentication with another server.
type refusal struct {
	node.Blocker
	at time.Time
}

// watchRefusals finds out whether a server lacks its quorum because of its key or certificate. To Raft and gossip, a
// server that refuses it looks dead, and a recovery beside that one would make a second cluster.
func (a *Agent) watchRefusals() {
	for last := time.Now(); !a.leaving.Load(); {
		peers, inQuorum := a.standing()
		if inQuorum {
			last = time.Now()
			a.refusal.Store(nil)
		} else if wrongKey := a.probe(peers); a.cfg.Secure && (wrongKey || time.Since(last) >= cutOffAfter) {
			a.fetchGossipKey()
		}
		if !sleep.For(a.ctx, probePause) {
			return
		}
	}
}

// standing returns the other servers of the Raft configuration, and whether this one has a leader and gossips with a
// quorum. A server that has missed only the end of a key rotation still has its leader.
func (a *Agent) standing() ([]transport.Addr, bool) {
	var peers []transport.Addr
	var inQuorum bool
	err := a.runner.Call(a.ctx, func(n *node.Node) {
		st, _ := n.RaftStatus()
		for _, s := range st.Config.Servers {
			if s.ID != st.ID {
				peers = append(peers, transport.Addr(s.Address))
			}
		}
		inQuorum = n.LeaderAddr() != "" && len(n.Servers()) > st.Config.Voters()/2
	})
	if err != nil {
		return nil, false
	}
	return peers, inQuorum
}

// probe connects to other servers, and records a refusal. It tells whether one was for the gossip key.
func (a *Agent) probe(peers []transport.Addr) (wrongKey bool) {
	errs := make([]error, len(peers))
	var all sync.WaitGroup
	for i, peer := range peers {
		all.Go(func() {
			errs[i] = a.sockets.server.Probe(peer, transport.Raft)
			if b := refusedBy(peer, errs[i]); b.Kind != "" {
				a.refusal.Store(&refusal{b, time.Now()})
			}
		})
	}
	all.Wait()
	return errors.Is(errors.Join(errs...), tcp.ErrSecret)
}

func refusedBy(peer transport.Addr, err error) node.Blocker {
	const remedy = "do not recover the cluster, and run 'doctor'"
	switch {
	case errors.Is(err, tcp.ErrSecret):
		return node.Blocker{Kind: endpoint.KeyRefused, Remedy: remedy, Facts: []any{"server", peer},
			Cause: "another server is running, but shares no gossip key with this one"}
	case errors.Is(err, tcp.ErrCertificate):
		return node.Blocker{Kind: endpoint.CertificateRefused, Remedy: remedy, Facts: []any{"server", peer, "error", err},
			Cause: "another server is running, but TLS between the two fails"}
	}
	return node.Blocker{}
}

// blocker is the node's Blocker, unless a refusal explains why there is no leader.
func (a *Agent) blocker(n *node.Node) node.Blocker {
	b, r := n.Blocker(), a.refusal.Load()
	if r != nil && time.Since(r.at) < refusalLasts && n.LeaderAddr() == "" && b.Kind != node.TwoClusters {
		return r.Blocker
	}
	return b
}

// publicBlocker is what doctor learns from an agent that cannot check its token; empty: it has to ask a server that has
// a log, because that one knows more.
func (a *Agent) publicBlocker(n *node.Node) string {
	if a.renewer.refusal.Load() != nil {
		return endpoint.CredentialsRefused
	}
	if a.isolatingKeyring(n) != "" {
		return endpoint.KeyringDiffers
	}
	kind := a.blocker(n).Kind
	if st, _ := n.RaftStatus(); len(st.Config.Servers) == 0 && !a.cfg.Node.SetAside && kind != node.FoundingRefused {
		return ""
	}
	return string(kind)
}
