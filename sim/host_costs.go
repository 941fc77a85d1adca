package sim

import (
	"time"

	"concord/agent/wire"
	"concord/raft"
	"concord/transport"
)

// crowd makes each simulated client agent stand for many. A server then spends as much on one agent as on all that it
// stands for.
type crowd struct {
	agents, simulated int
	charged           bool // until then, the work takes no time
}

// share is a bound of the product for the simulated agents alone.
func (s *crowd) share(bound int) int { return max(1, bound*s.simulated/s.agents) }

// What a server spends on its work, before it is scaled. `go run ./bench/compare costs` has measured these microseconds,
// with at most 3,000 instances:
//
//	work                     loop    process   charged to the loop
//	a probe                  14      42–44     14
//	a refusal                11–17   45–59     17, as for each request that arrives
//	a read                   5–12    60–88     10 more for each result
//	a write, at the leader   23–42   194–228   30 more
//	a write, at a follower   2–4     120–145   30
//
// The applier took 49 to 70 µs for a write. The model's servers have four cores, so the loop is charged its own time or a
// quarter of the process's, whichever is more.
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

// scaled is what the host spends on some work of each agent that a simulated one stands for.
func (h *Host) scaled(cost time.Duration) time.Duration {
	if h.crowd == nil || !h.crowd.charged {
		return 0
	}
	return cost * time.Duration(h.crowd.agents) / time.Duration(h.crowd.simulated)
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
	if h.crowd == nil || !isRPC(e, requestMark) {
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
