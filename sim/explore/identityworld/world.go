// Package identityworld lets package explore run the real agent/node/identity for two clusters and one client agent. The old
// cluster has the servers a and b, and the other one has n. Raft and gossip are only moves: a server gains or loses its
// leader, and an agent hears of n, or that the old servers have failed.
package identityworld

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/sim/explore"
	"concord/swim"
	"concord/transport"
)

const (
	successor, client = "n", "c"

	old clusterid.ID = "A"
)

var names = []string{"a", "b", successor, client}

type world struct {
	other     identity.Server // the claim of n
	servers   []string
	retryJoin []netip.AddrPort
	edited    bool // retry_join has led to the old cluster, with other lines
	follows   bool // the client agent may move to n
}

func address(name string) netip.AddrPort {
	return netip.AddrPortFrom(netip.IPv6Loopback(), uint16(slices.Index(names, name)))
}

// server is the claim of a machine; for the client agent, the zero value.
func (w *world) server(name string) (s identity.Server) {
	switch name {
	case client:
		return s
	case successor:
		s = w.other
	default:
		s.Name, s.Cluster = name, old
	}
	s.ID, s.State, s.Gossip, s.Addr = name, swim.StateAlive, address(name), transport.Addr(name)
	return s
}

func (w *world) recovered() bool { return w.other.Cluster.Replaces(old) }

func (w *world) Names() []string { return names }

func (w *world) Start(name string) explore.Machine {
	a := &agent{world: w, name: name}
	saved := identity.Affiliation{Cluster: w.server(name).Cluster}
	if name == client {
		saved.Cluster = old
	}
	if w.edited {
		saved.Digest, saved.Seeds = "other lines", []netip.AddrPort{address("a")}
	}
	text, _ := json.Marshal(saved) // never fails
	a.disk = string(text)
	a.start()
	return a
}

func (w *world) Irrelevant() []explore.Field {
	return []explore.Field{{Name: "identityworld.agent.world"}, {Name: "identity.Agent.host"}}
}

// Check has nothing to compare: each agent checks the rules when it acts.
func (w *world) Check([]any) error { return nil }

// Heal lets the old servers lose their leader, and then stops them. Without further help, a recovery must have fenced
// them unless it is their neighbour, and the client agent must follow if its retry_join leads only to n.
func (w *world) Heal(machines []explore.Machine) error {
	agents := map[string]*agent{}
	for _, m := range machines {
		agents[m.(*agent).name] = m.(*agent)
	}
	play := func(commands ...string) {
		for _, command := range commands {
			for queue := agents[strings.Fields(command)[1]].Command(command); len(queue) > 0; queue = queue[1:] {
				queue = append(queue, agents[queue[0].To].Receive(queue[0])...)
			}
		}
	}
	play("restart a", "restart b", "hear a", "hear b")
	play(slices.Repeat([]string{"wait a", "wait b"}, int(identity.Patience/identity.AskTimeout)+1)...)
	for _, a := range []*agent{agents["a"], agents["b"]} {
		if w.recovered() && !a.fenced && len(a.core.Neighbours) == 0 {
			return fmt.Errorf("Recovery Fences: %s runs beside its successor", a.name)
		}
	}
	play("stop a", "stop b", "wait c", "hear c", "seek c")
	play(slices.Repeat([]string{"wait c"}, int(identity.Patience/identity.AskTimeout)+1)...)
	if len(w.retryJoin) == 1 && w.follows && agents[client].core.Cluster == old {
		return errors.New("Fleet Follows: the client agent stays with a lost cluster")
	}
	return nil
}

func (w *world) Trace(setup, steps string) string {
	stage := explore.NewStage(w)
	err := stage.Play(setup + "\n" + steps)
	if err == nil {
		err = stage.Check()
	}
	outcome := "ok"
	if violation := explore.Violation(""); errors.As(err, &violation) {
		outcome = explore.Violated + string(violation)
	}
	return steps + "\n----\n" + outcome + "\n"
}
