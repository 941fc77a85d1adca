package sim

import (
	"fmt"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// proceduresSuite tests the writes that are no commands, such as changes of the CA. A server passes them to its driver,
// and no leader recognizes a repetition.
//
// Promise: such a procedure begins at most once, not at all if it is refused, and not long after its client has stopped
// waiting.
//
// Workloads: four callers at any agent, beside ordinary clients.
//
// Faults: none of its own. In the preset, responses are lost, and requests wait in paused servers.
//
// Checks: "procedures" sees each task that reaches a driver, and each response.
var proceduresSuite = &suite{
	key:       "procedures",
	workloads: []workload{clients, {make: procedureCallers}, listUsers},
	promises: map[string]promise{
		"procedures": {Correctness, "A procedure that writes takes effect at most once, and not if it is refused."},
	},
}

// callingProcedures is the preset in which procedures lose their responses, and wait in paused servers.
func callingProcedures(seed uint64) Options {
	r := prng.New(seed).Fork("options/procedures")
	o := base("procedures", seed, r)
	o.Procedures, o.Servers, o.Agents, o.Clients, o.Watchers = true, 3, 2, 1, 0
	for _, kind := range []string{"reset", "pause", "one-way", "crash-leader", "transfer"} {
		o.Faults.Every[kind] = r.Duration(2*second, 6*second)
	}
	if seed%2 == 0 {
		o.Clients, o.Duration = 4, 20*second
		o.Faults.Every[unansweredOutage.name] = r.Duration(unansweredOutage.lo, unansweredOutage.hi)
	}
	return o
}

// procedureCaller makes one procedure after the other.
type procedureCaller struct {
	loop
	calls procedureCalls
}

// procedureCalls are the calls of all callers in a datacenter, by name.
type procedureCalls map[string]*procedureCall

// procedureCall is what has become of one call.
type procedureCall struct {
	begun   bool
	refusal string
	ended   time.Duration // when its client stopped waiting; 0: it still waits
}

func procedureCallers(w *World) (all []actor) {
	calls := procedureCalls{}
	w.hooks.carriesOut = calls.carriesOut
	for n := range 4 {
		x := &procedureCaller{calls: calls}
		x.loop = w.newLoop("procedure", fmt.Sprint("procedures-", n), 10*ms, 300*ms, x.next)
		all = append(all, x)
	}
	return all
}

func (x *procedureCaller) next() {
	w, h := x.w, pick(x.rng, x.w.hosts...)
	if x.later(); h.state != hostUp {
		return
	}
	name, call := fmt.Sprint("call ", len(x.calls)), &procedureCall{}
	x.calls[name] = call
	peer := &wire.PeerRequest{Name: name}
	p := pick[wire.Procedure](x.rng, &wire.ConfigureAuthority{Config: &catalog.AuthorityConfig{Provider: name}},
		&wire.MakePeeringToken{Peer: peer}, &wire.EstablishPeering{Peer: peer}, &wire.ChangeAllKeys{Sealed: []byte(name)})
	h.request(procedure(p), func(resp *wire.Response) {
		switch call.ended = w.Now(); resp.Code {
		case wire.OK:
			w.cover(fmt.Sprintf("procedure %T", p))
		case wire.Unknown:
			w.cover("procedure with an unknown outcome")
		default:
			call.refusal = resp.Err
			call.checkRefusal(w, name)
		}
	})
}

func (c *procedureCall) checkRefusal(w *World, name string) {
	if c.begun && c.refusal != "" {
		w.fail("procedures", "%s was carried out, but its client was told %q", name, c.refusal)
	}
}

// nameOfCall finds the name that a procedureCaller has put into the arguments.
func nameOfCall(p wire.Procedure) string {
	switch p := p.(type) {
	case *wire.ConfigureAuthority:
		return p.Config.Provider
	case *wire.MakePeeringToken:
		return p.Peer.Name
	case *wire.EstablishPeering:
		return p.Peer.Name
	case *wire.ChangeAllKeys:
		return string(p.Sealed)
	}
	return ""
}

// carriesOut takes the task of a procedureCaller, and reports whether it is one. It takes a while, as making a key does.
func (calls procedureCalls) carriesOut(h *Host, t node.CertifyTask) bool {
	w, name := h.w, nameOfCall(t.Procedure)
	call := calls[name]
	switch {
	case call == nil:
		return false
	case call.begun:
		w.fail("procedures", "%s carries out %s (%T) a second time", h.name, name, t.Procedure)
	case call.ended != 0 && w.Now() > call.ended+patience:
		w.fail("procedures", "%s begins %s, which has failed %v ago", h.name, name, w.Now()-call.ended)
	}
	call.begun = true
	call.checkRefusal(w, name)
	h.later(h.rng.Duration(ms, 300*ms), "procedure carried out", func() {
		h.input(func() { h.node.OnDone(&node.CertifyDone{Number: t.Number, Response: &wire.Response{}}) })
	})
	return true
}
