package node

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/agent/node/duty"
	"concord/agent/wire"
	"concord/swim"
)

// maxUnconfirmed bounds the members that a log line, a reply or the metrics name.
const maxUnconfirmed = 10

// Unconfirmed names the live members that have not responded to this agent for some ten seconds. Each agent asks the
// servers. The leader also asks each member whose health it has to write, and each client agent that has refuted a suspicion.
func (n *Node) Unconfirmed() wire.Unconfirmed { return firstUnconfirmed(n.lan.Unconfirmed()) }

func firstUnconfirmed(all []swim.Member) wire.Unconfirmed {
	u := wire.Unconfirmed{Count: uint64(len(all))}
	for _, m := range all[:min(len(all), maxUnconfirmed)] {
		u.Members = append(u.Members, wire.UnconfirmedMember{Node: m.Name, Address: m.Addr.String()})
	}
	return u
}

func nameUnconfirmed(u wire.Unconfirmed) string {
	var names []string
	for _, m := range u.Members {
		names = append(names, m.Node+" at "+m.Address)
	}
	return strings.Join(names, ", ")
}

// leaderConfiguration is the Raft configuration, with the members that the leader cannot confirm, and its stall.
func (s *server) leaderConfiguration() *wire.Reply {
	reply := s.configuration()
	reply.Stall = s.stall()
	if u := s.n.Unconfirmed(); u.Count > 0 {
		reply.Unconfirmed = &u
	}
	if t := s.caTrouble; t.Reason != "" {
		reply.CATrouble = &t
	}
	return reply
}

// unconfirmedServers lists the servers that are alive in gossip, but have long not responded to this agent.
func (n *Node) unconfirmedServers() []swim.Member {
	return slices.DeleteFunc(n.lan.Unconfirmed(), func(m swim.Member) bool {
		_, server := n.cfg.serverOf(m)
		return !server
	})
}

// unconfirmedCause ends the cause of a Blocker that names such servers.
const unconfirmedCause = "does not respond at the address that it advertises"

// notCounted is the Blocker of a bootstrap for which servers do not count. It is zero if all have responded.
func (n *Node) notCounted(facts []any) Blocker {
	servers := n.unconfirmedServers()
	if len(servers) == 0 {
		return Blocker{}
	}
	return Blocker{NotBootstrapped, "a server does not count for the bootstrap, because it " + unconfirmedCause,
		wire.UnconfirmedRemedy, append(facts, "unconfirmed", nameUnconfirmed(firstUnconfirmed(servers)))}
}

// noneResponds is the Blocker of an agent that needs one of the named servers. It is zero unless all are unconfirmed,
// because the agent could otherwise use another one, and their addresses would not be the cause.
func (n *Node) noneResponds(names []string) Blocker {
	servers := slices.DeleteFunc(n.unconfirmedServers(), func(m swim.Member) bool { return !slices.Contains(names, m.Name) })
	if len(servers) == 0 || len(servers) < len(names) {
		return Blocker{}
	}
	return Blocker{NoLeader, "each server that could give this agent a cluster is alive in gossip, but " + unconfirmedCause,
		"set its advertise_addr to an address that this agent reaches, and open its LAN gossip port for UDP and TCP",
		[]any{"unconfirmed", nameUnconfirmed(firstUnconfirmed(servers))}}
}

// unconfirmedLog is the duty by which the leader logs the members that it cannot confirm: soon after they have
// changed, and once a minute while there are any.
type unconfirmedLog struct {
	timer
	s      *server
	told   string
	toldAt time.Duration
}

// unconfirmedSpacing is the least time between two such lines.
const unconfirmedSpacing = 5 * time.Second

func (u *unconfirmedLog) lead(leadership) { u.onGossip() }
func (u *unconfirmedLog) follow()         { u.at, u.told = never, "" }

func (u *unconfirmedLog) onGossip() {
	if u.s.leads() {
		u.by(max(u.s.n.now+duty.ReconcileDelay, u.toldAt+unconfirmedSpacing))
	}
}

func (u *unconfirmedLog) tick() {
	n := u.s.n
	list := n.Unconfirmed()
	if u.at = never; list.Count == 0 {
		u.told = ""
		return
	}
	if state := fmt.Sprint(list); state != u.told || n.now >= u.toldAt+reportEvery {
		u.told, u.toldAt = state, n.now
		n.log(Warn, "server", "a member is alive in gossip, but does not respond to the servers at the address that it "+
			"advertises: "+wire.UnconfirmedRemedy, "members", nameUnconfirmed(list), "count", list.Count)
	}
	u.at = u.toldAt + reportEvery
}
