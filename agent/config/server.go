package config

import (
	"slices"
	"time"

	"concord/agent/daemon"
	"concord/agent/node"
	"concord/catalog"
)

func (b *builder) serverKeys() []key {
	n := &b.out.Agent.Node
	a, r := &n.Autopilot, &b.out.Agent.RPC
	return []key{
		{name: "raft_protocol", to: &b.raftProtocol, def: 3, flag: "raft-protocol", shown: "RaftProtocol",
			help: "Raft protocol version. Only 3 is supported."},
		{name: "performance.raft_multiplier", to: &b.raftMultiplier, def: when(b.dev, 1, node.DefaultRaftMultiplier),
			reloads: true, help: "Multiplier for Raft's timeouts, from 1 (fastest failover) to 10 (for slow networks or hosts)."},
		{name: "performance.leave_drain_time", to: &n.LeaveTimeout, def: 5 * time.Second,
			shown: "LeaveDrainTime", zero: usual,
			help: "Timeout for each step of a graceful leave."},
		{name: "performance.rpc_hold_timeout", to: &n.HoldTimeout, def: 7 * time.Second,
			shown: "RPCHoldTimeout", zero: unsupported,
			help: "How long a request is held while there is no leader."},
		{name: "server_rejoin_age_max", to: &b.out.Agent.RejoinAgeMax, shown: "ServerRejoinAgeMax",
			help: "A server that was offline for longer refuses to start. At least 6h; 0s: no limit."},
		{name: "consul_agents", to: &b.consulAgents,
			help: "Serve Consul's client agents, for a migration. If unset, they are served while the catalog has any, and " +
				"only those that are members or have a certificate, unless Consul kept running after its snapshot."},
		{name: "consul_agents_switch_time", to: &n.SwitchTime, def: 6 * time.Second, zero: unsupported,
			help: "On servers that serve Consul's agents: how long a host that has left keeps its services and sessions, " +
				"so that the other program can take over there."},
		{name: "raft_snapshot_threshold", to: &n.FlushEntries, def: 16384, shown: "RaftSnapshotThreshold", zero: usual,
			reloads: true,
			help:    "Number of log entries after which the state is flushed to disk, so that the log can be compacted."},
		{name: "raft_snapshot_interval", to: &n.FlushInterval, def: 30 * time.Second,
			shown: "RaftSnapshotInterval", reloads: true, zero: usual,
			help: "Minimum interval between such flushes, unless the log has grown by 64 MiB."},
		{name: "raft_trailing_logs", to: &n.TrailingLogs, def: 10240, shown: "RaftTrailingLogs", zero: usual,
			reloads: true,
			help: "Number of log entries kept after compaction, so that a lagging follower needs no snapshot. " +
				"Unless it is above the default, about 256 MiB of them are kept at the most."},
		{name: "limits.rpc_handshake_timeout", to: &r.HandshakeTimeout, def: 5 * time.Second,
			shown: "RPCHandshakeTimeout", zero: unsupported,
			help: "Timeout for the handshake of a connection to the server port."},
		{name: "limits.rpc_max_conns_per_client", to: &r.ConnsPerClient, def: 100, shown: "RPCMaxConnsPerClient",
			reloads: true, help: "Maximum number of connections from one address to the server port. Above it, idle ones " +
				"are closed; 0: no limit."},
		{name: "limits.rpc_client_timeout", to: &b.rpcTimeout, def: node.DefaultRPCTimeout,
			shown: "RPCClientTimeout", reloads: true, zero: unsupported,
			help: "Timeout of a request to the servers, other than a blocking query."},
		{name: "limits.rpc_rate", to: &r.Rate, def: unlimited, shown: "RPCRateLimit", reloads: true,
			help: "Maximum number of requests per second from a client agent to the servers; 0 or -1: no limit."},
		{name: "limits.rpc_max_burst", to: &r.Burst, def: 1000, shown: "RPCMaxBurst", reloads: true, zero: usual,
			help: "Burst size for limits.rpc_rate."},
		{name: "limits.request_limits.mode", to: &b.limitMode, def: "disabled", reloads: true, zero: usual,
			help: "How a server applies read_rate and write_rate: disabled, permissive (it only logs excess requests) or " +
				"enforcing."},
		{name: "limits.request_limits.read_rate", to: &r.ReadRate, def: unlimited,
			shown: "RequestLimitsReadRate", reloads: true,
			help: "Rate limit of a server in reads per second; 0 or -1: no limit. Other values below 1 reject all reads."},
		{name: "limits.request_limits.write_rate", to: &r.WriteRate, def: unlimited,
			shown: "RequestLimitsWriteRate", reloads: true,
			help: "Rate limit of a server in writes per second; 0 or -1: no limit. Other values below 1 reject all writes, " +
				"except those to the autopilot configuration."},
		{name: "autopilot.cleanup_dead_servers", to: &a.CleanupDeadServers, shown: "AutopilotCleanupDeadServers",
			help: "Remove servers that have been failed for server_stabilization_time, as long as a majority of the voters " +
				"is alive. See also min_quorum."},
		{name: "autopilot.last_contact_threshold", to: &a.LastContactThreshold, shown: "AutopilotLastContactThreshold",
			help: "A server is unhealthy if it has had no contact with the leader for longer."},
		{name: "autopilot.max_trailing_logs", to: &a.MaxTrailingLogs,
			shown: "AutopilotMaxTrailingLogs", help: "A server is unhealthy if its log lags by more entries."},
		{name: "autopilot.min_quorum", to: &a.MinQuorum, shown: "AutopilotMinQuorum",
			help: "Autopilot does not remove failed servers if fewer than this number of voters would remain; 0: three."},
		{name: "autopilot.server_stabilization_time", to: &a.ServerStabilizationTime,
			shown: "AutopilotServerStabilizationTime",
			help:  "How long a new server must be healthy before it is promoted to voter."},
	}
}

func (b *builder) servers() {
	if b.raftProtocol != 3 {
		b.warn("raft_protocol version %d is not supported. Servers use version 3", b.raftProtocol)
	}
	if b.raftMultiplier < 1 || b.raftMultiplier > 10 {
		b.fail("performance.raft_multiplier cannot be %d. Must be between 1 and 10", b.raftMultiplier)
	}
	if age := b.out.Agent.RejoinAgeMax; age > 0 && age < 6*time.Hour {
		b.invalid("server_rejoin_age_max", "duration '%s' cannot be less than: 6h0m0s", b.written["server_rejoin_age_max"])
	}
	n := &b.out.Agent.Node
	n.Raft, n.RequestTimeout = node.RaftTiming(b.raftMultiplier), b.rpcTimeout
	n.Listens = !b.dev
	b.limits()
	b.foreignAgents()
}

func (b *builder) foreignAgents() {
	p := &b.out.Agent
	switch {
	case b.consulAgents && value[bool](b, "secure"):
		b.fail("consul_agents cannot be set together with secure: Consul's agents cannot join a secure cluster")
	case b.consulAgents && !p.Node.Server:
		b.fail("consul_agents is only valid on servers: client agents do not communicate with Consul's agents")
	case b.given("consul_agents") || value[bool](b, "secure"):
		p.ConsulAgents = &b.consulAgents
	}
}

func (b *builder) limits() {
	mode := slices.Index([]string{"disabled", "permissive", "enforcing"}, b.limitMode)
	if mode < 0 {
		b.invalid("limits.request_limits.mode", "invalid mode: %q", b.limitMode)
	}
	b.out.Agent.RPC.Mode = daemon.LimitMode(mode)
}

func (b *builder) coordinateKeys() []key {
	c := &b.out.Agent.Node.Coordinates
	return []key{
		{name: "disable_coordinates", to: &b.noCoordinates, shown: "DisableCoordinates",
			help: "Disable network coordinates, which estimate round-trip times."},
		{name: "sync_coordinate_interval_min", to: &c.Interval, def: 15 * time.Second,
			shown: "SyncCoordinateIntervalMin", zero: unsupported,
			help: "Minimum interval between an agent's coordinate updates."},
		{name: "sync_coordinate_rate_target", to: &c.Rate, def: 64, zero: unsupported,
			help: "Target rate of coordinate updates per second, for the whole cluster."},
		{name: "consul.coordinate.update_period", to: &c.Period, def: when(b.dev, 100*time.Millisecond, 5*time.Second),
			zero: unsupported,
			help: "Interval at which the leader writes pending coordinate updates."},
		{name: "consul.coordinate.update_batch_size", to: &c.BatchSize, def: 128, zero: unsupported,
			help: "Maximum number of updates in one write."},
		{name: "consul.coordinate.update_max_batches", to: &c.MaxBatches, def: 5, zero: unsupported,
			help: "Maximum number of writes in one period."},
	}
}

func (b *builder) coordinates() {
	n := &b.out.Agent.Node
	n.LAN.Swim.Coordinates, n.WAN.Swim.Coordinates = !b.noCoordinates, !b.noCoordinates
	b.positive("sync_coordinate_rate_target", n.Coordinates.Rate)
	b.positive("consul.coordinate.update_batch_size", n.Coordinates.BatchSize)
	b.positive("consul.coordinate.update_max_batches", n.Coordinates.MaxBatches)
	if size := n.Coordinates.BatchSize; size > catalog.MaxCoordinates {
		b.fail("consul.coordinate.update_batch_size: %d exceeds the maximum of %d", size, catalog.MaxCoordinates)
	}
}
