package node

import "concord/swim"

// Rejoin looks for the members of the last run in each pool. The driver has read them from SavedPeers and
// SavedRemotePeers into swim.Config.Peers.
func (n *Node) Rejoin() {
	n.begin()
	for _, p := range n.pools {
		p.Rejoin(n.now)
	}
}

// savePeers keeps the members for the next run. If all others have left, the old list stays, because they may return.
func (p *pool) savePeers() {
	if text := swim.FormatPeers(p.Peers()); text != p.saved && text != "" {
		p.saved = text
		p.env.Save(p.peers, []byte(text))
	}
}
