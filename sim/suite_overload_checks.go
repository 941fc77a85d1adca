package sim

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// What a cluster owes its clients under floods, however large these are.
const (
	// maxBystanderWait bounds each request of a bystander.
	maxBystanderWait = second
	// minGoodput is the least share of the leader's time, in percent, that goes into writes that succeed.
	minGoodput = 50
	// saturatedFrom is how much work the floods must have asked for, so that the leader has no reason to be idle.
	saturatedFrom = 500 * ms
	// maxStarvation is how long a flood may go without any success, unless the writes ahead of it take longer.
	maxStarvation = 5 * second
	// spareEntries and spareBytes are allowed beyond the bounds, for the leader's own commands and the entries' headers.
	spareEntries, spareBytes = 8, 16 << 10
	// followerSlack is how many times the bounds a follower may hold. It learns late what is committed.
	followerSlack = 3
	// overloadInterval is the time between two looks at the cluster.
	overloadInterval = 50 * ms
)

// overload runs the floods and the bystanders, and checks what the cluster owes them. With faults it checks only the
// bound on waiting commands, and that each write gets a response.
type overload struct {
	idle
	w        *World
	calm     bool // there is no fault
	flooders []*flooder
	budgets  map[budgetOf]*writeBudget
	ends     time.Duration // when the floods do; 0: they have not begun
	over     bool

	leader     *Host
	straggler  *Host // nil: all appliers are equally fast
	term       uint64
	suspicions map[*Host]uint64 // before the floods
	logged     []int            // the bytes of the log up to each index
	largest    int              // entry

	goodput   time.Duration // the cost of the floods' writes that succeeded
	saturated time.Duration // for how long the leader had no reason to be idle
}

func overloads(w *World) []actor {
	o := &overload{w: w, calm: len(w.run.faultsToMake()) == 0, suspicions: map[*Host]uint64{}, logged: []int{0},
		budgets: map[budgetOf]*writeBudget{}}
	w.hooks.beforeBoot.add(func(h *Host) { h.workerTime = floodCost })
	w.hooks.onPersist.add(o.persisting)
	w.hooks.afterTurn.add(o.checkQueues)
	return []actor{o}
}

// start waits for a complete cluster, and begins the floods.
func (o *overload) start() {
	w := o.w
	if o.leader = w.leader(); o.leader == nil || o.calm && w.followersStuck(o.leader) != "" {
		if !o.over {
			w.After(overloadInterval, "overload", -1, o.start)
		}
		return
	}
	o.term, o.ends = o.leader.role.term, faultsBegin+w.Options.Duration
	hosts := w.hostsFromLeader(o.leader)
	if w.Options.Straggler && w.Options.Servers > 1 {
		o.straggler, hosts[1].stragglesUntil = hosts[1], o.ends
	}
	for id, f := range w.Options.Floods {
		x := &flooder{Flood: f, overload: o, id: id, rng: w.rng.Fork("flood-" + strconv.Itoa(id)),
			host: hosts[f.Host]}
		o.flooders = append(o.flooders, x)
		w.After(x.rng.Duration(0, min(second, w.Options.Duration/4)), "flood", -1, x.begin)
	}
	o.floodWithReads(hosts[len(hosts)-1])
	if o.calm {
		for i, h := range hosts {
			o.suspicions[h] = h.node.GossipStats().Suspicions
			if i <= 1 || i == w.Options.Servers { // the leader, a follower and a client agent
				(&bystander{overload: o, host: h}).begin()
			}
		}
		o.watch()
	}
}

func (o *overload) stop() { o.over = true }

// floods tells whether the floods still make new writes.
func (o *overload) floods() bool { return o.w.Now() < o.ends }

// missed keeps the run going until each write has its response. So one that a queue has lost fails the run.
func (o *overload) missed() string {
	for _, x := range o.flooders {
		if x.open > 0 {
			return fmt.Sprintf("%d writes of flood %d at %s have no response", x.open, x.id, x.host.name)
		}
	}
	return ""
}

// watch looks at a cluster without faults, until it has worked off the floods.
func (o *overload) watch() {
	o.checkStability()
	o.checkProgress()
	if o.floods() || o.missed() != "" {
		o.w.After(overloadInterval, "overload", -1, o.watch)
		return
	}
	if o.saturated > 0 {
		o.w.cover(fmt.Sprintf("flood: goodput of %d0%%", min(10, 10*o.goodput/o.saturated)))
	}
	if o.goodput+saturatedFrom < o.saturated*minGoodput/100 {
		o.w.fail("goodput", "in %v of overload, only writes that cost %v have succeeded", o.saturated, o.goodput)
	}
}

func (o *overload) checkStability() {
	w := o.w
	if o.leader.role != (roleView{raft.Leader, o.term}) {
		w.fail("stable leader", "load alone has ended term %d of %s", o.term, o.leader.name)
	}
	for _, h := range w.hosts {
		if h.node != nil && h.node.GossipStats().Suspicions > o.suspicions[h] {
			w.fail("stable members", "load alone has made %s suspect a member", h.name)
		}
	}
}

func (o *overload) checkProgress() {
	w, asked := o.w, time.Duration(0)
	for _, x := range o.flooders {
		asked += time.Duration(x.open) * w.Options.writeCost(x.Bytes)
		if x.open == 0 {
			x.served = w.Now()
		}
		if limit := max(maxStarvation, w.Options.workAhead(x.Flood)); w.Now() > x.served+limit {
			w.fail("goodput", "no write of flood %d at %s has succeeded for %v; %d are open; last failure: %q", x.id,
				x.host.name, limit, x.open, x.failure)
		}
	}
	if asked >= saturatedFrom {
		o.saturated += overloadInterval
	}
}

// checkResponse sees each response to a bystander.
func (o *overload) checkResponse(what string, at *Host, resp *wire.Response, waited time.Duration) {
	o.w.cover(fmt.Sprintf("bystander: a %s within %4d ms", what, 1<<bits.Len(uint(max(waited/ms, 63)))))
	switch {
	case resp.Code != wire.OK:
		o.w.fail("bystander", "a %s at %s has failed after %v: %s", what, at.name, waited, resp.Err)
	case resp.Result != nil && resp.Result.Err != "":
		o.w.fail("workload", "a %s at %s was refused: %s", what, at.name, resp.Result.Err)
	case what == "session renewal" && resp.Answer != nil && len(resp.Answer.Value.([]*catalog.Session)) == 0:
		o.w.fail("bystander", "the session at %s has expired, though it was renewed in time", at.name)
	}
}

// persisting notes the sizes of entries. Without faults there is one log, so their first writer speaks for all.
func (o *overload) persisting(entries []raft.Entry) {
	for i := range entries {
		size := len(entries[i].Data)
		for o.largest = max(o.largest, size); uint64(len(o.logged)) <= entries[i].Index; size = 0 {
			o.logged = append(o.logged, o.logged[len(o.logged)-1]+size)
		}
	}
}

// checkQueues follows each turn of a host's loop. It takes what is not applied from the disks, and not from the node,
// which may count wrongly.
func (o *overload) checkQueues(h *Host) {
	if !h.server || o.ends == 0 {
		return
	}
	cfg := h.node.Config()
	b := cfg.Bounds
	if queued := h.node.Backlog().QueuedBytes; queued > b.QueuedBytes+o.largest+spareBytes {
		o.w.fail("bounded queues", "%d bytes wait to be proposed at %s; its bound is %d", queued, h.name, b.QueuedBytes)
	}
	if !o.calm {
		return
	}
	maxEntries, maxBytes := b.UnappliedEntries+spareEntries, b.UnappliedBytes+o.largest+spareBytes
	switch h {
	case o.leader:
	case o.straggler: // it may take all that is in flight before it notices
		maxEntries, maxBytes = math.MaxInt, b.CommittedBytes+cfg.Raft.MaxInflightBytes+followerSlack*maxBytes
	default:
		maxEntries, maxBytes = followerSlack*maxEntries, followerSlack*maxBytes
	}
	last := h.disk.issued.last()
	applied := min(last, h.disk.machine.Index())
	if entries := int(last - applied); entries > maxEntries {
		o.w.fail("bounded queues", "%s has %d unapplied entries, and may have %d", h.name, entries, maxEntries)
	}
	if bytes := o.logged[last] - o.logged[applied]; bytes > maxBytes {
		o.w.fail("bounded queues", "%s has %d unapplied bytes, and may have %d", h.name, bytes, maxBytes)
	}
}
