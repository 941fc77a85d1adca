package daemon

import (
	"slices"

	"concord/agent/node"
	"concord/gossip"
)

// fetchGossipKey lets a server of a secure cluster return after it has missed a rotation of the gossip key.
func (a *Agent) fetchGossipKey() {
	renewal, err := a.renewal()
	if err != nil || renewal.Member.Server == nil {
		return
	}
	at := a.addressesToAsk(a.ctx, true)
	key, from := renewal.GossipKey(a.ctx, slices.Concat(at.named, at.saved))
	if key == "" {
		return
	}
	if rekeyed, err := a.useGossipKey(key); err != nil {
		a.log.Warn("secure: failed to use the gossip key of the other servers", "from", from, "error", err)
	} else if rekeyed {
		a.log.Info("secure: this server has missed a rotation of the gossip key, and has fetched the new one", "from", from)
		_, _ = a.joinHosts(a.ctx, []string{from}, false, ownCluster) // gossip retries the saved members anyway
	}
}

// useGossipKey replaces the keyring, unless the key is its primary one.
func (a *Agent) useGossipKey(key string) (rekeyed bool, err error) {
	if own, err := a.gossipKey(); err != nil || own == key {
		return false, err
	}
	ring, err := gossip.NewKeyring(key)
	if err != nil {
		return false, err
	}
	return true, a.runner.Call(a.ctx, func(n *node.Node) { n.ReplaceLANKeys(ring) })
}
