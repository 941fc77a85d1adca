package sim

import (
	"fmt"
	"strconv"
	"time"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// The estate of a fleet is that of the sizing guide.
const (
	fleetInstances = 10 // at each client agent, each with one check
	fleetWatchers  = 10 // of each service; each agent has one watcher
)

// A fleet registers, tunes its rate of changes to the load, and then keeps that rate.
const (
	fleetRegistration = 10 * second
	tuningRound       = 10 * second
	tuningRounds      = 3
	// fleetWarmUp is the earliest time for an outage.
	fleetWarmUp = fleetRegistration + tuningRounds*tuningRound + rateWindow + second
)

// fleet changes the checks of all client agents at a steady rate, whether or not the servers keep up.
type fleet struct {
	idle
	w        *World
	rng      *prng.Rand
	agents   []*Host
	services int
	crowd    crowd
	over     bool
	every    time.Duration // between two changes

	order    []int         // in which the instances change
	changes  []fleetChange // so far
	unseen   int           // the first of them that some watcher has not seen
	stored   []int         // the last committed change of each instance, counted from 1
	useful   int           // commits that brought a newer change
	watchers [][]*fleetWatcher

	samples  []fleetSample  // one for each second since the work is charged
	recovery *fleetRecovery // nil: no outage is under way, or has after-effects
}

type fleetChange struct {
	at       time.Duration
	instance int
}

func (w *World) fleet() *fleet { return stateOf[fleet](w) }

func fleets(w *World) []actor {
	f := w.fleet()
	*f = fleet{w: w, rng: w.rng.Fork("fleet"), agents: w.hosts[w.Options.Servers:],
		crowd: crowd{agents: w.Options.Fleet.Size, simulated: w.Options.Agents}}
	f.services = len(f.agents) / fleetWatchers
	f.stored, f.watchers = make([]int, len(f.agents)*fleetInstances), make([][]*fleetWatcher, f.services)
	for i := range f.stored {
		f.order = append(f.order, i)
		k := f.rng.IntN(i + 1)
		f.order[i], f.order[k] = f.order[k], f.order[i]
	}
	w.hooks.beforeBoot.add(func(h *Host) {
		if h.server {
			h.crowd = &f.crowd
		}
	})
	w.hooks.onMembersChanged.add(f.tellSize)
	w.hooks.onCommit.add(f.committed)
	return []actor{f}
}

func (f *fleet) start() {
	for i, h := range f.agents {
		x := &fleetWatcher{fleet: f, host: h, service: i % f.services, seen: map[int]int{}}
		f.watchers[x.service] = append(f.watchers[x.service], x)
		f.w.After(f.rng.Duration(0, fleetRegistration/2), "fleet", h.index, func() { f.register(i) })
		f.w.After(f.rng.Duration(fleetRegistration/2, fleetRegistration), "fleet", h.index, x.ask)
	}
	f.w.After(fleetRegistration, "fleet", -1, func() {
		f.crowd.charged = true
		f.every = f.w.hosts[0].scaled(3*applyCost) * 100 / time.Duration(f.w.Options.Fleet.LoadPercent)
		f.change()
		f.sample()
	})
}

func (f *fleet) stop() { f.over = true }

func (h *Host) withAgent(do func(now time.Duration, a *local.State)) {
	h.input(func() { h.node.WithAgent(do) })
}

// tellSize makes an agent pause as in the whole fleet. It follows each time that gossip has told it the simulated size.
func (f *fleet) tellSize(h *Host) {
	h.later(0, "fleet", func() {
		h.withAgent(func(_ time.Duration, a *local.State) { a.SetClusterSize(f.w.Options.Fleet.Size) })
	})
}

func instanceName(instance int) string { return "instance-" + strconv.Itoa(instance) }
func fleetService(service int) string  { return "service-" + strconv.Itoa(service) }

// outputFormat names an instance and the number of a change.
const outputFormat = "instance %d, change %d"

func parseOutput(c *catalog.HealthCheck) (instance, change int, ok bool) {
	_, err := fmt.Sscanf(c.Output, outputFormat, &instance, &change)
	return instance, change, err == nil
}

func (f *fleet) register(agent int) {
	f.agents[agent].withAgent(func(now time.Duration, a *local.State) {
		for i := agent * fleetInstances; i < (agent+1)*fleetInstances; i++ {
			f.w.checks.verify("agent", a.AddService(now, local.ServiceDefinition{ID: instanceName(i),
				Name: fleetService(i % f.services), Checks: []local.CheckDefinition{{TCP: "127.0.0.1:80", Interval: longest}}}))
		}
	})
}

// change turns the next check from critical to passing, or back.
func (f *fleet) change() {
	if f.over {
		return
	}
	instance := f.order[len(f.changes)%len(f.order)]
	status := []string{catalog.HealthPassing, catalog.HealthCritical}[len(f.changes)/len(f.order)%2]
	f.changes = append(f.changes, fleetChange{f.w.Now(), instance})
	output := fmt.Sprintf(outputFormat, instance, len(f.changes))
	f.agents[instance/fleetInstances].withAgent(func(now time.Duration, a *local.State) {
		f.w.checks.verify("agent", a.UpdateCheck(now, "service:"+instanceName(instance), status, output))
	})
	f.w.After(f.every, "fleet", -1, f.change)
}

// committed counts a command as useful if it brings news. So a cluster gains nothing by committing a write twice.
func (f *fleet) committed(_ uint64, cmd catalog.Command) {
	r, registers := cmd.(*catalog.Register)
	if !registers {
		return
	}
	for _, c := range r.Checks {
		if instance, change, ok := parseOutput(c); ok && change > f.stored[instance] {
			f.stored[instance] = change
			f.useful++
			f.w.stats.Writes++
		}
	}
}

// delay is the age of the oldest change that some watcher has not seen.
func (f *fleet) delay() time.Duration {
	for ; f.unseen < len(f.changes); f.unseen++ {
		c := f.changes[f.unseen]
		for _, x := range f.watchers[c.instance%f.services] {
			if x.seen[c.instance] <= f.unseen {
				return f.w.Now() - c.at
			}
		}
	}
	return 0
}

// fleetWatcher follows the health of a service with stale blocking queries.
type fleetWatcher struct {
	*fleet
	host    *Host
	service int
	index   uint64
	last    []*catalog.CheckServiceNode
	seen    map[int]int // the last change of each instance
}

func (x *fleetWatcher) ask() {
	if x.host.state != hostUp {
		x.w.After(second, "watcher", x.host.index, x.ask)
		return
	}
	x.host.request(&wire.Request{Read: &wire.Read{Query: &catalog.HealthServiceQuery{Service: fleetService(x.service)},
		Consistency: wire.Stale, MinIndex: x.index, Wait: 5 * time.Minute}}, x.answered)
}

func (x *fleetWatcher) answered(resp *wire.Response) {
	if resp.Code != wire.OK {
		x.w.After(x.rng.Duration(1500*ms, 3*second), "watcher", x.host.index, x.ask)
		return
	}
	x.w.stats.Reads++
	list, _ := resp.Answer.Value.([]*catalog.CheckServiceNode)
	for i, entry := range list {
		if i < len(x.last) && entry == x.last[i] {
			continue
		}
		for _, c := range entry.Checks {
			if instance, change, ok := parseOutput(c); ok {
				x.seen[instance] = max(x.seen[instance], change)
			}
		}
	}
	x.last, x.index = list, max(1, resp.Answer.Index)
	x.ask()
}
