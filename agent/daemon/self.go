package daemon

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/gossip"
	"concord/internal/version"
	"concord/raft"
	"concord/swim"
	"concord/swim/coordinate"
)

// Members lists the members of the LAN pool, or those of the WAN pool. A client agent has no WAN pool.
func (a *Agent) Members(ctx context.Context, wan bool) ([]endpoint.Member, error) {
	return a.members(ctx, wan, a.Do)
}

func (a *Agent) members(ctx context.Context, wan bool, do requester) ([]endpoint.Member, error) {
	var own, heard []swim.Member
	err := a.runner.Call(ctx, func(n *node.Node) {
		if wan {
			own = n.WANMembers()
		} else {
			own, heard = n.Members(), n.ForeignMembers()
		}
	})
	return a.withForeign(ctx, own, heard, do), err
}

var memberStatus = map[swim.State]int{swim.StateAlive: endpoint.MemberAlive, swim.StateSuspect: endpoint.MemberAlive,
	swim.StateLeaving: endpoint.MemberLeaving, swim.StateDead: endpoint.MemberFailed, swim.StateLeft: endpoint.MemberLeft}

func (a *Agent) member(m swim.Member) endpoint.Member {
	tags := map[string]string{} // in JSON none are {}, not null
	maps.Copy(tags, m.Tags)
	for _, internal := range node.InternalTags {
		delete(tags, internal)
	}
	tags["ap"] = "default" // the partition, of which there is but one
	if a.cfg.HideBootstrap {
		delete(tags, "bootstrap")
	}
	return endpoint.Member{Name: m.Name, Addr: m.Addr.Addr().String(), Port: m.Addr.Port(), Tags: tags,
		Status: memberStatus[m.State], Suspect: m.State == swim.StateSuspect,
		ProtocolMin: 1, ProtocolMax: 5, ProtocolCur: 2, DelegateMin: 2, DelegateMax: 5, DelegateCur: 4}
}

// Services lists the local services.
func (a *Agent) Services(ctx context.Context) (out []local.Service, err error) {
	err = a.runner.Call(ctx, func(n *node.Node) { out = n.Agent().Services() })
	return out, err
}

// ServicesChanged is closed when a local service changes.
func (a *Agent) ServicesChanged() <-chan struct{} { return a.tasks.services.changed() }

// MembersChanged is closed when a member of a gossip pool changes.
func (a *Agent) MembersChanged() <-chan struct{} { return a.tasks.members.changed() }

// Checks lists the local checks.
func (a *Agent) Checks(ctx context.Context) (out []local.Check, err error) {
	err = a.runner.Call(ctx, func(n *node.Node) { out = n.Agent().Checks() })
	return out, err
}

// Version is the running release.
func (a *Agent) Version() map[string]any {
	return map[string]any{"SHA": version.Revision(), "BuildDate": version.BuildDate(), "HumanVersion": version.Version,
		"FIPS": ""}
}

// Self is the agent's answer to /v1/agent/self.
func (a *Agent) Self(ctx context.Context) (map[string]any, error) {
	var self swim.Member
	var st raft.Status
	var counters, wanCounters gossip.Stats
	inWAN, encrypted, encryptedWAN := false, false, false
	members, known, leader := 0, 0, ""
	var own, meta, holders, identity map[string]string
	var contact time.Duration
	var coord *coordinate.Coordinate // null if there is none
	err := a.runner.Call(ctx, func(n *node.Node) {
		for _, m := range n.Members() {
			if m.Name == a.cfg.Node.Name {
				self = m
			}
		}
		members, counters = len(n.Members()), n.GossipStats()
		wanCounters, inWAN = n.WANStats()
		encrypted, encryptedWAN = n.Keys().Encrypted()
		if c, on := n.Coordinate(); on {
			coord = &c
		}
		own, known, meta = localStats(n.Agent()), len(n.Datacenters()), n.Agent().Meta()
		maps.Copy(own, a.renewer.stats())
		st, _ = n.RaftStatus()
		holders, identity = holderStats(n.Holders()), a.clusterStats(n)
		leader = string(n.LeaderAddr())
		n.WithAgent(func(now time.Duration, _ *local.State) { contact = now - st.LastContact })
	})
	if err != nil {
		return nil, err
	}
	stats := map[string]map[string]string{
		"agent": own,
		"build": {"prerelease": "", "revision": version.Revision(), "version": version.Version,
			"version_metadata": ""},
		"runtime":  runtimeStats(),
		"serf_lan": serfStats(members, counters, encrypted),
		"consul":   {"server": strconv.FormatBool(a.cfg.Node.Server)},
	}
	maps.Copy(stats["consul"], holders)
	maps.Copy(stats["consul"], identity)
	a.addRejectionStats(own)
	a.addPoolStats(stats["consul"])
	if inWAN {
		stats["serf_wan"] = serfStats(wanCounters.Alive+wanCounters.Failed+wanCounters.Left, wanCounters, encryptedWAN)
	}
	if a.cfg.Node.Server {
		stats["raft"] = raftStats(st, contact)
		stats["consul"]["bootstrap"] = strconv.FormatBool(a.cfg.Node.Bootstrap && !a.cfg.HideBootstrap)
		stats["consul"]["leader"] = strconv.FormatBool(st.Role == raft.Leader)
		stats["consul"]["leader_addr"] = leader
		stats["consul"]["acl"] = "disabled"
		if a.cfg.Node.ACL.Enabled {
			stats["consul"]["acl"] = "enabled"
		}
		stats["consul"]["known_datacenters"] = strconv.Itoa(known)
	}
	return map[string]any{
		"Config": map[string]any{"Datacenter": a.cfg.Node.Datacenter, "NodeName": a.cfg.Node.Name, "NodeID": a.id,
			"Server": a.cfg.Node.Server, "BindAddr": a.cfg.Bind.String(),
			"BuildDate": version.BuildDate(), "Revision": version.Revision(), "Version": version.Version,
			"PrimaryDatacenter": cmp.Or(a.cfg.Node.ACL.Primary, a.cfg.Node.Datacenter)},
		"DebugConfig": a.live.Load().Debug,
		"Coord":       coord,
		"Member":      a.member(self),
		"Stats":       stats,
		"Meta":        meta,
		"xDS":         a.xds(),
	}, nil
}

// xds are the ports of the gRPC API, -1 if there is none. Port is the one that Consul's older clients know.
func (a *Agent) xds() map[string]any {
	plain, secure := cmp.Or(a.cfg.GRPC.port(), -1), cmp.Or(a.cfg.GRPCTLS.port(), -1)
	port := secure
	if secure < 0 {
		port = plain
	}
	return map[string]any{"Port": port, "Ports": map[string]int{"Plaintext": plain, "TLS": secure},
		"SupportedProxies": map[string][]string{"envoy": envoys}}
}

// holderStats names the servers with data and those without, if there are both. Without a leader, nobody gives these
// the data, and an operator has to know.
func holderStats(with, without []string) map[string]string {
	if len(with) == 0 || len(without) == 0 {
		return nil
	}
	return map[string]string{"servers_with_data": strings.Join(with, ","),
		"servers_without_data": strings.Join(without, ",")}
}

// envoys are the versions that our tests run. Schedulers such as Nomad start the first one, so it must not be one with
// known holes.
var envoys = []string{"1.40.2"}

// localStats counts the registrations with this agent. Monitors are its script checks, and there are none.
func localStats(s *local.State) map[string]string {
	ttls, checks := 0, s.Checks()
	for i := range checks {
		if checks[i].Definition.Kind() == local.KindTTL {
			ttls++
		}
	}
	stats := map[string]string{"check_monitors": "0", "check_ttls": strconv.Itoa(ttls),
		"checks": strconv.Itoa(len(checks)), "services": strconv.Itoa(len(s.Services()))}
	maps.Copy(stats, denialStats(s.Denials()))
	if lost, fails := s.LostAddress(); fails {
		stats["address_lost"] = "critical"
	} else if lost {
		stats["address_lost"] = "served"
	}
	if taken := s.SharedHeartbeats(); taken != nil {
		stats["checks_taken"] = describeTaken(taken)
	}
	return stats
}

// describeTaken tells the doctor which TTL checks get the heartbeats of another check.
func describeTaken(taken []local.CheckDefinition) string {
	const most = 5
	var parts []string
	for _, c := range taken[:min(len(taken), most)] {
		parts = append(parts, fmt.Sprintf("the TTL check %.200q shares its heartbeats", c.ID))
	}
	if len(taken) > most {
		parts = append(parts, fmt.Sprintf("and %d more", len(taken)-most))
	}
	return strings.Join(parts, ", ")
}

func serfStats(members int, s gossip.Stats, encrypted bool) map[string]string {
	out := map[string]string{"members": strconv.Itoa(members), "failed": strconv.Itoa(s.Failed),
		"left":         strconv.Itoa(s.Left),
		"health_score": strconv.Itoa(s.Health), "encrypted": strconv.FormatBool(encrypted),
		"intent_queue": strconv.Itoa(s.Queued),
		"event_queue":  strconv.Itoa(s.QueuedEvents), "query_queue": strconv.Itoa(s.QueuedQueries),
		"event_time": strconv.FormatUint(s.EventTime, 10), "query_time": strconv.FormatUint(s.QueryTime, 10)}
	for reason, n := range s.Dropped.ByReason() {
		out["dropped_"+reason] = strconv.FormatUint(n, 10)
	}
	return out
}

func runtimeStats() map[string]string {
	return map[string]string{"arch": runtime.GOARCH, "cpu_count": strconv.Itoa(runtime.NumCPU()),
		"goroutines": strconv.Itoa(runtime.NumGoroutine()),
		"max_procs":  strconv.Itoa(runtime.GOMAXPROCS(0)), "os": runtime.GOOS, "version": runtime.Version()}
}

var raftStates = map[raft.Role]string{raft.Follower: "Follower", raft.PreCandidate: "Candidate",
	raft.Candidate: "Candidate", raft.Leader: "Leader"}

// raftStats has Consul's names where there is the same thing. contact is the time since this server heard from the
// leader.
func raftStats(st raft.Status, contact time.Duration) map[string]string {
	u := func(v uint64) string { return strconv.FormatUint(v, 10) }
	heard := contact.String()
	switch {
	case st.Role == raft.Leader:
		heard = "0"
	case st.LastContact == 0:
		heard = "never"
	}
	peers, servers := 0, []string{}
	for _, s := range st.Config.Servers {
		servers = append(servers, fmt.Sprintf("{Suffrage:%v ID:%s Address:%s}", s.Suffrage, s.ID, s.Address))
		if s.Suffrage == raft.Voter && s.ID != st.ID {
			peers++
		}
	}
	return map[string]string{"state": raftStates[st.Role], "term": u(st.Term), "last_log_index": u(st.LastIndex),
		"last_log_term": u(st.LastTerm),
		"commit_index":  u(st.CommitIndex), "applied_index": u(st.AppliedIndex), "num_peers": strconv.Itoa(peers),
		"protocol_version":           "3",
		"latest_configuration_index": u(st.ConfigIndex), "latest_configuration": "[" + strings.Join(servers, " ") + "]",
		"fsm_pending": u(st.CommitIndex - st.AppliedIndex), "last_contact": heard,
		"last_snapshot_index": u(max(st.FirstIndex, 1) - 1)} // what the log no longer has is in the state alone
}
