package sim

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/swim"
)

const (
	// steadyTime is how long a node must have been healthy until no former owner of its name may affect it.
	steadyTime = 10 * second
	// gossipTime is how long gossip has for an event. Then the receiver joins the sender: if all others have restarted,
	// only that one has the event, and no bound says when the two would meet by chance.
	gossipTime, deliveryTime = 50 * second, 60 * second
	// meetTime is how long an agent must have been in the pool until events count.
	meetTime = 5 * second
)

// life is one run of an agent.
type life struct {
	host  *Host
	epoch int
}

func (h *Host) life() life { return life{h, h.epoch} }
func (l life) ended() bool { return l.host.epoch != l.epoch }

// healthChecker compares the healthy nodes of the catalog with the machines that run.
type healthChecker struct {
	taskWatch
	healthy map[life]healthySince
}

// healthySince is the last write of a serfHealth that passes.
type healthySince struct {
	index uint64
	at    time.Duration
}

func healthCheckers(w *World) []actor {
	x := &healthChecker{}
	x.watch(w, "health", x.compare)
	return []actor{x}
}

func (x *healthChecker) compare() {
	w, before := x.w, x.healthy
	x.healthy = map[life]healthySince{}
	for _, o := range readNow[[]*catalog.NodeOverview](w.checks.spare.machine, &catalog.OverviewQuery{}) {
		for _, c := range o.Checks {
			if c.CheckID == catalog.SerfCheckID && c.Status == catalog.HealthPassing {
				x.passes(o.Node, c.ModifyIndex, before)
			}
		}
	}
	for _, h := range w.hosts {
		was, is := before[h.life()], x.healthy[h.life()]
		switch {
		case h.state != hostUp:
		case was.index != 0 && is != was && w.Now()-was.at > steadyTime:
			w.fail("steady health", "the serfHealth of %s has changed after %v, though nothing has happened to it",
				h.name, w.Now()-was.at)
		case is.index == 0:
			x.pending("live is healthy", healthTime, "%s (life %d) is not healthy in the catalog", h.name, h.epoch)
		}
	}
}

// passes looks for the machine of a healthy node.
func (x *healthChecker) passes(node *catalog.Node, index uint64, before map[life]healthySince) {
	i := slices.IndexFunc(x.w.hosts, func(h *Host) bool {
		return h.state == hostUp && h.id == node.ID && h.name == node.Node && strings.HasPrefix(h.gossip, node.Address+":")
	})
	if i < 0 {
		x.pending("dead is critical", healthTime, "%s with ID %s at %s is healthy in the catalog, but no such machine runs",
			node.Node, node.ID, node.Address)
		return
	}
	l := x.w.hosts[i].life()
	if x.healthy[l] = before[l]; before[l].index != index {
		x.healthy[l] = healthySince{index, x.w.Now()}
	}
}

// checkStop is called when a node ends itself.
func checkStop(h *Host, why error) {
	if !h.w.run.hasFault("twin", "namesake", "usurper") {
		h.w.fail("no twin, no stop", "%s stops, though no other agent has its ID or its name: %v", h.name, why)
	}
}

// deliveryChecker fires user events. Each must reach all agents of the pool, unless the sender or the receiver restarts.
type deliveryChecker struct {
	taskWatch
	sender eventSender
	// met is when an agent came into the pool. awake is the same, or the end of its last suspend: until an agent has
	// heard from others again, its events may be too old for those that have joined meanwhile.
	met, awake map[life]time.Duration
	owed       []owedEvent
}

type owedEvent struct {
	id       string
	from, to life
	fired    time.Duration
}

func deliveryCheckers(w *World) []actor {
	x := &deliveryChecker{sender: eventSender{w: w}, met: map[life]time.Duration{}, awake: map[life]time.Duration{}}
	x.watch(w, "deliveries", x.step)
	return []actor{x}
}

func (x *deliveryChecker) step() {
	w := x.w
	for _, h := range w.hosts {
		switch l := h.life(); {
		case h.state != hostUp:
			delete(x.awake, l)
		case x.awake[l] == 0 && !h.isAlone() && w.isMet(h):
			x.met[l], x.awake[l] = cmp.Or(x.met[l], w.Now()), w.Now()
		}
	}
	settled := func(since time.Duration) bool { return since != 0 && w.Now()-since >= meetTime }
	if from := pick(x.rng, w.hosts...); settled(x.awake[from.life()]) && (w.healed == 0 || w.Now() < w.healed+2*second) {
		id := x.sender.fire(from)
		for _, to := range w.hosts {
			if settled(x.met[to.life()]) {
				x.owed = append(x.owed, owedEvent{id, from.life(), to.life(), w.Now()})
			}
		}
	}
	x.owed = slices.DeleteFunc(x.owed, func(e owedEvent) bool {
		return e.from.ended() || e.to.ended() || w.checks.events.Reached(e.id, e.to.host.name)
	})
	for _, e := range x.owed {
		from, to := e.from.host, e.to.host
		if from.state != hostUp || to.state != hostUp {
			continue
		}
		x.pending("events arrive", deliveryTime, "event %s of %s has not reached %s", e.id, from.name, to.name)
		if w.Now()-e.fired > gossipTime {
			w.cover("an event needs a push/pull with its sender")
			to.input(func() { to.node.Join([]netip.AddrPort{netip.MustParseAddrPort(from.gossip)}, func(swim.JoinResult) {}) })
		}
	}
}
