package daemon

import (
	"context"
	"maps"
	"slices"
	"time"

	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim"
)

// links reports on all that connects this cluster with others. As in Consul, only the leader tells of replication and
// peerings.
func (r *reports) links(ctx context.Context, set telemetry.Set, leads bool) {
	members, err := r.agent.poolMembers(ctx, true)
	if err != nil {
		return
	}
	n, live := &r.agent.cfg.Node, liveServers(members)
	secondary := n.ACL.Primary != "" && n.ACL.Primary != n.Datacenter
	if _, joined := live[n.ACL.Primary]; secondary && !joined {
		live[n.ACL.Primary] = 0
	}
	for _, dc := range slices.Sorted(maps.Keys(live)) {
		set("federation.servers",
			"Servers of a datacenter that are alive in the WAN pool. With 0, it is down, or its gossip port is closed.",
			float64(live[dc]), telemetry.Label{Name: "datacenter", Value: dc})
	}
	r.peerings(ctx, set, leads)
	if !leads || !secondary {
		return
	}
	set("leader.replication.federation-state.status",
		"1 if the leader of a secondary datacenter knows a live server of the primary, else 0.",
		one(live[n.ACL.Primary] > 0))
	resp := r.agent.Do(ctx, &wire.Request{Procedure: &wire.ReplicationStatus{}, Timeout: time.Second})
	if resp.Code == wire.OK {
		replicationGauges(set, resp.Reply)
	}
}

// liveServers counts them by datacenter. One whose servers have all left is no longer part of the federation.
func liveServers(wan []swim.Member) map[string]int {
	live := map[string]int{}
	for _, m := range wan {
		if m.State != swim.StateLeft {
			live[m.Tags["dc"]] += int(one(m.State.IsLive()))
		}
	}
	return live
}

// replicationGauges has Consul's names. Concord replicates all kinds of ACL records together.
func replicationGauges(set telemetry.Set, r *wire.Reply) {
	gauges := func(name, records string, s *wire.Replication) {
		set("leader.replication."+name+".status",
			"1 if the last replication of "+records+" from the primary datacenter succeeded, else 0.",
			one(s.Succeeded != 0 && s.Succeeded >= s.Failed))
		set("leader.replication."+name+".index",
			"Index in the primary datacenter up to which "+records+" are replicated.", float64(s.Index))
	}
	if s := r.Replication; s != nil {
		gauges("acl-policies", "ACL policies", s)
		gauges("acl-roles", "ACL roles", s)
		if s.Tokens {
			gauges("acl-tokens", "ACL tokens", s)
		}
	}
	if s := r.ConfigReplication; s != nil {
		gauges("config-entries", "config entries", s)
		set("leader.replication.primary_emptied",
			"1 if the primary datacenter has lost its data, so that this one keeps its former replicas, else 0.",
			one(s.Lost != ""))
	}
}

func (r *reports) peerings(ctx context.Context, set telemetry.Set, leads bool) {
	resp := r.agent.Do(ctx, &wire.Request{Trusted: true, Read: &wire.Read{Query: &catalog.PeeringsQuery{},
		Consistency: wire.Stale}})
	if resp.Code != wire.OK {
		return
	}
	all := resp.Answer.Value.([]*catalog.Peering)
	set("state.peerings", "Peerings in the catalog.", float64(len(all)), r.here())
	if !leads || r.agent.peers == nil {
		return
	}
	links := map[string]wire.PeerLink{}
	for _, l := range r.agent.peers.Links() {
		links[l.Name] = l
	}
	for _, p := range all {
		labels := []telemetry.Label{{Name: "peer_name", Value: p.Name}, {Name: "peer_id", Value: p.ID}}
		set("peering.healthy", "1 if the leader is connected to the peer, else 0.", one(links[p.Name].Connected), labels...)
		set("peering.exported_services", "Services that the leader exports to the connected peer.",
			float64(len(links[p.Name].Exported)), labels...)
	}
}
