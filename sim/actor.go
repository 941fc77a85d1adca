package sim

import (
	"errors"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// actor uses a cluster, or tends it. It has the methods that it needs, and embeds idle for the others.
type actor interface {
	// start begins its work, shortly before the faults begin.
	start()
	// stop ends its work, in a healed cluster. Operations under way may end.
	stop()
	// rest does an action that must succeed in a cluster at rest.
	rest()
	// missed names news that has not reached the actor yet, "" if there is none.
	missed() string
}

// makeActors makes the actors of all datacenters.
func (w *simulation) makeActors() {
	for _, workload := range w.suite.workloads {
		for _, d := range w.worlds {
			w.actors = append(w.actors, workload.make(d)...)
		}
	}
}

// missed names news that an actor has not seen yet, "" if each has seen everything.
func (w *simulation) missed() string {
	for _, a := range w.actors {
		if missed := a.missed(); missed != "" {
			return missed
		}
	}
	return ""
}

// idle is an actor that does nothing.
type idle struct{}

func (idle) start()         {}
func (idle) stop()          {}
func (idle) rest()          {}
func (idle) missed() string { return "" }

// loop is an actor that makes one step after the other, with a pause before each. A step ends by calling later.
type loop struct {
	idle
	w           *World
	rng         *prng.Rand
	event       string
	least, most time.Duration // of a pause
	next        func()
	over        bool
	steady      bool // it keeps its pace when the others slow down
}

// newLoop takes the names of the loop's events in the trace, and of its stream of randomness. They are part of what a
// seed means, so they stay when an actor gets another name.
func (w *World) newLoop(event, stream string, least, most time.Duration, next func()) loop {
	return loop{w: w, rng: w.rng.Fork(stream), event: event, least: least, most: most, next: next}
}

func (l *loop) start() { l.later() }
func (l *loop) stop()  { l.over = true }

func (l *loop) later() {
	pause := l.rng.Duration(l.least, l.most)
	if !l.steady {
		pause = l.w.paced(pause)
	}
	l.w.After(pause, l.event, -1, func() {
		if !l.over {
			l.next()
		}
	})
}

// paced stretches a client's pause. Clients wait for the end of a quiet phase. They also slow down some seconds after
// the faults have ended, because load finds little in a sound cluster, and costs most of a run's time.
func (w *simulation) paced(pause time.Duration) time.Duration {
	if w.healed > 0 && w.Now() > w.healed+3*second {
		return 4 * pause
	}
	if w.suite.untilBusy != nil {
		pause += w.suite.untilBusy(w.Now() + pause)
	}
	return pause + max(0, w.quietUntil-w.Now())
}

// askAny sends a request to any agent. If that is down, it is certain that nothing happened.
func (w *World) askAny(rng *prng.Rand, req *wire.Request, done func(*wire.Response)) {
	if h := w.hosts[rng.IntN(len(w.hosts))]; h.state == hostUp {
		h.request(req, done)
		return
	}
	done(&wire.Response{Code: wire.NoLeader})
}

func command(c catalog.Command) *wire.Request {
	return &wire.Request{Command: wire.AppendCommand(nil, c)}
}

// commandBy is a command with the token of a secret.
func commandBy(secret string, c catalog.Command) *wire.Request {
	req := command(c)
	req.Token = catalog.Fingerprint(secret)
	return req
}

// asOperator gives a request the management token.
func asOperator(req *wire.Request) *wire.Request {
	req.Token = catalog.Fingerprint(managementSecret)
	return req
}

// readLeader looks into the leader's state, without a request.
func (w *World) readLeader(q catalog.Query) (catalog.Answer, error) {
	leader := w.leader()
	if leader == nil || leader.disk.machine == nil {
		return catalog.Answer{}, errors.New("nobody leads")
	}
	answer, _, err := leader.disk.machine.Read(q)
	return answer, err
}

// askedBy returns the datacenter whose agents a client or watcher asks. The first few ask in the other datacenter,
// although they work on the state of their own. This checks what clients see from there.
func (w *World) askedBy(number int) *World {
	if other := w.other(); other != nil && number < w.run.Remote.Abroad {
		return other
	}
	return w
}

func pick[T any](r *prng.Rand, among ...T) T { return among[r.IntN(len(among))] }

func procedure(p wire.Procedure) *wire.Request {
	return &wire.Request{Procedure: p, Token: catalog.Fingerprint(managementSecret)}
}
