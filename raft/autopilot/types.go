// Package autopilot decides which nonvoter to promote and which dead server to remove, and reports how healthy the
// servers are. It is pure: it decides, and its caller acts.
//
// Except for Input.Replaced, Input.BrokenLinks, Facts.Trouble and Facts.StaysNonvoter, its rules are those of
// Consul's autopilot (https://developer.hashicorp.com/consul/docs/manage/scale/autopilot).
package autopilot

import "time"

// Config has the settings of an operator (/v1/operator/autopilot/configuration).
type Config struct {
	// CleanupDeadServers lets failed servers be removed.
	CleanupDeadServers bool
	// LastContactThreshold is how long a healthy server may be without contact to the leader.
	LastContactThreshold time.Duration
	// MaxTrailingLogs is by how many entries a healthy server may trail the leader.
	MaxTrailingLogs uint64
	// MinQuorum is the least number of voters that removing dead servers may leave; 0: no bound.
	MinQuorum uint
	// ServerStabilizationTime is how long a server must have been healthy before it is promoted.
	ServerStabilizationTime time.Duration
}

// DefaultConfig returns Consul's defaults.
func DefaultConfig() Config {
	return Config{
		CleanupDeadServers:      true,
		LastContactThreshold:    200 * time.Millisecond,
		MaxTrailingLogs:         250,
		ServerStabilizationTime: 10 * time.Second,
	}
}

// Liveness is what gossip says of a server.
type Liveness uint8

const (
	// Unknown: gossip never saw the server.
	Unknown Liveness = iota
	// Alive: it answers.
	Alive
	// Failed: it stopped answering.
	Failed
	// Left: it said goodbye.
	Left
)

// String returns the word that /v1/operator/autopilot/health shows as SerfStatus.
func (l Liveness) String() string {
	switch l {
	case Alive:
		return "alive"
	case Failed:
		return "failed"
	case Left:
		return "left"
	default:
		return "none"
	}
}

// Facts are the caller's knowledge of a server besides its membership.
type Facts struct {
	// ID is the server's raft ID.
	ID string
	// Name and Version are for the report only.
	Name, Version string
	// Address is where gossip sees the server; empty: only the configuration has one.
	Address  string
	Liveness Liveness
	// LastContact is the time since the server heard from the leader, by its own account; negative: it never did. The
	// leader's own value does not count.
	LastContact time.Duration
	// Away tells that the server has not answered since the leader began, or since its connection broke. It may be
	// restarting.
	Away bool
	// Answers tells that the server answers the leader now. Then it is not dead, whatever gossip says.
	Answers bool
	// LastTerm and LastIndex are the end of its log, by its own account.
	LastTerm, LastIndex uint64
	// Trouble is what heartbeats do not show. The leader's own counts too.
	Trouble Trouble
	// StaysNonvoter tells that the server must not be promoted, however healthy it is. A voter keeps its vote.
	StaysNonvoter bool
}

// Health is the answer of /v1/operator/autopilot/health.
type Health struct {
	// Healthy tells whether all servers are.
	Healthy bool
	// FailureTolerance is how many more healthy voters may fail before the quorum is lost.
	FailureTolerance int
	// Servers are ordered by ID.
	Servers []ServerHealth
}

// ServerHealth is the health of a server.
type ServerHealth struct {
	ID, Name, Address, Version string
	SerfStatus                 string
	Leader, Voter, Healthy     bool
	// LastContact is the time since it heard from the leader; negative: never.
	LastContact         time.Duration
	LastTerm, LastIndex uint64
	// StableSince is when Healthy last changed, in the caller's monotonic time.
	StableSince time.Duration
	// Reason says why it is unhealthy, if the other fields do not show that.
	Reason string
}
