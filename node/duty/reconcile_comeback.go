package duty

import (
	"time"

	"concord/catalog"
	"concord/node/local"
	"concord/swim"
	"concord/wire"
)

// A failed node whose member is alive again turns healthy on any two of three grounds: the member has confirmed itself,
// its agent has reported a sync, and local.ComebackTime has passed. DESIGN.md has the reasons.

// unconfirmedOutput is that of a serfHealth which passes without the member's confirmation. It makes each leader ask.
const unconfirmedOutput = "Agent alive, but it does not respond to the servers at its gossip address"

// comebacks are the live members of failed nodes, by their names in gossip.
type comebacks map[string]*comeback

type comeback struct {
	id     string
	since  time.Duration // it has not failed since then
	synced bool
}

// onMember begins anew at each return, because a member may fail and return between two passes. The next pass drops the
// members whose nodes have not failed.
func (all comebacks) onMember(now time.Duration, ev swim.Event) {
	if m := ev.Member; ev.Type == swim.EventJoin {
		all[m.Name] = &comeback{id: m.ID, since: now}
	}
}

// next returns the comebacks of a pass.
func (all comebacks) next(now time.Duration, live []poolMember, reg memberRecords) comebacks {
	next := comebacks{}
	for _, m := range live {
		if !reg.critical(m.Name) {
			continue
		}
		if next[m.Name] = all[m.Name]; all[m.Name] == nil || all[m.Name].id != m.ID {
			next[m.Name] = &comeback{id: m.ID, since: now}
		}
	}
	return next
}

// comeback tells whether a live member's agent has synced, and whether the wait for that is over. There is no wait if
// its node has not failed.
func (r *Reconciler) comeback(m swim.Member) (synced, waited bool) {
	c := r.back[m.Name]
	if c == nil {
		return false, true
	}
	wait := c.since + local.ComebackTime - r.s.Now()
	if wait > 0 {
		r.Within(wait)
	}
	return c.synced, wait <= 0
}

// OnSynced takes an agent's report, whose permission the caller has checked, and returns the response. A report from
// before the member's last failure has a lower incarnation than the claim with which it returned.
func (r *Reconciler) OnSynced(s wire.Synced) *wire.Response {
	c := r.back[s.Node]
	m, known := r.pool.Member(s.Node)
	if c == nil || !known || !m.State.IsLive() || c.id != s.ID || m.ID != s.ID || s.Incarnation < m.Incarnation {
		return &wire.Response{Code: wire.Refused, Err: "the leader does not wait for this sync"}
	}
	if !c.synced {
		c.synced = true
		r.Soon()
	}
	return &wire.Response{}
}

// restoreUnconfirmed gives a node that the servers cannot reach the health that it had before it failed. If its
// serfHealth was created by that failure, it had none.
func (r *Reconciler) restoreUnconfirmed(l Leadership, m swim.Member, reg memberRecords) {
	const message = "member is back, and its agent has synced, but it does not respond to the servers"
	node, check := reg.node(m.Name), reg.check(m.Name)
	if check.CreateIndex == check.ModifyIndex {
		l.Log(Info, "server", message+", removing its failed health", "member", m.Name)
		r.propose(l, &catalog.Deregister{Datacenter: r.cfg.Datacenter, Node: node.Node, NodeID: node.ID,
			CheckID: catalog.SerfCheckID}, node.Node)
		return
	}
	cmd := r.failure(node)
	cmd.Check = serfCheck(node.Node, catalog.HealthPassing, unconfirmedOutput)
	r.mark(l, reg, cmd, message+", marking health alive")
}
