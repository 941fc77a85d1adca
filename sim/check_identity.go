package sim

import (
	"slices"
	"time"

	"concord/catalog"
	"concord/raft"
	"concord/swim"
)

func (c *checkers) isDisputed(h *Host) bool {
	return slices.ContainsFunc(c.namesakes, func(s *namesake) bool { return s.name == h.name })
}

func (c *checkers) dispute(s *namesake) {
	c.namesakes = append(c.namesakes, s)
	c.names.Disputed(s.name, s.holder.id, s.id)
	if !c.w.isMet(s.holder) {
		c.names.Unmet(s.name)
	}
	if s.holder.isAlone() {
		c.names.Silent(s.name)
	}
}

// isAlone tells whether a host has met no other since it started. Then it was not in the pool before a newcomer.
func (h *Host) isAlone() bool {
	return !slices.ContainsFunc(h.node.Members(), func(m swim.Member) bool { return m.ID != h.id && m.State.IsLive() })
}

// isMet tells whether all servers know a host.
func (w *World) isMet(h *Host) bool {
	return !slices.ContainsFunc(w.hosts[:w.Options.Servers], func(o *Host) bool {
		return o.state != hostUp || !slices.ContainsFunc(o.node.Members(), func(m swim.Member) bool { return m.ID == h.id && m.State.IsLive() })
	})
}

// serverStarts is how often the servers were started. A server that has just started may not have met all members.
func (w *World) serverStarts() (n int) {
	for _, h := range w.hosts[:w.Options.Servers] {
		n += h.epoch
	}
	return n
}

func (c *checkers) endDispute(t *Host) {
	c.names.Settled(t.name)
	c.namesakes = slices.DeleteFunc(c.namesakes, func(s *namesake) bool { return s.Host == t })
}

// findSilentHolders finds the holders of disputed names whose answers may have been lost.
func (c *checkers) findSilentHolders() {
	for _, s := range c.namesakes {
		if s.lives != c.w.serverStarts() {
			c.names.Unmet(s.name)
		}
		if s.holder.epoch != s.epoch || s.holder.state != hostUp || s.holder.leaving || c.w.net.hinders(s.holder.index) || c.w.net.hinders(s.index) {
			c.names.Silent(s.name)
		}
	}
}

// yields is called when a node ends because another one has its name.
func (c *checkers) yields(h *Host) {
	c.findSilentHolders()
	c.verify("name", c.names.Yields(h.name, h.id))
}

// removes checks the servers that a leader removes from the configuration.
func (c *checkers) removes(before, after raft.Configuration) {
	for _, s := range before.Servers {
		h := c.w.server(s.ID)
		if _, stays := after.Server(s.ID); stays || h == nil || h.state != hostUp || h.leaving || c.w.Now()-h.born < 5*time.Second {
			continue // it left, was replaced, or has only just come back
		}
		if !h.expelled {
			c.verify("identity", c.identity.Removed(s.ID, h.name, c.w.Now()))
		}
	}
}

// moves checks that a leader gives no voter the address of an empty machine, which cannot use the vote.
func (c *checkers) moves(before, after raft.Configuration) {
	for _, s := range after.Servers {
		was, _ := before.Server(s.ID)
		h := c.w.byAddr[s.Address]
		moved := was.Suffrage == raft.Voter && s.Suffrage == raft.Voter && was.Address != s.Address
		if moved && h != nil && h.raftID() == s.ID && h.state == hostUp && h.disk.issued.last() == 0 {
			c.w.fail("votes", "the vote of %s goes to an empty machine at %s", h.name, s.Address)
		}
	}
}

// replaces checks what a leader does with servers whose addresses other machines have now.
func (c *checkers) replaces(leader *Host, term uint64, before, after raft.Configuration) {
	for _, s := range slices.Concat(before.Servers, after.Servers) {
		successor := c.w.byAddr[s.Address]
		if successor == nil || successor.raftID() == s.ID {
			continue
		}
		_, was := before.Server(s.ID)
		_, is := after.Server(s.ID)
		m, _ := leader.node.Member(successor.name)
		switch {
		case was && !is:
			c.identity.Replaced(s.ID, term)
		case is && !was && successor.state == hostUp && m.State == swim.StateAlive && m.Addr.String() == successor.gossip:
			c.verify("identity", c.identity.TakenIn(s.ID, term, successor.name))
		}
	}
}

// checkCatalog checks the nodes in the leader's catalog.
func (c *checkers) checkCatalog() {
	answer, err := c.w.readLeader(&catalog.NodesQuery{})
	if err != nil {
		return // it goes down
	}
	for _, node := range answer.Value.([]*catalog.Node) {
		c.verify("identity", c.identity.Registered(node.Node))
		c.verify("name", c.names.Registered(node.Node, node.ID))
	}
}

// deregisters checks the nodes that are removed from the catalog.
func (c *checkers) deregisters(d *catalog.Deregister) {
	whole := d.ServiceID == "" && d.CheckID == ""
	if whole && slices.ContainsFunc(c.w.hosts, func(h *Host) bool { return h.name == d.Node }) {
		c.verify("identity", c.identity.Deregistered(d.Node))
	}
}
