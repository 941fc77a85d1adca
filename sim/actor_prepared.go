package sim

import (
	"fmt"
	"time"

	"concord/agent/node/prepared"
	"concord/agent/wire"
	"concord/catalog"
	"concord/sim/invariants"
)

// queryClient has a service with one instance in each datacenter, and a prepared query that finds it. It changes the
// health of the instances and the query, one after the other, and runs the query. Nobody else touches them.
type queryClient struct {
	loop
	round   int    // with names of its own, because a write without a certain outcome may take effect late
	id      string // of the query; empty: it is not written yet
	version int
	here    invariants.Instance
	there   invariants.Instance // in the other datacenter, if there is one
	found   string              // the datacenter in which the last run found an instance
	busy    bool                // a step is under way
}

const (
	queriedNode = "sought"
	unknown     = ""
)

func queryClients(w *World) []actor {
	x := &queryClient{}
	x.loop = w.newLoop("seeker", "seeker", 50*ms, 2*second, x.next)
	x.restart()
	return []actor{x}
}

// restart begins again with other names.
func (x *queryClient) restart() {
	x.round++
	x.id, x.here = "", invariants.Instance{Datacenter: x.w.Datacenter}
	x.there = invariants.Instance{}
	if other := x.w.other(); other != nil {
		x.there.Datacenter = other.Datacenter
	}
}

func (x *queryClient) name() string {
	return fmt.Sprintf("%s-%s-%d", queriedNode, x.w.Datacenter, x.round)
}

func (x *queryClient) next() {
	x.busy = true
	x.step(func() {
		x.busy = false
		x.later()
	})
}

// step does what comes next, and calls done.
func (x *queryClient) step(done func()) {
	switch chance := x.rng.IntN(10); {
	case x.here.Status == unknown || chance == 0:
		x.change(&x.here, x.drawStatus(), done)
	case x.there.Datacenter != "" && (x.there.Status == unknown || chance == 1):
		x.change(&x.there, x.drawStatus(), done)
	case x.id == "" || chance == 2:
		x.write(done)
	case chance == 3:
		x.do("", &catalog.DeleteQuery{ID: x.id}, func() { x.restart() }, done)
	default:
		x.run(x.client(), nil, done)
	}
}

func (x *queryClient) client() prepared.Client {
	return prepared.Client{Datacenter: x.w.Datacenter, Seed: x.rng.Uint64()}
}

func (x *queryClient) drawStatus() string {
	if x.rng.Chance(1, 2) {
		return catalog.HealthPassing
	}
	return catalog.HealthCritical
}

// do makes a command. Unless it was certainly carried out, it takes other names.
func (x *queryClient) do(datacenter string, c catalog.Command, carriedOut, done func()) {
	x.ask(&wire.Request{Command: wire.AppendCommand(nil, c), Datacenter: datacenter}, func(resp *wire.Response) {
		switch {
		case resp.Code != wire.OK:
			x.restart()
		case resp.Result.Err != "":
			x.w.fail("prepared queries", "%T was refused: %s", c, resp.Result.Err)
		default:
			carriedOut()
		}
		done()
	})
}

func (x *queryClient) ask(req *wire.Request, then func(*wire.Response)) {
	h := x.w.hosts[x.rng.IntN(len(x.w.hosts))]
	if h.state != hostUp {
		then(&wire.Response{Code: wire.Failed, Err: h.name + " does not run"})
		return
	}
	h.request(req, then)
}

func (x *queryClient) change(i *invariants.Instance, status string, done func()) {
	name := x.name()
	c := &catalog.Register{Node: queriedNode, Address: "192.0.2.3",
		Service: &catalog.NodeService{ID: name, Service: name},
		Check:   &catalog.HealthCheck{CheckID: name, ServiceID: name, Status: status}}
	x.do(i.Datacenter, c, func() { i.Status = status }, done)
}

func (x *queryClient) write(done func()) {
	x.version++
	id := fmt.Sprintf("%08d-0000-4000-9000-%012d", x.w.base, x.round)
	q := catalog.PreparedQuery{ID: id, Name: x.name(), Service: catalog.ServiceQuery{Service: x.name()}}
	q.Service.Failover.NearestN, q.DNS.TTL = 1, x.ttl()
	x.do("", &catalog.WriteQuery{Update: x.id != "", Query: q}, func() { x.id = id }, done)
}

func (x *queryClient) ttl() string { return fmt.Sprintf("%ds", x.version) }

// run runs the query as the front doors do. But they wait for answers, and no event can. So each answer begins the run
// again, with all answers up to there.
func (x *queryClient) run(client prepared.Client, answers []*wire.Response, done func()) {
	var open *wire.Request
	given := answers
	result, last, err := prepared.Execute(func(datacenter string, req *wire.Request) *wire.Response {
		if len(given) > 0 {
			resp := given[0]
			given = given[1:]
			return resp
		}
		if open == nil {
			req.Datacenter, open = datacenter, req
		}
		return &wire.Response{Code: wire.Failed, Err: "not asked yet"}
	}, x.name(), client)
	if open != nil {
		x.ask(open, func(resp *wire.Response) { x.run(client, append(answers, resp), done) })
		return
	}
	x.ran(result, last, err)
	done()
}

func (x *queryClient) ran(result *prepared.Result, last *wire.Response, err error) {
	x.found = ""
	switch {
	case err != nil:
		x.w.fail("prepared queries", "%s: %v", x.name(), err)
	case last.Code != wire.OK:
	default:
		x.w.checks.verify("prepared queries", invariants.Prepared(result, x.ttl(), x.here, x.there))
		if len(result.Nodes) > 0 {
			x.found = result.Datacenter
			x.w.cover("prepared query answered")
		}
		if result.Failovers > 0 && x.found != "" {
			x.w.cover("prepared query answered by another datacenter")
		}
	}
}

// rest looks for the only healthy instance, which is in the other datacenter.
func (x *queryClient) rest() {
	if x.there.Datacenter == "" {
		return
	}
	begun := false
	done := func() { x.busy = false }
	x.w.expect("the instance in "+x.there.Datacenter, 2*time.Minute, func() bool {
		switch {
		case x.busy: // maybe still with the last step of before
		case !begun:
			begun = true
			x.restart()
		case x.there.Status != catalog.HealthPassing:
			x.busy = true
			x.change(&x.there, catalog.HealthPassing, done)
		case x.here.Status != catalog.HealthCritical:
			x.busy = true
			x.change(&x.here, catalog.HealthCritical, done)
		case x.id == "":
			x.busy = true
			x.write(done)
		case x.found != x.there.Datacenter:
			x.busy = true
			x.run(x.client(), nil, done)
		default:
			return true
		}
		return false
	})
}
