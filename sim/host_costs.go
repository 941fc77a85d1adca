package sim

import (
	"time"

	"concord/node"
	"concord/raft"
	"concord/transport"
	"concord/wire"
)

// What the servers of a fleet spend on their work, before it is scaled. DESIGN.md has the measurement.
const (
	µs = time.Microsecond
	// probeCost and requestCost are due for each that arrives. That covers its refusal, or its relaying.
	probeCost, requestCost = 14 * µs, 17 * µs
	// readCost is due for each result, also that of a blocking query.
	readCost = 10 * µs
	// proposeCost and followCost are due for each command that a leader or a follower appends to its log.
	proposeCost, followCost = 30 * µs, 30 * µs
	// applyCost is the applier's time for a command.
	applyCost = 70 * µs
)

// work is the time for which a server's loop and its applier have been busy, and what it was asked.
type work struct {
	loop, applier    time.Duration
	requests, probes int
}

// scaled is what the host spends on some work of each agent that a simulated one stands for. Only the servers of a fleet
// spend anything, once it has registered.
func (h *Host) scaled(cost time.Duration) time.Duration {
	if f := h.w.fleet; f == nil || !f.costly || !h.server {
		return 0
	}
	return cost * time.Duration(h.w.Options.Fleet.Size) / time.Duration(h.w.Options.Agents)
}

// charge lets the loop spend the time for some work before it goes on.
func (h *Host) charge(cost time.Duration) {
	if d := h.scaled(cost); d > 0 {
		h.loop.owed += d
	}
}

// chargeMessage sees each message that the node gets. The checkups among servers are not scaled, because a larger fleet
// has no more of them.
func (h *Host) chargeMessage(e *transport.Envelope) {
	if h.w.fleet == nil || !h.server || !isRPC(e, requestMark) {
		return
	}
	switch from := h.w.byAddr[string(e.From)]; {
	case wire.ProcedureOf(e.Payload[1:]) == nil:
		h.work.requests++
		h.charge(requestCost)
	case !from.server:
		h.work.probes++
		h.charge(probeCost)
	}
}

// chargeEntries sees what a server appends to its log.
func (h *Host) chargeEntries(entries []raft.Entry) {
	cost := followCost
	if role, _ := h.node.Role(); role == raft.Leader {
		cost = proposeCost
	}
	h.charge(cost * commandsIn(entries))
}

func commandsIn(entries []raft.Entry) (n time.Duration) {
	for i := range entries {
		if entries[i].Type == raft.EntryCommand {
			n++
		}
	}
	return n
}

// share is a bound of the product for the simulated agents alone.
func (o Options) share(bound int) int { return max(1, bound*o.Agents/o.Fleet.Size) }

// configureFleet shrinks a server's bounds as much as its work has grown.
func (h *Host) configureFleet(c *node.Config) {
	o := h.w.Options
	c.Coordinates = node.CoordinateConfig{Interval: longest} // real ones are 64 writes a second, whatever the size
	c.Agent.CheckUpdateInterval = -1                         // after two changes only the output differs
	if full := c.WithDefaults(); h.server {
		c.MaxRequests = o.share(full.MaxRequests)
		c.FlushEntries, c.FlushInterval = o.share(16384), 30*second // the defaults of package config bound the replay
		c.Bounds.UnappliedEntries = o.share(full.Bounds.UnappliedEntries)
		c.Bounds.QueuedBytes = o.share(full.Bounds.QueuedBytes)
	}
}
