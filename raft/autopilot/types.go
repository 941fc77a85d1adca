// Package autopilot decides which nonvoter to promote and which dead server to remove, and reports how healthy the
// servers are. It is pure: it decides, and its caller acts.
//
// Except for DefaultMinQuorum, Input.Replaced, Input.BrokenLinks, Facts.Trouble and Facts.StaysNonvoter, its rules are
// those of Consul's autopilot (https://developer.hashicorp.com/consul/docs/manage/scale/autopilot).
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
	// MinQuorum is the least number of voters that removing dead servers may leave. 0 means DefaultMinQuorum, or no
	// minimum while a voter has left.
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
	// Unknown means that gossip has never seen the server.
	Unknown Liveness = iota
	// Alive means that the server responds to gossip.
	Alive
	// Failed means that the server has stopped responding.
	Failed
	// Left means that the server has left the gossip pool.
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
	// Address is the server's address according to gossip. If it is empty, the address in the Raft configuration is
	// reported.
	Address  string
	Liveness Liveness
	// LastContact is the time since the server heard from the leader, as the server reports it. It is negative if the
	// server has never heard from the leader. The value is ignored for the leader itself.
	LastContact time.Duration
	// Away tells that the server has not responded since this leader was elected, or since its connection broke. It may
	// be restarting.
	Away bool
	// Answers tells that the server answers the leader now. Then it is not dead, whatever gossip says.
	Answers bool
	// LastTerm and LastIndex identify the last entry of the server's log, as the server reports it.
	LastTerm, LastIndex uint64
	// Trouble is a problem that heartbeats do not show. It makes the leader unhealthy too, if the leader has it.
	Trouble Trouble
	// StaysNonvoter tells that the server must not be promoted, however healthy it is. It does not demote a server that
	// is a voter already.
	StaysNonvoter bool
}

// Health is the response of /v1/operator/autopilot/health.
type Health struct {
	// Healthy tells whether all servers are healthy.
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
	// LastContact is the time since the server heard from the leader. It is negative if the server has never heard from
	// the leader.
	LastContact         time.Duration
	LastTerm, LastIndex uint64
	// StableSince is when Healthy last changed, in the caller's monotonic time.
	StableSince time.Duration
	// Reason says why the server is unhealthy, if the other fields do not show that.
	Reason string
}
