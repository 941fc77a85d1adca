// Package endpoint has the routes and handlers of Consul's HTTP API (https://developer.hashicorp.com/consul/api-docs),
// with its paths, parameters, JSON shapes, status codes and error texts. Handlers do not know their transport: every
// caller passes an Input to API.Invoke, and gets a Result.
package endpoint

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/admission"
	"concord/agent/api/call"
	"concord/agent/node/archive"
	"concord/internal/loglimit"
)

// Config has the settings of the endpoints.
type Config struct {
	Datacenter string
	NodeName   string // of this agent
	// ACLs tells that requests need permissions. DefaultPolicy is what happens to those that no rule names: allow or
	// deny.
	ACLs          bool
	DefaultPolicy string
	// PrimaryDatacenter has the intentions; empty: this one.
	PrimaryDatacenter string
	// IntentionPolicy says whether services may connect if no intention says otherwise: allow or deny; empty: as
	// DefaultPolicy.
	IntentionPolicy string
	// Domains are those of the agent's DNS.
	Domains []string
	// Connect serves the endpoints of the service mesh.
	Connect bool
	// Peering serves those for connections to other clusters.
	Peering bool
	// DownPolicy is acl.down_policy, which clients may see.
	DownPolicy string
	// ResetFile has the index that lets ACLs be bootstrapped again; empty: there is no data directory.
	ResetFile string
	// Tally counts the clients of a server; nil: this is none.
	Tally call.Tally
	// DisableCache lets the servers serve requests with ?cached as well.
	DisableCache bool
	// Cache is the agent's; nil: New makes one.
	Cache *call.Cache
	// Confirmed bounds what a blocking stale read may have missed.
	Confirmed call.Confirmer
	// DisableCoordinates refuses requests about network coordinates.
	DisableCoordinates bool
	// Blocked are the beginnings of the paths of endpoints that are switched off.
	Blocked []string
	// AnyKeyName lets a URL create a key with the part "..".
	AnyKeyName bool
	// AnyCharacter lets a path have a name with control characters, although nothing stored has that name.
	AnyCharacter bool
	// Limits are the agent's; nil: the defaults.
	Limits *admission.Limits
	// DefaultWait is how long a blocking query waits that does not say, MaxWait the longest time; 0: 5 and 10 minutes.
	DefaultWait, MaxWait time.Duration
	// DiscoveryMaxStale lets any server serve queries about the catalog and health that has heard from the leader
	// within that time; 0: only if a query allows it.
	DiscoveryMaxStale time.Duration
	// TranslateWAN gives the WAN addresses of nodes and services in other datacenters.
	TranslateWAN bool
	// MaxValue is the largest value of a key, MaxTxn the largest body of a transaction, in bytes; 0: 512 KiB.
	MaxValue, MaxTxn int64
	// SessionTTLMin is the shortest TTL that a session may have; 0: 10 s.
	SessionTTLMin time.Duration
	// TempDir has snapshots for a while; empty: the system's folder for such files.
	TempDir string
	// Credentials are the tokens that a restore keeps.
	Credentials archive.Credentials
	// Metrics is the server that the web UI reads its metrics from.
	Metrics MetricsProxy
}

// MaxSnapshots is how many snapshots are saved or restored at once.
const MaxSnapshots = 4

// MaxBody is the largest body of a request in bytes, if it is neither a value nor a transaction.
const MaxBody = 1 << 20

// DefaultMaxValue is the largest value of a key, and the largest transaction, unless the configuration says otherwise.
const DefaultMaxValue = 512 << 10

// API is the endpoints of an agent. All transports share one.
type API struct {
	cfg      Config
	backend  Backend
	pipeline *call.Pipeline
	ctx      context.Context // ends when the agent shuts down
	log      hclog.Logger
	limited  *loglimit.Log // for lines that any client can cause
	metrics  atomic.Pointer[MetricsProxy]

	snapshots chan struct{} // has a slot for each snapshot that is being saved or restored, and so is on disk
	monitors  chan struct{} // has a slot for each client that streams the log

	// describe returns the OpenAPI document. Its handler cannot name the table of routes, which names the handler.
	describe func() []byte
}

// New returns the endpoints of an agent. When ctx ends, blocking queries return the present state, and streams end.
func New(ctx context.Context, cfg Config, backend Backend, log hclog.Logger) *API {
	cfg.MaxValue, cfg.MaxTxn = cmp.Or(cfg.MaxValue, DefaultMaxValue), cmp.Or(cfg.MaxTxn, DefaultMaxValue)
	cfg.DefaultWait, cfg.MaxWait = cmp.Or(cfg.DefaultWait, 5*time.Minute), cmp.Or(cfg.MaxWait, 10*time.Minute)
	a := &API{cfg: cfg, backend: backend, ctx: ctx, log: log, limited: loglimit.New(log),
		snapshots: make(chan struct{}, MaxSnapshots), monitors: make(chan struct{}, MaxMonitors),
		describe: sync.OnceValue(specification)}
	a.pipeline = call.New(ctx, call.Config{Datacenter: cfg.Datacenter, NodeName: cfg.NodeName,
		DefaultWait: cfg.DefaultWait, MaxWait: cfg.MaxWait, Limits: cfg.Limits, Tally: cfg.Tally,
		Cache: cfg.Cache, DisableCache: cfg.DisableCache, Confirmed: cfg.Confirmed,
		Agent: func(secret string) call.Agent { return backend.As(secret) }}, log)
	a.Reload(cfg)
	return a
}

// Reload takes over Config.Metrics.
func (a *API) Reload(cfg Config) { a.metrics.Store(&cfg.Metrics) }

// Pipeline begins the calls that Invoke takes.
func (a *API) Pipeline() *call.Pipeline { return a.pipeline }
