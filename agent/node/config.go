package node

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/disks"
	"concord/agent/node/identity"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/gossip"
	"concord/internal/faultpoint"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/transport"
)

// Config describes a node. Start from zero and fill in; New applies the defaults.
type Config struct {
	ID         string // UUID
	Name       string
	Datacenter string
	Server     bool
	Build      string // what others see: the version, a colon and the revision
	Meta       map[string]string

	// Address is this node's address for others, without a port.
	Address string
	// AddressWAN is this node's address for other datacenters; empty: Address.
	AddressWAN string
	// RPCAddr is the advertised server RPC address. A client agent has a label instead.
	RPCAddr transport.Addr
	// Gateways tells that this server reaches other datacenters through mesh gateways, so their addresses may overlap.
	Gateways bool

	// AllowedLAN and AllowedWAN are the networks that members of each pool may be in; empty: any.
	AllowedLAN, AllowedWAN []netip.Prefix
	// Patience is how long other members remember this client agent if it fails; 0: as long as any other.
	Patience time.Duration
	// Admit answers a request of another node in place of the server, if there are too many of them; nil: it answers
	// none.
	Admit func(*wire.Request) *wire.Response
	// Meter begins to count a request of another node; nil: none is counted. It returns nil for one that is not.
	Meter func(*wire.Request) Meter
	// Syncs hears of the requests of this node's own anti-entropy, which no Meter does. It may be nil.
	Syncs func(*wire.Request)
	// Verification says what the passes over a server's files have found; nil: there are none.
	Verification func() *wire.Verification
	// Appends hears of each raft.MsgAppend that this server sends, and of each response to one. It may be nil.
	Appends func(now time.Duration, m raft.Message)

	// Bootstrap: form a cluster of this server alone, at once. Expect: form one when so many servers
	// have met. At most one of them; neither: join an existing cluster.
	Bootstrap bool
	Expect    int
	// AskFirst: before this server forms a cluster alone, the driver asks other members, and then calls FormCluster.
	AskFirst bool
	// Listens: before this server takes part in a bootstrap, it listens for a cluster that misses it.
	Listens bool
	// Exposed is Exposure.Exposed for this server. It then founds no cluster, and lets no upgrade finish.
	Exposed bool
	// HasInitialState: the driver loads a snapshot into the new cluster, which thus continues an existing cluster.
	HasInitialState bool
	// InMemory: the driver keeps this server's log and state only until the process exits.
	InMemory bool
	// SetAside: this server has set damaged data aside. If it is empty, that may be all that is left of its cluster.
	SetAside bool
	// SpareState: a state that was set aside awaits its replacement, and would go with ErrDropState.
	SpareState bool
	// RetryJoin has the lines of retry_join. The driver resolves them, and calls SetRetryJoin and Seek.
	RetryJoin []string
	// Affiliation is what the agent has saved as SavedCluster.
	Affiliation identity.Affiliation
	// Replaces is the cluster that an operator has given up in favour of this server's (replaces_cluster).
	Replaces clusterid.ID

	LAN gossip.Config // Name, ID and Tags are filled in
	// WAN is the same for the pool of the servers of all datacenters, of which a server is a member if Swim.Addr is
	// given.
	WAN   gossip.Config
	Raft  raft.Config // ID is filled in
	Agent local.Config
	// Autopilot is what the first leader of a cluster stores as its configuration.
	Autopilot autopilot.Config

	// ACL says which permissions this server asks for.
	ACL ACLConfig
	// Introductions says which new client agents this server believes (auto_config); nil: none.
	Introductions *Introductions
	// ConfigEntries are those that the first leader writes (config_entries.bootstrap). They are checked.
	ConfigEntries []catalog.ConfigEntry
	// VirtualRanges are what a leader writes if all servers have the same; zero: those of the cluster stay.
	VirtualRanges catalog.VirtualRanges
	// Closed tells that the gossip key proves only membership, because every client agent has it. So a node gets into
	// the catalog only by its own registration, and a server must prove with its certificate that it is one.
	Closed bool

	// Coordinates says how coordinates get into the catalog. LAN decides whether there are any.
	Coordinates CoordinateConfig

	// GRPCPort and GRPCTLSPort are the ports of the gRPC API, which servers tell others; 0: none.
	GRPCPort, GRPCTLSPort int
	// HoldTimeout is how long a request waits for a leader (performance.rpc_hold_timeout).
	HoldTimeout time.Duration
	// SwitchTime is how long a host that has left keeps its services and sessions while Consul's agents are served. The
	// other kind of agent may take over, and Consul's runs for three more seconds after it has left.
	SwitchTime time.Duration
	// RequestTimeout bounds a request that does not block.
	RequestTimeout time.Duration
	// Respond sends the response to another agent's request, for a driver that bounds the memory of responses; nil:
	// Env.Send gets it.
	Respond func(to Origin, resp *wire.Response)
	// MaxRequests bounds the requests under way.
	MaxRequests int
	// Bounds limit the writes that a server has accepted.
	Bounds Bounds
	// FlushBytes is how many bytes of commands are applied before the state is flushed and the log compacted.
	FlushBytes int
	// FlushEntries does the same for the number of entries, at most every FlushInterval; 0: any number.
	FlushEntries  int
	FlushInterval time.Duration
	// SessionTTLMin is the shortest TTL of a session that this server takes from other agents; 0: 10 s.
	SessionTTLMin time.Duration
	// StrictSessionTTL makes this server, while it leads, expire a session after its TTL and not after twice its TTL.
	StrictSessionTTL bool
	// HistoryByDefault turns the history on in a new cluster that this server is the first to lead.
	HistoryByDefault bool
	// Level is the format level that this server claims; 0: that of this release. The simulator sets a lower one.
	Level uint8
	// OldestLevel is the lowest format level of other agents, and of the data that this server leads with; 0:
	// level.Required. Tests set a lower one.
	OldestLevel uint8
	// SinceFormerStart is how long ago this server last started from its data directory; 0: unknown.
	SinceFormerStart time.Duration
	// TrailingLogs is how many entries stay behind a compaction, for followers that are a little late. Of large
	// ones fewer stay, unless it is above the default.
	TrailingLogs uint64
	// FaultPoints makes rare paths common, in the simulator; nil in the product.
	FaultPoints faultpoint.Points
	// LeaveTimeout bounds each step of leaving.
	LeaveTimeout time.Duration
}

// WithDefaults returns a copy in which zero values are replaced by their defaults.
func (c Config) WithDefaults() Config {
	def := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	def(&c.HoldTimeout, 7*time.Second)
	def(&c.SwitchTime, 6*time.Second)
	def(&c.RequestTimeout, 10*time.Second)
	def(&c.LeaveTimeout, 5*time.Second)
	def(&c.ACL.GuestTTL, 30*time.Second)
	c.Level, c.OldestLevel = cmp.Or(c.Level, level.Newest), cmp.Or(c.OldestLevel, level.Required)
	if c.MaxRequests == 0 {
		c.MaxRequests = 65536
	}
	if c.FlushBytes == 0 {
		c.FlushBytes = 64 << 20
	}
	if c.TrailingLogs == 0 {
		c.TrailingLogs = disks.DefaultTrailingLogs
	}
	if c.Datacenter == "" {
		c.Datacenter = "dc1"
	}
	if c.Autopilot == (autopilot.Config{}) {
		c.Autopilot = autopilot.DefaultConfig()
	}
	c.LAN.Swim.Name, c.LAN.Swim.ID = c.Name, c.ID
	c.LAN.Swim.Tags = c.tags()
	c.WAN.Swim.Name, c.WAN.Swim.ID = wanName(c.Name, c.Datacenter), c.ID
	c.WAN.Swim.Tags = c.wanTags()
	c.Raft.ID = raft.ID(c.ID)
	if c.Raft.CacheBytes == 0 {
		c.Raft.CacheBytes = 2 << 20 // a follower that is further behind gets its entries from the log's files
	}
	c.Raft = c.Raft.WithDefaults()
	c.Raft.FaultPoints = c.FaultPoints
	c.Coordinates, c.Bounds = c.Coordinates.withDefaults(), c.Bounds.withDefaults()
	c.Agent.Server = c.Server
	c.Agent.Node, c.Agent.NodeID, c.Agent.Address = c.Name, c.ID, c.Address
	c.Agent.Datacenter, c.Agent.Meta = c.Datacenter, c.Meta
	if c.AddressWAN == "" {
		c.AddressWAN = c.Address
	}
	if c.Agent.TaggedAddresses == nil {
		c.Agent.TaggedAddresses = map[string]string{"lan": c.Address, "lan_ipv4": c.Address, "wan": c.AddressWAN, "wan_ipv4": c.AddressWAN}
	}
	return c
}

// Alone tells whether this server forms a cluster without others.
func (c Config) Alone() bool { return c.Bootstrap || c.Expect == 1 }

// hasWAN tells whether the node is a member of the WAN pool.
func (c Config) hasWAN() bool { return c.Server && c.WAN.Swim.Addr.IsValid() }

// copiesEntries reports whether this datacenter replicates the config entries of a primary datacenter.
func (c *Config) copiesEntries() bool { return c.ACL.Primary != "" && c.ACL.Primary != c.Datacenter }

// copiesACLs reports whether it also replicates the policies and roles.
func (c *Config) copiesACLs() bool { return c.ACL.Enabled && c.copiesEntries() }

// hasGuests reports whether it caches the primary's tokens, because it does not replicate them.
func (c *Config) hasGuests() bool { return c.copiesACLs() && !c.ACL.CopyTokens }

// Validate reports every problem at once.
func (c Config) Validate() error {
	var errs []error
	need := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("node: "+format, args...))
		}
	}
	need(c.ID != "", "ID is missing")
	need(c.Name != "", "Name is missing")
	need(c.Address != "", "Address is missing")
	need(c.RPCAddr != "", "RPCAddr is missing")
	need(!c.Bootstrap || c.Expect == 0, "Bootstrap and Expect are mutually exclusive")
	need(c.Server || !c.Bootstrap && c.Expect == 0, "only a server can bootstrap a cluster")
	need(c.Coordinates.Interval > 0 && c.Coordinates.Rate > 0 && c.Coordinates.Period > 0, "the times and the rate of coordinates must be positive")
	need(c.Coordinates.BatchSize > 0 && c.Coordinates.BatchSize <= catalog.MaxCoordinates, "batches of coordinates must have 1 to %d",
		catalog.MaxCoordinates)
	need(c.Coordinates.MaxBatches > 0, "the number of batches of coordinates must be positive")
	return errors.Join(errs...)
}

// RaftTiming is the timing of Raft for Consul's performance.raft_multiplier: 1 is the fastest, for good networks, 5 the
// default, 10 the slowest. Heartbeats stay frequent, because they cost next to nothing. A leader whose process is gone
// is replaced when its lease has ended. So the lease is short: one that ends too early only raises the age that stale
// reads report.
func RaftTiming(multiplier int) raft.Config {
	m := time.Duration(multiplier)
	return raft.Config{ElectionTimeout: 600 * time.Millisecond * m, LeaseTimeout: 200 * time.Millisecond * m,
		HeartbeatInterval: min(50*time.Millisecond*m, 150*time.Millisecond)}
}
