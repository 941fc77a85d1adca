package sim

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"concord/internal/text/escape"
	"concord/sim/replay"

	"concord/raft"
	"concord/swim"
)

// Options is everything that a run depends on.
type Options struct {
	Seed     uint64        `json:"seed"`
	Preset   string        `json:"preset"`
	Servers  int           `json:"servers"`
	Agents   int           `json:"agents"` // client agents
	Clients  int           `json:"clients"`
	Watchers int           `json:"watchers"` // clients that only wait for changes
	Keys     int           `json:"keys"`
	Duration time.Duration `json:"duration_ns"` // of the phase with faults
	Settle   time.Duration `json:"settle_ns"`   // bound on the time to converge after it
	Think    time.Duration `json:"think_ns"`    // longest pause of a client between two operations
	// Pebble runs the servers on Pebble over a crashable file system instead of memstore.
	Pebble bool   `json:"pebble,omitempty"`
	Faults Faults `json:"faults"`
	// RaftMultiplier gives the nodes the product's timing, as performance.raft_multiplier does. With 0 they have a
	// faster one, which packs more elections into a run.
	RaftMultiplier int     `json:"raft_multiplier,omitempty"`
	Network        Network `json:"network,omitzero"`
	// Bulk is the size of the large values that four more clients write; 0: there are none.
	Bulk int `json:"bulk,omitempty"`
	// CPU makes inputs and entries cost time, so that they queue up.
	CPU CPU `json:"cpu,omitzero"`
	// Floods overload that processor. Bystanders must not suffer from them.
	Floods []Flood `json:"floods,omitempty"`
	// Straggler makes the applier of one follower too slow to keep up with the floods.
	Straggler bool `json:"straggler,omitempty"`
	// Fleet replaces the workloads with client agents that keep the servers busy, before and after an outage.
	Fleet Fleet `json:"fleet,omitzero"`
	// Liveness is how long a connected majority must make progress while the other faults stay; 0: no such phase.
	Liveness time.Duration `json:"liveness_ns,omitempty"`
	// Quiet leaves that phase to the checks of progress, and each host to one kind of operation. Otherwise one kind may
	// clear the way for another.
	Quiet bool `json:"quiet,omitempty"`
	// StrandedLeader leaves the leader, in that phase, one link to a bare majority and no other link to a server.
	StrandedLeader bool `json:"stranded_leader,omitempty"`
	// StrandedReaders cuts the servers outside a bare majority off from all servers in that phase, and from no client
	// agent. Those agents only read, so no write leads them to another server.
	StrandedReaders bool `json:"stranded_readers,omitempty"`
	// StalledHeartbeats stalls the connections of Raft's urgent lane again and again in that phase, and no others.
	StalledHeartbeats bool `json:"stalled_heartbeats,omitempty"`
	// Encrypted makes gossip encrypted, with keys that change, and adds a stranger without a key who attacks.
	Encrypted bool `json:"encrypted,omitempty"`
	// ACLs makes servers ask for permissions, which change all the time.
	ACLs bool `json:"acls,omitempty"`
	// Tokens gives agents, services and checks tokens of their own, and checks what reaches the catalog. It needs ACLs.
	Tokens bool `json:"tokens,omitempty"`
	// History adds an operator who turns the history of changes on and uses it, and checks reads of the past.
	History bool `json:"history,omitempty"`
	// HistoryByDefault turns the history on when a cluster is founded, as the product does.
	HistoryByDefault bool `json:"history_by_default,omitempty"`
	// Foreign is how many of Consul's own client agents there are.
	Foreign int `json:"foreign,omitempty"`
	// Restores leaves out the workloads that take an acknowledged write for final, so that archives can be restored.
	Restores bool `json:"restores,omitempty"`
	// Upkeep runs clients in rounds, with records of all kinds, and sets deadlines for what leaders and agents have to do
	// in between. It needs Restores.
	Upkeep bool `json:"upkeep,omitempty"`
	// Lists adds readers of lists at the client agents, whose copies must equal the servers' whole results.
	Lists bool `json:"lists,omitempty"`
	// Ailing replaces most workloads with checks that a server that is half alive misleads no reader and no operator.
	Ailing bool `json:"ailing,omitempty"`
	// Procedures replaces most workloads with writes that are no commands, such as changes of the CA.
	Procedures bool `json:"procedures,omitempty"`
	// Locks runs the workloads for locks and TTLs that expect restores, and sets deadlines for expiry. It needs Restores.
	Locks bool `json:"locks,omitempty"`
	// Starts replaces most workloads with services at the client agents, which must be healthy exactly if they are fit.
	Starts bool `json:"starts,omitempty"`
	// Health replaces the workloads and faults with one case of a host's address, firewall and agent. See healthSuite.
	Health string `json:"health,omitempty"`
	// Space gives each server's disk a size, and replaces most workloads with writers that fill the disks.
	Space []Disk `json:"space,omitempty"`
	// Turnover replaces most workloads with checks that the catalog follows the machines, and that user events arrive.
	Turnover bool `json:"turnover,omitempty"`
	// Clusters puts a second cluster with the same datacenter name on the network.
	Clusters bool `json:"clusters,omitempty"`
	// Upgrade lets the last release found the cluster, if it names one.
	Upgrade Upgrade `json:"upgrade,omitzero"`
	// Remote is a second datacenter, if it has servers.
	Remote Remote `json:"remote,omitzero"`

	// RaftWithout and SwimWithout switch rules of the protocols off, and Quorums replaces Raft's majorities. The checks
	// stay the same, so they show what a rule is for.
	RaftWithout raft.Rules    `json:"raft_without,omitzero"`
	SwimWithout swim.Rules    `json:"swim_without,omitzero"`
	Quorums     raft.Flexible `json:"quorums,omitzero"`
	// Set and Without are a variant of the protocols, as the flags of those names have it. See With.
	Set     string `json:"set,omitempty"`
	Without string `json:"without,omitempty"`
	// Unjudged leaves the steps of the protocols unchecked, so that a bug shows only by its harm.
	Unjudged bool `json:"unjudged,omitempty"`

	// FlushBytes and TrailingLogs are the servers' (see node.Config), ChunkBytes is the size of a snapshot's chunk.
	// Small values make snapshots frequent, and long.
	FlushBytes   int    `json:"flush_bytes"`
	ChunkBytes   int    `json:"chunk_bytes"`
	TrailingLogs uint64 `json:"trailing_logs"`

	// Schedule, if not nil, has the faults to make, instead of those drawn by Faults.Every.
	Schedule []Fault `json:"schedule"`
	// Operations, if not nil, has the operations to do, each as "client.number". The clients still draw the others, so
	// that nothing else changes.
	Operations []string `json:"operations"`

	// File is where the options were read from, for Replay.
	File string `json:"-"`

	firstClient int // number of the first client of a second datacenter
}

// Faults says which faults there are, and how often.
type Faults struct {
	LossPercent    uint64        `json:"loss_percent,omitempty"` // of datagrams
	DupPercent     uint64        `json:"dup_percent,omitempty"`
	ReorderPercent uint64        `json:"reorder_percent,omitempty"`
	Latency        time.Duration `json:"latency_ns"` // median one way
	HeavyTail      bool          `json:"heavy_tail,omitempty"`
	FsyncTime      time.Duration `json:"fsync_ns"`                // median
	DriftPercent   int           `json:"drift_percent,omitempty"` // clocks run up to so much faster or slower, within the bound of the leases
	// FaultPoints is how often of a hundred passes an enabled fault point fires. Half of the points are enabled.
	FaultPoints uint64 `json:"fault_points_percent,omitempty"`
	// Impatient lets twins, namesakes and recoveries come before the cluster has settled.
	Impatient bool `json:"impatient,omitempty"`
	// DiskLoss says how many disks the faults may destroy, and when.
	DiskLoss DiskLoss `json:"disk_loss,omitempty"`
	// Every is the mean time between two faults of a kind.
	Every map[string]time.Duration `json:"every,omitempty"`
}

// Network has the model of connections, and the conditions that last from the start until everything is repaired.
type Network struct {
	// TCP makes streams behave like those of transport/tcp on Linux. Otherwise they break at once, and both ends hear of
	// it. Loss and bandwidth apply to streams only with TCP.
	TCP bool `json:"tcp,omitempty"`
	// LossPercent of all packets are lost.
	LossPercent uint64 `json:"loss_percent,omitempty"`
	// NoUDP drops all datagrams. Client agents first join through one server.
	NoUDP bool `json:"no_udp,omitempty"`
	// Far is added to each packet between two servers.
	Far time.Duration `json:"far_ns,omitempty"`
	// Thin is how many servers are behind a link of Bandwidth, in bytes per second.
	Thin      int `json:"thin,omitempty"`
	Bandwidth int `json:"bandwidth,omitempty"`
}

// CPU has the costs of each agent's work. The node's loop and the applier have a processor each.
type CPU struct {
	// Input is the loop's time for each input, and InputKiB for each KiB that it receives or sends.
	Input    time.Duration `json:"input_ns,omitempty"`
	InputKiB time.Duration `json:"input_kib_ns,omitempty"`
	// Entry is the applier's time for each entry, and EntryKiB for each KiB of it.
	Entry    time.Duration `json:"entry_ns,omitempty"`
	EntryKiB time.Duration `json:"entry_kib_ns,omitempty"`
}

// Flood is a client that writes values of one size at one agent, for Options.Duration.
type Flood struct {
	// Host is 0 for the leader at the start. The followers come next, and then the client agents.
	Host  int `json:"host,omitempty"`
	Bytes int `json:"bytes,omitempty"`
	// Writers each begin a write when their last one has ended: a closed loop.
	Writers int `json:"writers,omitempty"`
	// Every is the mean time between writes that wait for no other: an open loop.
	Every time.Duration `json:"every_ns,omitempty"`
}

// Disk is a server's disk with a size.
type Disk struct {
	Bytes int64 `json:"bytes"`
	// Chunk is how long the server takes for each chunk of a snapshot.
	Chunk time.Duration `json:"chunk_ns,omitempty"`
}

// Fleet is a scale model of a large datacenter. Each client agent stands for many, and costs the servers as much as they.
type Fleet struct {
	// Size is how many client agents there are in the datacenter.
	Size int `json:"size,omitempty"`
	// LoadPercent is the share of its time for which the busiest loop or applier works before the outage.
	LoadPercent int `json:"load_percent,omitempty"`
	// Outage is how long the faults total-outage and leader-outage last.
	Outage time.Duration `json:"outage_ns,omitempty"`
}

// Upgrade describes the release that the servers have at first. Only the workloads that expect refusals run.
type Upgrade struct {
	// From is its name: "concord.7".
	From string `json:"from"`
}

// Remote is the second of two datacenters, connected by a WAN pool of the servers of both.
type Remote struct {
	Servers int `json:"servers"`
	Agents  int `json:"agents,omitempty"`
	Clients int `json:"clients,omitempty"`
	// Abroad is how many clients and watchers of each datacenter work on the state of the other one.
	Abroad int `json:"abroad,omitempty"`
	// Latency is added to each message between the two.
	Latency time.Duration `json:"latency_ns"`
	// Fast makes the WAN pool find failures as fast as members of one rack do.
	Fast bool `json:"fast,omitempty"`
	// Routers put their own addresses, where nobody listens, into the datagrams between the two.
	Routers bool `json:"routers,omitempty"`
	// StopsTokens makes its servers replicate tokens only until their first restart.
	StopsTokens bool `json:"stops_tokens,omitempty"`
}

// remote is the options of the second datacenter.
func (o Options) remote() Options {
	r := o.Remote
	o.firstClient = o.Clients
	o.Servers, o.Agents, o.Clients = r.Servers, r.Agents, r.Clients
	return o
}

// Replay is the command that runs the same again.
func (o Options) Replay() string {
	drawn, err := Preset(o.Preset, o.Seed)
	drawn.Set, drawn.Without = o.Set, o.Without
	switch {
	case o.File != "":
		return replay.Command("sim", "-repro="+escape.Shell(o.File))
	case err != nil || !reflect.DeepEqual(o, drawn):
		data, _ := json.Marshal(Repro{Options: o, Runs: 1}) // all its types can be written
		return fmt.Sprintf("echo %s | %s", escape.Shell(string(data)), replay.Command("sim", "-repro=/dev/stdin"))
	case replay.Altered():
		return replay.Command("sim", fmt.Sprintf("-preset=%s -seed=%d%s", o.Preset, o.Seed, o.Variant().Flags()))
	case o.Preset == "swarm":
		return fmt.Sprintf("go test ./sim -seed=%d%s", o.Seed, o.Variant().Flags())
	}
	return fmt.Sprintf("go test ./sim -preset=%s -seed=%d%s", o.Preset, o.Seed, o.Variant().Flags())
}
