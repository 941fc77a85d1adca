package sim

import (
	"fmt"
	"time"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
)

// deployer changes the services and checks at one agent. It also changes that agent's records in the catalog, which
// anti-entropy has to undo.
type deployer struct {
	loop
	host  *Host
	count int
}

func deployers(w *World) (all []actor) {
	if w != w.worlds[0] {
		return nil
	}
	for _, h := range w.hosts {
		x := &deployer{host: h}
		x.loop = w.newLoop("deployer", fmt.Sprint("deployer-", h.index), 50*ms, 700*ms, x.next)
		all = append(all, x)
	}
	return all
}

func (x *deployer) next() {
	switch h := x.host; {
	case x.w.nemesis.over:
		return
	case h.state != hostUp:
	case h.syncsOften() && x.rng.Chance(1, 2):
		x.w.askAny(x.rng, command(&catalog.TxnWrite{Ops: []catalog.TxnOp{x.interference()}}), func(*wire.Response) {})
	default:
		h.input(func() {
			h.node.WithAgent(func(now time.Duration, a *local.State) { x.w.checks.verify("agent", x.deploy(now, a)) })
		})
	}
	x.later()
}

func (x *deployer) deploy(now time.Duration, a *local.State) error {
	x.count++
	r, version := x.rng, fmt.Sprint("version-", x.count)
	app := appPrefix + pick(r, editedTags...)
	check := ttlCheck(pick(r, app, "disk", "memory"))
	if check.Notes = version; r.Chance(1, 4) {
		check.TTL, check.DeregisterCriticalServiceAfter = agentInterval, pick(r, 0, agentInterval)
	}
	_, hasApp := a.Service(app)
	before, hasCheck := a.Check(check.ID)
	keepsStatus := func(err error) error {
		now, _ := a.Check(check.ID)
		leavesFailure := before.Check.Status == catalog.HealthCritical && now.Check.ServiceID != before.Check.ServiceID
		if hasCheck && err == nil && !leavesFailure && now.Check.Status != before.Check.Status {
			x.w.fail("kept status", "a new registration at %s has made the check %s %s, which was %s", x.host.name, check.ID,
				now.Check.Status, before.Check.Status)
		}
		return err
	}
	switch n := r.IntN(10); {
	case n == 0 && hasApp:
		return a.RemoveService(now, app)
	case n == 1 && hasCheck:
		return a.RemoveCheck(now, check.ID)
	case n == 2:
		a.SetMeta(now, map[string]string{"version": version})
		return nil
	case n < 7 && hasCheck:
		return a.SetTTL(now, check.ID, pick(r, statuses...), version)
	case check.ID == app || !hasApp:
		return keepsStatus(a.AddService(now, local.ServiceDefinition{ID: app, Name: "local", Tags: []string{version},
			EnableTagOverride: r.Chance(1, 4), Checks: []local.CheckDefinition{check}}))
	}
	check.ServiceID = pick(r, "", "", app)
	return keepsStatus(a.AddCheck(now, check))
}

// interference deletes one of the agent's records, changes one field of it, or adds a record that the agent lacks.
func (x *deployer) interference() catalog.TxnOp {
	const other = "other"
	r, h := x.rng, x.host
	op := catalog.TxnOp{Verb: pick(r, catalog.TxnSet, catalog.TxnSet, catalog.TxnDelete)}
	services, checks := h.node.Agent().Services(), h.node.Agent().Checks()
	switch n := r.IntN(10); {
	case n < 5 && len(checks) > 0:
		c := pick(r, checks...).Check
		if op.Check = &c; op.Verb == catalog.TxnSet {
			*pick(r, &c.CheckID, &c.Name, &c.Notes, &c.Output, &c.Status) = catalog.HealthWarning
		}
	case n < 9 && len(services) > 0:
		s := pick(r, services...).Service
		if op.ServiceNode, op.Service = h.name, &s; op.Verb == catalog.TxnSet {
			pick(r, func() { s.ID = other }, func() { s.Service = other }, func() { s.Port++ },
				func() { s.Tags = []string{other} }, func() { s.Meta = map[string]string{other: other} })()
		}
	default:
		op.Node = &catalog.Node{ID: h.id, Node: h.name, Address: pick(r, h.started.Address, "192.0.2.4")}
	}
	return op
}
