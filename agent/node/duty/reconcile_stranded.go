package duty

import (
	"maps"
	"slices"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// The leader writes what an agent without tokens says of its services in gossip. DESIGN.md has the reasons.

// reviewStranded looks at the members that name stranded services, or whose services have the leader's check.
func (r *Reconciler) reviewStranded(l Leadership, live []poolMember, reg memberRecords) {
	names := func(m poolMember) bool { return r.roster.Describe(m.Member).Stranded != "" }
	if !r.cfg.ACLs || l.Now() < r.strandedAt && !slices.ContainsFunc(live, names) {
		return
	}
	r.readStranded(l, &catalog.StateChecksQuery{State: catalog.HealthCritical}, func(l Leadership, value any) {
		marked := map[string][]string{} // service IDs by folded node
		for _, c := range value.([]*catalog.HealthCheck) {
			if local.IsStrandedCheck(c) {
				marked[fold(c.Node)] = append(marked[fold(c.Node)], c.ServiceID)
			}
		}
		if r.strandedAt = 0; len(marked) == 0 {
			r.strandedAt = l.Now() + reconcileInterval
		}
		for _, m := range live {
			if ids := marked[fold(m.Name)]; (ids != nil || names(m)) && reg.has(m.Member) && r.roster.Confirmed(m.Member) {
				r.readStranded(l, &catalog.NodeServicesQuery{Node: m.Name}, func(l Leadership, value any) {
					r.markStranded(l, m.Member, value.(*catalog.NodeServices), ids)
				})
			}
		}
	})
}

func (r *Reconciler) readStranded(l Leadership, q catalog.Query, then func(Leadership, any)) {
	l.Read(q, func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			r.Within(RetryDelay)
			return
		}
		then(l, resp.Answer.Value)
	})
}

// markStranded makes the services of a node agree with its member. Some of them are marked as failing already.
func (r *Reconciler) markStranded(l Leadership, m swim.Member, node *catalog.NodeServices, marked []string) {
	if node == nil {
		return
	}
	stranded := r.roster.Describe(m).Stranded
	for _, id := range slices.Sorted(maps.Keys(node.Services)) {
		var cmd catalog.Command
		check := local.StrandedCheck(id)
		switch fails, gone := stranded.Of(id); {
		case id == catalog.ConsulServiceID || !gone && fails == slices.Contains(marked, id):
			continue
		case gone:
			cmd = &catalog.Deregister{Datacenter: r.cfg.Datacenter, Node: m.Name, NodeID: m.ID, ServiceID: id}
		case fails:
			cmd = &catalog.Register{ID: m.ID, Node: m.Name, Datacenter: r.cfg.Datacenter, SkipNodeUpdate: true, NodeID: m.ID,
				Check: check}
		default:
			cmd = &catalog.Deregister{Datacenter: r.cfg.Datacenter, Node: m.Name, NodeID: m.ID, CheckID: check.CheckID}
		}
		l.Log(Info, "server", "updating a service for an agent that has had no token for it", "member", m.Name, "service", id)
		l.Propose(cmd, l.still(func(Leadership, *wire.Response) {
			r.strandedAt = 0 // the member may have changed its mind meanwhile
			r.Within(RetryDelay)
		}))
	}
}
