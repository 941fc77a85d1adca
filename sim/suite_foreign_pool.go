package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/sim/invariants"
	"concord/swim"
)

// foreignPool plays Consul's agents, and what each server hears of them. Their gossip is a library, so this is a model
// of its timing: news of life takes a moment, and failures are noticed one after the other.
type foreignPool struct {
	loop
	agents []*foreignAgent
	ears   map[*Host]*ear
	fault  bool // one of hearing is under way

	invariant invariants.Foreign
	seen      uint64 // the last entry that the invariant was told of
}

type foreignAgent struct {
	member    swim.Member
	state     foreignState
	successor successor
	host      *Host // that runs Concord's agent in turns with this one; nil: none does
}

type foreignState uint8

const (
	foreignRuns foreignState = iota
	foreignKilled
	foreignDark // its machine is off
	foreignLeft
)

// successor is what listens at the address of an agent that is no longer a member of this pool.
type successor uint8

const (
	noSuccessor    successor = iota
	hasOtherKey              // by mistake, or that of its new cluster
	inOtherCluster           // with the same datacenter and key
	runsAlone
	isNamesake // it runs alone, with another ID
)

// hearing is how a server gets on with the pool.
type hearing uint8

const (
	hearsAll     hearing = iota
	hearsNothing         // not even other servers
	hearsServers         // but no agent
	isRejected           // the same, and a firewall refuses its connections
	hasWrongKey          // it reads only the servers that have the same wrong key
	isOff                // consul_agents = false
)

// ear is the membership of a server.
type ear struct {
	hearing
	epoch  int
	joined time.Duration // when it has found the pool
	view   map[string]swim.State
	due    map[string]time.Duration // when the view of an agent changes
}

func (w *World) foreign() *foreignPool { return stateOf[foreignPool](w) }

var foreignPools = workload{"foreign", makeForeignPools}

func makeForeignPools(w *World) []actor {
	if w.Options.Foreign == 0 {
		return nil
	}
	x := w.foreign()
	x.ears = map[*Host]*ear{}
	x.loop = w.newLoop("serf", "serf", 100*ms, 400*ms, x.step)
	x.steady = true
	add := func(name, id, addr string, state foreignState, h *Host) {
		m := swim.Member{Update: swim.Update{Name: name, ID: id, Addr: netip.MustParseAddrPort(addr)}}
		x.agents = append(x.agents, &foreignAgent{member: m, host: h})
		x.set(x.agents[len(x.agents)-1], state)
	}
	w.hooks.beforeBoot.add(x.boots)
	w.hooks.onCommit.add(x.committed)
	w.hooks.onForeignTask.add(x.answer)
	w.hooks.grace = x.grace
	for i := range w.Options.Foreign + 1 {
		add(fmt.Sprint("consul-", i), fmt.Sprintf("%08x-0000-4000-8000-ffffffffffff", i), fmt.Sprintf("10.9.0.%d:8301", i+1),
			map[bool]foreignState{true: foreignDark, false: foreignRuns}[i == 0], nil)
	}
	for _, h := range w.hosts[w.Options.Servers:] {
		add(h.name, h.id, h.gossip, foreignKilled, h)
	}
	for _, h := range w.hosts[:w.Options.Servers] {
		x.ears[h] = &ear{}
	}
	return []actor{x}
}

// start registers the agents as the restore of Consul's snapshot does. The first one has died during the move.
func (x *foreignPool) start() {
	for _, a := range x.agents[:x.w.Options.Foreign+1] {
		m := a.member
		x.w.askAny(x.rng, command(&catalog.Register{ID: m.ID, Node: m.Name, Address: m.Addr.Addr().String(),
			Check: &catalog.HealthCheck{CheckID: catalog.SerfCheckID, Status: catalog.HealthPassing,
				Notes: catalog.SerfForeignNotes}}), func(*wire.Response) {})
	}
	x.later()
}

func (x *foreignPool) stop() {} // the pool goes on in a cluster at rest

func (x *foreignPool) set(a *foreignAgent, state foreignState) {
	if a.state, a.successor = state, noSuccessor; state == foreignRuns {
		x.invariant.Runs(a.member.Name, x.w.Now())
	} else {
		x.invariant.Ends(a.member.Name)
	}
}

// boots ends the foreign agent of a host on which Concord's starts.
func (x *foreignPool) boots(h *Host) {
	for _, a := range x.agents {
		if a.host == h && a.state == foreignRuns {
			x.set(a, foreignKilled)
		}
	}
}

func (x *foreignPool) step() {
	for _, h := range x.w.hosts[:x.w.Options.Servers] {
		if h.state == hostUp {
			x.listen(h, x.ears[h])
		}
	}
	x.later()
}

// listen tells a server what is new.
func (x *foreignPool) listen(h *Host, e *ear) {
	now, changed := x.w.Now(), false
	if e.hearing == isOff {
		e.epoch = 0
		h.input(func() { h.node.LoseForeign() })
		return
	}
	if e.epoch != h.epoch {
		*e = ear{hearing: e.hearing, epoch: h.epoch, joined: now + x.rng.Duration(0, 2*second),
			view: map[string]swim.State{}, due: map[string]time.Duration{}}
		changed = true
	}
	var members []swim.Member
	for _, a := range x.agents {
		m := a.member
		next, least, most := e.next(a, now)
		switch due, waits := e.due[m.Name]; {
		case next == e.view[m.Name]:
			delete(e.due, m.Name)
		case !waits || due > now+most:
			e.due[m.Name] = now + x.rng.Duration(least, most)
		case due <= now:
			e.view[m.Name], changed = next, true
			delete(e.due, m.Name)
		}
		if m.State = e.view[m.Name]; m.State != 0 {
			members = append(members, m)
		}
	}
	if changed {
		h.input(func() { h.node.HearForeign(members) })
	}
}

// next is what a server comes to think of an agent, and how long that takes.
func (e *ear) next(a *foreignAgent, now time.Duration) (state swim.State, least, most time.Duration) {
	hears, was := e.hearing == hearsAll && now >= e.joined, e.view[a.member.Name]
	switch {
	case hears && a.state == foreignRuns:
		return swim.StateAlive, 0, second
	case hears && a.state == foreignLeft && was != 0:
		return swim.StateLeft, 0, 500 * ms
	case was != swim.StateAlive:
		return was, 0, 0
	case hears:
		return swim.StateDead, 4 * second, 8 * second
	}
	return swim.StateDead, 4 * second, 20 * second
}

// answer responds to a leader's question for agents.
func (x *foreignPool) answer(h *Host, t node.ForeignTask) {
	if t.Ask != nil {
		answer := x.testify(h, t.Ask)
		h.later(x.rng.Duration(ms, 2*second), "testimony", func() { h.input(func() { h.node.OnDone(answer) }) })
	}
}

func (x *foreignPool) testify(h *Host, asked []swim.Member) *node.Testimony {
	e, now, t := x.ears[h], x.w.Now(), &node.Testimony{Findings: map[string]node.Finding{}}
	t.Agent = e.hearing == hearsAll && slices.ContainsFunc(x.agents, func(a *foreignAgent) bool {
		return a.state == foreignRuns && e.view[a.member.Name] == swim.StateAlive
	})
	var witnesses []*ear
	for o, other := range x.ears {
		if o != h && o.state == hostUp && other.epoch == o.epoch && now >= other.joined+2*second &&
			e.hearing != hearsNothing && other.hearing != hearsNothing &&
			(e.hearing == hasWrongKey) == (other.hearing == hasWrongKey) {
			t.Server, witnesses = true, append(witnesses, other)
		}
	}
	for _, m := range asked {
		i := slices.IndexFunc(x.agents, func(a *foreignAgent) bool { return a.member.Name == m.Name })
		found, a := node.Vouched, x.agents[i]
		if !slices.ContainsFunc(witnesses, func(o *ear) bool { return o.view[m.Name] == swim.StateAlive }) {
			visit := e.visit(a)
			found = visit.Finding(m, t.Agent)
			// A known limit: a server that has missed the leave takes the agent for cut off, and joins it.
			if found == node.Vouched && visit.Listed && a.successor == runsAlone && m.State != swim.StateLeft {
				x.set(a, foreignRuns)
			}
		}
		t.Findings[m.Name] = found
	}
	return t
}

// visit is what a server finds at an agent's address. The product decides what follows from it.
func (e *ear) visit(a *foreignAgent) node.Visit {
	switch {
	case e.hearing == isRejected:
		return node.Visit{Responded: true}
	case e.hearing != hearsAll && e.hearing != hasWrongKey, a.state == foreignDark:
		return node.Visit{}
	case a.state != foreignRuns && a.successor == noSuccessor:
		return node.Visit{Responded: true}
	case e.hearing == hasWrongKey, a.successor == hasOtherKey:
		return node.Visit{Responded: true, Unreadable: true}
	case a.successor == isNamesake:
		return node.Visit{Responded: true, Listed: true, ID: "ffffffff-0000-4000-8000-000000000000"}
	}
	return node.Visit{Responded: true, Listed: true, ID: a.member.ID, OtherCluster: a.successor == inOtherCluster,
		InTouch: a.state == foreignRuns}
}

// committed tells the invariant of a command, once.
func (x *foreignPool) committed(index uint64, cmd catalog.Command) {
	if index <= x.seen {
		return
	}
	x.seen = index
	c, now := &x.w.checks, x.w.Now()
	switch cmd := cmd.(type) {
	case *catalog.Deregister:
		if cmd.ServiceID == "" && cmd.CheckID == "" {
			c.verify("foreign agents", x.invariant.Lost(cmd.Node, "deregistered", now))
		}
	case *catalog.Register:
		switch check := cmd.Check; {
		case check == nil || check.CheckID != catalog.SerfCheckID:
		case check.Status == catalog.HealthPassing:
			x.invariant.Passing(cmd.Node, check.MarksForeign(), now)
		default:
			c.verify("foreign agents", x.invariant.Lost(cmd.Node, "taken for failed", now))
		}
	}
}

// grace is how long the leader keeps dead agents on purpose. If it has never met most of those that are healthy in the
// catalog, they may be alive in another part of a split pool. It then waits five minutes, and fails one each minute.
func (x *foreignPool) grace() time.Duration {
	answer, err := x.w.readLeader(&catalog.StateChecksQuery{State: catalog.HealthPassing})
	if err != nil {
		return 0
	}
	var met, unmet int
	for _, c := range answer.Value.([]*catalog.HealthCheck) {
		switch {
		case !c.MarksForeign():
		case x.ears[x.w.leader()].view[c.Node] == 0:
			unmet++
		default:
			met++
		}
	}
	if unmet <= met {
		return 0
	}
	return 5*time.Minute + time.Duration(unmet-met-1)*time.Minute
}

// missed names an agent of which the catalog does not say the truth.
func (x *foreignPool) missed() string {
	answer, err := x.w.readLeader(&catalog.StateChecksQuery{State: catalog.HealthPassing})
	if err != nil {
		return err.Error()
	}
	for _, h := range x.w.hosts[:x.w.Options.Servers] {
		if len(x.ears[h].due) > 0 {
			return h.name + " has not heard all about Consul's agents"
		}
	}
	for _, a := range x.agents {
		checks := answer.Value.([]*catalog.HealthCheck)
		i := slices.IndexFunc(checks, func(c *catalog.HealthCheck) bool {
			return c.Node == a.member.Name && c.CheckID == catalog.SerfCheckID
		})
		if marked := i >= 0 && checks[i].MarksForeign(); marked != (a.state == foreignRuns) || a.host != nil && i < 0 {
			return fmt.Sprintf("the catalog is wrong about the agent of %s", a.member.Name)
		}
	}
	return ""
}
