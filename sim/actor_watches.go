package sim

import (
	"fmt"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/sim/invariants"
)

// watcher follows a key, a prefix or a service by blocking queries, like a client that waits for changes. It asks again
// with the index of the last answer. It waits so long that only a wake-up brings the change in time. If nobody wakes
// it, it never sees the last value, and the run does not converge.
type watcher struct {
	idle
	id    int
	w     *World // the one whose state it follows
	at    *World // the one whose agents it asks
	rng   *prng.Rand
	query catalog.Query
	host  *Host
	rule  invariants.Watch
	index uint64
	since time.Duration // when it asked for that index
}

// watchFor is how long a watcher waits for a change: longer than a run may take to converge.
const watchFor = 10 * time.Minute

var watchers = workload{"watchers", makeWatchers}

func makeWatchers(w *World) (all []actor) {
	queries := []catalog.Query{&catalog.KVGetQuery{Key: "k0"}, &catalog.KVListQuery{Prefix: "k"},
		&catalog.HealthServiceQuery{Service: "web"}}
	for id := range w.Options.Watchers {
		all = append(all, &watcher{id: id, w: w, at: w.askedBy(id), rng: w.rng.Fork("watcher-" + strconv.Itoa(id)),
			query: queries[id%len(queries)]})
	}
	return all
}

func (x *watcher) start() { x.w.After(x.rng.Duration(0, time.Second), "watcher", -1, x.ask) }

// ask asks at the same agent as before, as long as it answers.
func (x *watcher) ask() {
	if x.host == nil || x.host.state != hostUp {
		x.host = x.at.hosts[x.rng.IntN(len(x.at.hosts))]
	}
	if x.host.state != hostUp {
		x.w.After(100*ms, "watcher", -1, x.ask)
		return
	}
	asked, min := x.w.Now(), x.index
	req := &wire.Request{Read: &wire.Read{Query: x.query, MinIndex: min, Wait: watchFor}}
	if x.at != x.w {
		req.Datacenter = x.w.Datacenter
	}
	x.host.request(req, func(resp *wire.Response) { x.answered(asked, min, resp) })
}

func (x *watcher) answered(asked time.Duration, min uint64, resp *wire.Response) {
	if resp.Code != wire.OK {
		if x.host = nil; x.w.common.undoesWrites {
			x.index = 0 // as package client does: the next agent may be of another cluster
		}
		x.w.After(x.rng.Duration(20*ms, 200*ms), "watcher", -1, x.ask)
		return
	}
	x.w.cover("watcher woken")
	if x.at != x.w {
		x.w.cover("watcher woken from another datacenter")
	}
	early := min > 0 && x.w.Now() < asked+watchFor
	if x.w.rebuiltSince(x.since) {
		x.rule, early = invariants.Watch{}, false
	}
	x.w.checks.verify("watch", x.rule.Answered(resp.Answer.Index, min, early))
	x.index, x.since = resp.Answer.Index, asked
	x.w.After(x.rng.Duration(0, 10*ms), "watcher", -1, x.ask)
}

// missed compares the watcher's last value with the leader's state.
func (x *watcher) missed() string {
	answer, err := x.w.readLeader(x.query)
	if err != nil {
		return err.Error()
	}
	if x.w.Options.ACLs { // the index of a list also covers the anonymous token
		anonymous := catalog.Client{Token: catalog.Fingerprint(""), Datacenter: x.w.Datacenter, Open: true}
		if answer, _, err = x.w.leader().disk.machine.ReadFor(anonymous, time.Time{}, x.query); err != nil {
			return err.Error()
		}
	}
	if x.index != answer.Index {
		return fmt.Sprintf("watcher %d, of %T, has seen index %d; it is %d", x.id, x.query, x.index, answer.Index)
	}
	return ""
}
