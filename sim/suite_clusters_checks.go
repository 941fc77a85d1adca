package sim

import (
	"slices"

	"concord/agent/node/identity"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/sim/trace/safety"
	"concord/swim"
)

// has tells whether a server's state has a key.
func (h *Host) has(key string) bool {
	a, _, err := h.disk.machine.Read(&catalog.KVGetQuery{Key: key})
	entry, _ := a.Value.(*catalog.DirEntry)
	return err == nil && entry != nil
}

// checkAgent checks that an agent has nothing of the other cluster, nor of its own cluster's successor.
func (c *twoClusters) checkAgent(h *Host) {
	other := h.w.other()
	if h.server && h.has(keyOf(other)) {
		c.fail("cluster", "%s has a write of the other cluster's agents", h.name)
	}
	if id := h.node.Cluster(); id.Heir() {
		c.fail("cluster", "%s is in the empty cluster %s, though no operator has given up the old one", h.name, id)
	}
	if id, was := h.node.Cluster(), c.founders[h]; id != "" && was != "" && id != was {
		c.fail("cluster", "%s has founded the cluster %s, though the servers of %s miss it", h.name, id, was)
	}
	c.checkPool(h, h.node.Members())
	if _, term := h.node.Role(); h.stale != nil && term > h.stale.term+safety.RecoveryLeap {
		c.fail("fencing", "%s was replaced, and has the term %d of its successor, which it can depose", h.name, term)
	}
}

// checkRefusal checks that a client agent serves nothing from servers that run without their volumes.
func (c *twoClusters) checkRefusal(h *Host) {
	if h.server || !c.bare[h.w] {
		return
	}
	read := &wire.Read{Query: &catalog.KVGetQuery{Key: keyOf(h.w)}, Consistency: wire.Stale}
	write := wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "bare"})
	for _, req := range []*wire.Request{{Read: read}, {Command: write}} {
		h.request(req, func(resp *wire.Response) {
			if resp.Code == wire.OK && c.bare[h.w] {
				c.fail("cluster", "%s is served by servers that run without their volumes", h.name)
			}
		})
	}
	if h.node.IsClusterGone() {
		h.w.cover("a client agent refuses empty servers")
	}
}

func (c *twoClusters) checkPool(h *Host, members []swim.Member) {
	for _, m := range members {
		if slices.ContainsFunc(h.w.other().hosts, func(o *Host) bool { return o.id == m.ID }) && m.State.IsLive() {
			c.fail("cluster", "%s has %s of the other cluster in its pool", h.name, m.Name)
		}
	}
}

// checkAtRest checks that each agent writes to its own cluster, and that replaced servers have stopped.
func (c *twoClusters) checkAtRest() {
	c.RunUntil(c.Now() + restTime)
	c.abandonRevived()
	for _, h := range c.all() {
		if h.stale != nil && h.state != hostDown {
			c.fail("fencing", "%s was replaced, and still runs", h.name)
		}
	}
	if why := c.unsettled(); why != "" {
		c.fail("liveness", "%s", why)
		return
	}
	agents := slices.DeleteFunc(c.all(), func(h *Host) bool { return h.stale != nil })
	for _, h := range agents {
		c.write(h, "last/"+h.name)
	}
	c.RunUntil(c.Now() + 10*second)
	for _, h := range agents {
		leaders := slices.DeleteFunc(slices.Clone(h.w.hosts), func(o *Host) bool {
			return o.state != hostUp || o.role.role != raft.Leader
		})
		if !slices.ContainsFunc(leaders, func(l *Host) bool { return l.has("last/" + h.name) }) {
			c.fail("liveness", "%s cannot write to its cluster", h.name)
		}
		for _, l := range leaders {
			rival := func(o identity.Other) bool { return o.Cluster == l.node.Cluster() }
			if l != h && slices.Contains(leaders, h) && !slices.ContainsFunc(h.node.OtherServers(), rival) {
				c.fail("fencing", "two clusters take writes, and the leader %s does not report that of %s", h.name, l.name)
			}
		}
		c.checkPool(h, h.node.WANMembers())
	}
}

// abandonRevived is the operator's remedy for replaced servers that have had a leader again, and so do not yield. The
// operator learns of them from the report, stops them, and tells the others to replace their cluster.
func (c *twoClusters) abandonRevived() {
	for _, h := range c.all() {
		if !c.isRevived(h) {
			continue
		}
		reported := func() bool { return h.state != hostUp || slices.ContainsFunc(h.w.hosts, (*Host).reportsTwo) }
		if !c.await(reported) {
			c.fail("fencing", "%s was replaced and still runs, and no agent reports that", h.name)
		}
	}
	for _, h := range c.all() {
		if c.isRevived(h) {
			h.crash("abandoned")
			h.w.cover("an operator stops replaced servers")
		}
	}
	for _, h := range c.all() {
		if h.server || h.state != hostUp || !c.revived[h.node.Cluster()] {
			continue
		}
		old := h.node.Cluster()
		for _, s := range h.w.hosts[:h.w.Options.Servers] {
			if s.state == hostUp {
				cfg := s.node.Config()
				cfg.Replaces = old
				s.input(func() { s.w.checks.verify("recovery", s.node.Reload(cfg)) })
			}
		}
		c.RunUntil(c.Now() + restTime)
	}
	c.await(func() bool { return c.unsettled() == "" })
}

func (h *Host) reportsTwo() bool {
	return h.state == hostUp && slices.ContainsFunc(h.node.OtherServers(), func(o identity.Other) bool { return o.Related })
}

// isRevived tells whether a replaced server runs, in a cluster that has elected a leader since the recovery.
func (c *twoClusters) isRevived(h *Host) bool {
	return h.stale != nil && h.state == hostUp && c.revived[h.node.Cluster()]
}
