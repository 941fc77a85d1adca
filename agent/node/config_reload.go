package node

// Reload takes over RequestTimeout, FlushEntries, FlushInterval, TrailingLogs, Replaces and the timing of Raft.
// Requests under way keep their deadlines. After an error nothing has changed.
func (n *Node) Reload(c Config) error {
	n.begin()
	c.ID, c.FaultPoints, c.Raft.Observe = n.cfg.ID, n.cfg.FaultPoints, n.cfg.Raft.Observe
	c = c.WithDefaults()
	if n.server != nil {
		election, err := n.server.raft.Retime(n.now, c.Raft)
		if err != nil {
			return err
		}
		c.Raft.ElectionTimeout = election
	}
	n.cfg.Raft, n.cfg.RequestTimeout, n.cfg.TrailingLogs = c.Raft, c.RequestTimeout, c.TrailingLogs
	n.cfg.FlushEntries, n.cfg.FlushInterval = c.FlushEntries, c.FlushInterval
	n.calls.Config = n.cfg.forwarding()
	if n.server != nil {
		n.server.led.Config = n.cfg.duties()
	}
	if n.server != nil && c.Exposed != n.cfg.Exposed {
		n.cfg.Exposed = c.Exposed
		n.server.bootstrap.decideAgain()
	}
	if n.server != nil && c.Replaces != n.identity.Replaces {
		n.cfg.Replaces, n.identity.Replaces = c.Replaces, c.Replaces
		n.identity.advertise()
		n.identity.checkReplaces()
		n.server.bootstrap.decideAgain()
	}
	return nil
}
