package pool

import (
	"net/netip"
	"slices"

	"concord/agent/node"
	"concord/swim"
)

// maxWitnesses is how many agents are asked, and how many servers.
const maxWitnesses = 4

// testify finds out whether agents are gone. It asks them after the witnesses: these may have believed this server just
// when a partition ended, and then the agents answer, too.
func (p *Pool) testify(asked []swim.Member) *node.Testimony {
	v, t := p.view.Load(), &node.Testimony{Findings: map[string]node.Finding{}}
	servers := slices.DeleteFunc(slices.Clone(v.servers), func(m swim.Member) bool { return m.Name == p.cfg.Name })
	agents := slices.DeleteFunc(slices.Clone(v.agents), func(m swim.Member) bool { return m.State != swim.StateAlive })
	witnesses := append(some(servers, maxWitnesses), some(agents, maxWitnesses)...)
	alive := map[string]netip.AddrPort{}
	for i, r := range each(witnesses, func(m swim.Member) report { return p.scout(m.Addr) }) {
		w := witnesses[i]
		if p.visitOf(w.Name, r).Finding(w, true) != node.Vouched { // it may have moved, too
			continue
		}
		t.Server = t.Server || w.Tags[tagRole] == roleServer
		t.Agent = t.Agent || w.Tags[tagRole] != roleServer
		for _, o := range r.peers {
			if o.alive() {
				alive[o.name] = w.Addr
			}
		}
	}
	for i, found := range each(asked, func(m swim.Member) node.Finding {
		addr := p.withPort(m.Addr)
		switch witness, vouched := alive[m.Name]; {
		case addr.IsValid() && !p.allows(addr): // a snapshot has brought its node, and it will never be a member
			return node.Ended
		case vouched:
			p.hint(witness)
			return node.Vouched
		case !addr.IsValid():
			return node.Silent
		}
		visit := p.visitOf(m.Name, p.scout(addr))
		found := visit.Finding(m, t.Agent)
		if found == node.Vouched && visit.Listed {
			p.hint(addr)
		}
		return found
	}) {
		t.Findings[asked[i].Name] = found
	}
	return t
}

// visitOf sums up what a scout has found at the address of the member with a name.
func (p *Pool) visitOf(name string, r report) node.Visit {
	visit := node.Visit{Responded: r.spoke || r.ended, Unreadable: r.spoke && r.peers == nil}
	v, ours, theirs := p.view.Load(), false, false
	for _, o := range r.peers {
		switch {
		case !o.alive() || o.tags[tagDatacenter] != p.cfg.Datacenter:
			continue
		case p.isStranger(o):
			theirs = true
			continue
		case o.name == name:
			visit.Listed, visit.ID = true, o.tags[tagID]
		default:
			visit.InTouch = visit.InTouch || v.stateOf(o) != 0 && v.stateOf(o) != swim.StateLeft
		}
		ours = ours || o.tags[tagRole] == roleServer
	}
	visit.OtherCluster = theirs && !ours
	return visit
}
