package config

import (
	"cmp"
	"slices"
	"time"

	"concord/catalog"
	"concord/daemon"
	"concord/node"
)

func (b *builder) serverKeys() []key {
	n := &b.out.Agent.Node
	a, r := &n.Autopilot, &b.out.Agent.RPC
	return []key{
		{name: "raft_protocol", to: &b.raftProtocol, def: 3, flag: "raft-protocol", shown: "RaftProtocol",
			help: "Version of the Raft protocol: 3."},
		{name: "performance.raft_multiplier", to: &b.raftMultiplier, def: when(b.dev, 1, node.DefaultRaftMultiplier),
			help: "Timing of Raft: 1 for good networks, up to 10."},
		{name: "performance.leave_drain_time", to: &n.LeaveTimeout, def: 5 * time.Second, shown: "LeaveDrainTime",
			help: "Longest time that each step of leaving may take."},
		{name: "performance.rpc_hold_timeout", to: &n.HoldTimeout, def: 7 * time.Second, shown: "RPCHoldTimeout",
			help: "How long a request waits for a leader."},
		{name: "server_rejoin_age_max", to: &b.out.Agent.RejoinAgeMax, shown: "ServerRejoinAgeMax",
			help: "A server that was away for longer does not start, at least 6h; 0s: it always does."},
		{name: "consul_agents", to: &b.consulAgents,
			help: "Let Consul's own client agents use this server. If it is not set: while the catalog has such agents, and " +
				"only those that are members or have a certificate."},
		{name: "raft_snapshot_threshold", to: &n.FlushEntries, def: 16384, shown: "RaftSnapshotThreshold",
			help: "After how many entries of the log the state is written out, so that the log can shrink."},
		{name: "raft_snapshot_interval", to: &n.FlushInterval, def: 30 * time.Second, shown: "RaftSnapshotInterval",
			help: "Least time between two such writes, unless the log has grown by 64 MiB."},
		{name: "raft_trailing_logs", to: &n.TrailingLogs, def: 10240, shown: "RaftTrailingLogs",
			help: "How many entries the log keeps for servers that are a little late."},
		{name: "limits.rpc_handshake_timeout", to: &r.HandshakeTimeout, def: 5 * time.Second, shown: "RPCHandshakeTimeout",
			help: "How long another machine may take to introduce itself at the server port."},
		{name: "limits.rpc_max_conns_per_client", to: &r.ConnsPerClient, def: 100, shown: "RPCMaxConnsPerClient",
			help: "Most connections from one address to the server port. Beyond that, silent ones are closed."},
		{name: "limits.rpc_client_timeout", to: &b.rpcTimeout, def: node.DefaultRPCTimeout, shown: "RPCClientTimeout",
			help: "Longest time that a request waits for the servers, if it does not wait for a change."},
		{name: "limits.rpc_rate", to: &r.Rate, def: unlimited, shown: "RPCRateLimit",
			help: "Requests a second that a client agent sends to the servers; -1: no limit."},
		{name: "limits.rpc_max_burst", to: &r.Burst, def: 1000, shown: "RPCMaxBurst",
			help: "How many of them may come at once."},
		{name: "limits.request_limits.mode", to: &b.limitMode, def: "disabled",
			help: "What a server does about requests beyond read_rate and write_rate: disabled, permissive (it logs them) or " +
				"enforcing."},
		{name: "limits.request_limits.read_rate", to: &r.ReadRate, def: unlimited, shown: "RequestLimitsReadRate",
			help: "Reads a second that a server takes; -1: no limit. Below 1 it takes none."},
		{name: "limits.request_limits.write_rate", to: &r.WriteRate, def: unlimited, shown: "RequestLimitsWriteRate",
			help: "Writes a second that a server takes; -1: no limit. Below 1 it takes none, except from operators of " +
				"autopilot."},
		{name: "autopilot.cleanup_dead_servers", to: &a.CleanupDeadServers,
			shown: "AutopilotCleanupDeadServers",
			help: "Remove servers that failed for server_stabilization_time, while more than half of the voters are alive. " +
				"min_quorum bounds how many."},
		{name: "autopilot.last_contact_threshold", to: &a.LastContactThreshold,
			shown: "AutopilotLastContactThreshold",
			help:  "A server that the leader has not heard from for longer is unhealthy."},
		{name: "autopilot.max_trailing_logs", to: &a.MaxTrailingLogs,
			shown: "AutopilotMaxTrailingLogs", help: "A server that lacks more entries of the log is unhealthy."},
		{name: "autopilot.min_quorum", to: &a.MinQuorum, shown: "AutopilotMinQuorum",
			help: "Least number of servers that removing failed ones leaves."},
		{name: "autopilot.server_stabilization_time", to: &a.ServerStabilizationTime,
			shown: "AutopilotServerStabilizationTime",
			help:  "How long a new server must be healthy before it votes."},
	}
}

func (b *builder) servers() {
	if b.raftProtocol != 3 {
		b.warn("raft_protocol version %d is not supported. Servers speak version 3", b.raftProtocol)
	}
	if b.raftMultiplier < 1 || b.raftMultiplier > 10 {
		b.fail("performance.raft_multiplier cannot be %d. Must be between 1 and 10", b.raftMultiplier)
	}
	if age := b.out.Agent.RejoinAgeMax; age > 0 && age < 6*time.Hour {
		b.invalid("server_rejoin_age_max", "duration '%s' cannot be less than: 6h0m0s", b.written["server_rejoin_age_max"])
	}
	n := &b.out.Agent.Node
	n.Raft, n.RequestTimeout = node.RaftTiming(b.raftMultiplier), b.rpcTimeout
	n.TrailingLogs = max(n.TrailingLogs, 1)
	b.limits()
	b.foreignAgents()
}

func (b *builder) foreignAgents() {
	p := &b.out.Agent
	switch {
	case b.consulAgents && value[bool](b, "secure"):
		b.fail("consul_agents cannot be set together with secure: Consul's agents cannot join a closed cluster")
	case b.consulAgents && !p.Node.Server:
		b.fail("consul_agents is for servers: a client agent does not talk to Consul's agents")
	case b.given("consul_agents") || value[bool](b, "secure"):
		p.ConsulAgents = &b.consulAgents
	}
}

func (b *builder) limits() {
	mode := slices.Index([]string{"disabled", "permissive", "enforcing"}, cmp.Or(b.limitMode, "disabled"))
	if mode < 0 {
		b.invalid("limits.request_limits.mode", "invalid mode: %q", b.limitMode)
	}
	b.out.Agent.RPC.Mode = daemon.LimitMode(mode)
}

func (b *builder) coordinateKeys() []key {
	c := &b.out.Agent.Node.Coordinates
	return []key{
		{name: "disable_coordinates", to: &b.noCoordinates, shown: "DisableCoordinates",
			help: "Do not estimate round-trip times."},
		{name: "sync_coordinate_interval_min", to: &c.Interval, def: 15 * time.Second, shown: "SyncCoordinateIntervalMin",
			help: "Least time between two updates that an agent sends."},
		{name: "sync_coordinate_rate_target", to: &c.Rate, def: 64, help: "Updates a second of all agents together."},
		{name: "consul.coordinate.update_period", to: &c.Period, def: when(b.dev, 100*time.Millisecond, 5*time.Second),
			help: "Time between two writes of the updates that came in."},
		{name: "consul.coordinate.update_batch_size", to: &c.BatchSize, def: 128, help: "Most updates in one write."},
		{name: "consul.coordinate.update_max_batches", to: &c.MaxBatches, def: 5, help: "Most writes in one period."},
	}
}

func (b *builder) coordinates() {
	n := &b.out.Agent.Node
	n.LAN.Swim.Coordinates, n.WAN.Swim.Coordinates = !b.noCoordinates, !b.noCoordinates
	b.positive("sync_coordinate_rate_target", n.Coordinates.Rate)
	b.positive("consul.coordinate.update_batch_size", n.Coordinates.BatchSize)
	b.positive("consul.coordinate.update_max_batches", n.Coordinates.MaxBatches)
	if size := n.Coordinates.BatchSize; size > catalog.MaxCoordinates {
		b.fail("consul.coordinate.update_batch_size: %d is too large, at most %d", size, catalog.MaxCoordinates)
	}
}
