// Package daemon is a running agent: a node with its disks and sockets, its health checks, and its APIs.
package daemon

import (
	"cmp"
	"math"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/audit"
	dnsapi "concord/agent/api/dns"
	grpcapi "concord/agent/api/grpc"
	httpapi "concord/agent/api/http"
	"concord/agent/api/tracing"
	"concord/agent/daemon/admission"
	"concord/agent/daemon/watch"
	"concord/agent/internal/expiry"
	"concord/agent/internal/telemetry"
	"concord/agent/node"
	"concord/agent/node/local"
	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/store"
	"concord/transport/certs"
	"concord/transport/network"
)

// Config has everything that an agent needs to start.
type Config struct {
	// Node has the settings of flags and files for the node. Start adds ID and addresses, and the data from the disk.
	Node node.Config
	// NodeID is the UUID to use; empty: the one in the data directory, or a new one.
	NodeID string
	// DataDir has all of the agent's data; empty: nothing is kept (-dev).
	DataDir string
	// IgnoredDataDir is the data_dir that -dev has overruled, for the log and the doctor.
	IgnoredDataDir string
	// AllowStrangers accepts that any host can join as a server, although ACLs deny (allow_unauthenticated_servers).
	AllowStrangers bool
	// HideBootstrap tells that a server bootstraps only because of -dev. As in Consul, it then does not report that.
	HideBootstrap bool
	// State is the empty store for the state of a server without a DataDir; nil: a new one. Tests count its accesses.
	State store.Store
	// BeforeRequest, if set, is called by Agent.Do. Tests begin a fault there, between two requests of one handler.
	BeforeRequest func(*wire.Request)
	// Delays are for tests of a server whose storage is slow or hangs.
	Delays runner.Delays
	// Volume is for tests of a server whose disk fails or is full.
	Volume runner.Volume

	// Secure tells that this is a member of a closed cluster (package admission).
	Secure bool
	// Invitation is a join secret that this client agent, which is a member, has not used yet; nil: it has none.
	Invitation *admission.Secret

	// ConsulAgents tells whether this server serves Consul's own client agents; nil: while the catalog has some.
	ConsulAgents *bool

	// RejoinAgeMax is how long a server may be away before it does not start any more; 0: any time.
	RejoinAgeMax time.Duration

	// Network has all sockets and host names of the agent; nil: the operating system.
	Network network.Network

	// Bind is the address that server RPC listens on. Advertise is the address that others hear of.
	Bind, Advertise netip.Addr
	// BindLAN and BindWAN are the addresses that gossip listens on.
	BindLAN, BindWAN netip.Addr
	// AdvertiseWAN is the address that other datacenters hear of. Messages to it must also reach the server RPC.
	AdvertiseWAN netip.Addr
	// ServerPort, SerfPort and SerfWANPort are the ports of server RPC, LAN gossip and WAN gossip (-1: none).
	ServerPort, SerfPort, SerfWANPort int
	// HTTP and DNS are the APIs. HTTPAddrs and DNSAddrs are the "host:port" that they listen on; empty: not at all.
	// Start adds the settings that Node already has, and bounds that depend on the machine.
	HTTP                httpapi.Config
	DNS                 dnsapi.Config
	HTTPAddrs, DNSAddrs []string
	HTTPSockets         UnixSockets
	// HTTPSAddrs and HTTPSPaths are the same for the HTTPS API; its unix sockets have the rights of HTTPSockets.
	HTTPSAddrs, HTTPSPaths []string
	// TLS has the certificates of the agent.
	TLS certs.Config
	// Expiry says when the end of a certificate is near.
	Expiry expiry.Config
	// Enrollment is for client agents that ask the servers for a certificate (TLS.Enroll).
	Enrollment Enrollment
	// Introduction is for a new client agent that has neither a certificate nor a gossip key (auto_config); nil: it has.
	Introduction *Introduction
	// Told are the settings that this server tells such agents, by the keys of the configuration.
	Told map[string]any

	// GRPC and GRPCTLS are the ports of the gRPC API.
	GRPC, GRPCTLS GRPCListener
	GRPCConfig    grpcapi.Config

	// Connect is about the certificates of services.
	Connect ConnectConfig

	// Federation is about the way to other datacenters.
	Federation Federation

	// Audit are the places for records of all requests over HTTP; none: they are not recorded.
	Audit []audit.Sink
	// Cache is for answers that clients ask for with ?cached.
	Cache CacheConfig

	// RPC bounds what other agents may do at this one, and this one at the servers.
	RPC RPCLimits

	// Telemetry says how metrics are named, and who gets them.
	Telemetry telemetry.Config
	// Tracing says who gets the paths of requests.
	Tracing tracing.Config

	// RemoteExec lets anyone who can fire events run commands here (disable_remote_exec = false).
	RemoteExec bool

	// LAN and WAN are the members to join in each pool.
	LAN, WAN Joining
	// EncryptKey encrypts gossip, in base64, if the data directory has no keyring yet. DisableKeyringFile: the agent
	// neither keeps nor reads keyring files.
	EncryptKey         string
	DisableKeyringFile bool
	// Rejoin joins the members of the last run, even after having left.
	Rejoin bool

	Services []local.ServiceDefinition
	Checks   []local.CheckDefinition
	// SkippedServices are the IDs of those that the files define, but that are refused.
	SkippedServices []string
	// MetadataChecks lets HTTP checks ask the metadata services of clouds.
	MetadataChecks bool
	// Watches all have a handler.
	Watches []*watch.Watch

	// ACL says how this agent finds out what tokens allow, and which it has itself.
	ACL ACLConfig

	PidFile string
	Log     hclog.Logger
	// Reload reads the configuration again; nil: it cannot be reloaded.
	Reload func() (Reloaded, error)
	// Debug is the configuration as /v1/agent/self shows it.
	Debug map[string]any

	inherited inheritance // from Agent.Successor
}

// CacheConfig says how the agent's cache works, and who uses it.
type CacheConfig struct {
	// FetchRate bounds how often a second the agent reads an answer again, after FetchBurst times; 0: no limit.
	FetchRate  float64
	FetchBurst int
	// DNS lets the cache answer DNS. DNSMaxAge is how old such an answer may be; 0: any age.
	DNS       bool
	DNSMaxAge time.Duration
	// DNSStaleIfError is how long a client agent repeats its last DNS answers while no server responds.
	DNSStaleIfError time.Duration
	// DNSStaleByCluster tells that it is not set, and so depends on how the cluster began.
	DNSStaleByCluster bool
}

func (c CacheConfig) fetchRate() float64 { return cmp.Or(c.FetchRate, math.MaxFloat64) }

// RPCLimits are bounds of RPC. Zero means the default of the transport, or no limit.
type RPCLimits struct {
	// HandshakeTimeout is how long another machine may take to introduce itself at the server port. ConnsPerClient bounds
	// the connections from one address there.
	HandshakeTimeout time.Duration
	ConnsPerClient   int
	// Rate bounds the requests a second that a client agent sends to the servers, with bursts of Burst.
	Rate  float64
	Burst int
	// ReadRate and WriteRate bound the requests a second that this server takes. Mode says what happens to those beyond.
	ReadRate, WriteRate float64
	Mode                LimitMode
}

// LimitMode says what a server does about too many requests. The numbers are Consul's.
type LimitMode uint8

// These are the modes: nothing, a line in the log, or a refusal.
const (
	LimitsDisabled LimitMode = iota
	LimitsPermissive
	LimitsEnforcing
)

// Joining says which members to join.
type Joining struct {
	// Retry has addresses to join until that succeeds, every RetryInterval, at most RetryMax times (0: no limit).
	// Addresses are hosts with an optional port, or lines that package discover turns into them.
	Retry         []string
	RetryInterval time.Duration
	RetryMax      int
}
