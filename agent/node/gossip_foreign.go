package node

import (
	"concord/agent/node/duty"
	"concord/catalog/userevent"
	"concord/swim"
)

// Foreign agents are client agents that speak another gossip: Consul's own. A server is a member of their pool, too.
// The driver runs that pool, and tells the node what it hears there.

const (
	// TagForeign is that of a server that is in the foreign pool.
	TagForeign = "consul_agents"
	// TagRehearsal is that of a server that stays out of the foreign pool, because its cluster is a rehearsal.
	TagRehearsal = "consul_rehearsal"
	// TagAgent is "consul" for a foreign agent.
	TagAgent = duty.TagAgent
)

// ForeignTask is for the driver of the foreign pool. Exactly one field is set.
type ForeignTask struct {
	// Look tells that the catalog may have foreign agents now. Only this task comes without a pool.
	Look bool
	// Resync asks the agents to compare their services with the catalog: this server leads now, or has restored it.
	Resync bool
	// Event is a user event of the datacenter, whatever its filters say.
	Event *userevent.Event
	// Ask has agents that seem to be gone; answered by Testimony. The port of one that the pool does not know is 0.
	Ask []swim.Member
}

type (
	// Testimony is the result of ForeignTask.Ask.
	Testimony duty.Testimony
	// Finding is what a Testimony says about one agent.
	Finding = duty.Finding
	// Visit is what the driver has found at an agent's address. It yields a Finding.
	Visit = duty.Visit
)

const Vouched, Silent, Ended = duty.Vouched, duty.Silent, duty.Ended

func (t *Testimony) tell(n *Node) { n.server.led.Reconciler.OnTestimony((*duty.Testimony)(t)) }

// HearForeign tells a server all client agents that the foreign pool knows, as alive, dead or left.
func (n *Node) HearForeign(members []swim.Member) {
	n.begin()
	s := n.server
	p, before := &s.foreign, s.foreign.Members
	if !p.On {
		p.On, p.Since = true, n.now
		s.led.Reconciler.OnForeignJoin()
		s.bootstrap.tellTags()
	}
	p.Members = make(map[string]swim.Member, len(members))
	for _, m := range members {
		if m.Since = 0; !m.State.IsLive() {
			m.Since = n.now
		}
		if old := before[m.Name]; old.State == m.State {
			m.Since = old.Since
		} else if measure := n.cfg.LAN.Swim.Measure; measure != nil {
			for _, metric := range n.foreignMetrics(&old, m.State) {
				measure(metric, 1)
			}
		}
		p.Members[m.Name] = m
	}
	for name, old := range before {
		if _, stays := p.Members[name]; !stays && !old.State.IsLive() {
			s.led.Reconciler.OnForeignReap(old)
		}
	}
	s.foreignChanged()
}

// foreignMetrics are those that count the new state of a foreign agent, as they would for a member of the LAN pool.
func (n *Node) foreignMetrics(old *swim.Member, is swim.State) []swim.Metric {
	switch {
	case is == swim.StateAlive && old.State == swim.StateDead && n.now-old.Since < swim.FlapWindow:
		return []swim.Metric{swim.MetricJoin, swim.MetricFlap}
	case is == swim.StateAlive:
		return []swim.Metric{swim.MetricJoin}
	case old.Name == "": // it went before this server knew it
		return nil
	case is == swim.StateDead:
		return []swim.Metric{swim.MetricFailed}
	}
	return []swim.Metric{swim.MetricLeft}
}

// LoseForeign tells a server that it is not in the foreign pool any more.
func (n *Node) LoseForeign() {
	n.begin()
	if s := n.server; s.foreign.On {
		s.foreign.On, s.foreign.Members = false, nil
		s.bootstrap.tellTags()
		s.foreignChanged()
	}
}

// SetRehearsal tells a server whether it is part of a rehearsal, which it passes on to the other servers.
func (n *Node) SetRehearsal(is bool) {
	n.begin()
	if s := n.server; s.foreign.Rehearsal != is {
		s.foreign.Rehearsal = is
		s.bootstrap.tellTags()
	}
}

func (s *server) foreignChanged() {
	s.led.Reconciler.Soon()
	s.n.env.Agent(AgentTask{MembersChanged: true})
}

// tellForeign gives a task to the foreign pool, if this is a server in one.
func (n *Node) tellForeign(t ForeignTask) {
	if n.server != nil && n.server.foreign.On {
		n.env.Foreign(t)
	}
}

// ForeignMembers lists the foreign agents by name, as this server hears them.
func (n *Node) ForeignMembers() []swim.Member {
	if n.server == nil {
		return nil
	}
	return n.server.foreign.Sorted()
}
