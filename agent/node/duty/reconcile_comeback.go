package duty

import (
	"time"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/swim"
)

// The node of a live member turns healthy on any two of three grounds: the member has confirmed itself, its agent has
// reported a sync, and local.ComebackTime has passed. DESIGN.md has the reasons.

// unconfirmedOutput is that of a serfHealth which passes without the member's confirmation. It makes each leader ask.
const unconfirmedOutput = "Agent alive, but it does not respond to the servers at its gossip address"

// comebacks are the live members whose nodes are not healthy, by their names in gossip.
type comebacks map[string]*comeback

type comeback struct {
	id     string
	since  time.Duration // it has not failed since then
	synced bool
	failed bool // its node is critical; otherwise it has no serfHealth, or another ID
}

// onMember begins anew at each return, because a member may fail and return between two passes. The next pass drops the
// members whose nodes are healthy.
func (all comebacks) onMember(now time.Duration, ev swim.Event) {
	if m := ev.Member; ev.Type == swim.EventJoin {
		all[m.Name] = &comeback{id: m.ID, since: now}
	}
}

// next returns the comebacks of a pass.
func (all comebacks) next(now time.Duration, live []poolMember, reg memberRecords) comebacks {
	next := comebacks{}
	for _, m := range live {
		if reg.check(m.Name) != nil && !reg.critical(m.Name) && hasID(reg.node(m.Name), m.ID) {
			continue
		}
		if next[m.Name] = all[m.Name]; all[m.Name] == nil || all[m.Name].id != m.ID {
			next[m.Name] = &comeback{id: m.ID, since: now}
		}
		next[m.Name].failed = reg.critical(m.Name)
	}
	return next
}

// comeback tells whether the agent of a failed node has synced, and whether the wait for that is over. There is no wait if
// the node has not failed, because it has no old health to bring back.
func (r *Reconciler) comeback(m swim.Member) (synced, waited bool) {
	c := r.back[m.Name]
	if c == nil || !c.failed {
		return false, true
	}
	return c.synced, r.hasWaited(c)
}

// hasOwnWord tells whether a member's agent has reported a sync, and the wait is over. That replaces its confirmation.
func (r *Reconciler) hasOwnWord(m swim.Member) bool {
	c := r.back[m.Name]
	return c != nil && c.id == m.ID && c.synced && r.hasWaited(c)
}

func (r *Reconciler) hasWaited(c *comeback) bool {
	wait := c.since + local.ComebackTime - r.s.Now()
	if wait > 0 {
		r.Within(wait)
	}
	return wait <= 0
}

// OnSynced takes an agent's report, whose permission the caller has checked, and returns the response. A report from
// before the member's last failure has a lower incarnation than the claim with which it returned.
func (r *Reconciler) OnSynced(s wire.Synced) *wire.Response {
	c := r.back[s.Node]
	m, known := r.pool.Member(s.Node)
	if c == nil || !known || !m.State.IsLive() || c.id != s.ID || m.ID != s.ID || s.Incarnation < m.Incarnation {
		return &wire.Response{Code: wire.Refused, Err: "the leader does not wait for this sync"}
	}
	c.synced = true
	r.Soon()
	return &wire.Response{}
}
