package daemon

import (
	"cmp"
	"slices"
	"sync/atomic"

	"golang.org/x/time/rate"

	"concord/catalog"
	"concord/internal/loglimit"
	"concord/internal/telemetry"
	"concord/wire"
)

// limits bounds the requests a second of this agent.
type limits struct {
	server bool
	sent   atomic.Pointer[rate.Limiter] // of a client agent, to the servers; nil: no limit
	// The rates of a server. Those of the entry rate-limit, if there are any, override the configured ones.
	configured, byEntry atomic.Pointer[rates]
	leads               func() bool // tells whether this server leads
	log                 *loglimit.Log
}

// rates bound what a server takes from everybody.
type rates struct {
	reads, writes *rate.Limiter // nil: no limit. The fastest reads would notice even a limiter without one.
	enforced      bool
	excluded      []string // methods that do not count
	reason        string   // ends the text of a refusal
}

func newLimits(cfg Config) *limits {
	l := &limits{server: cfg.Node.Server, log: loglimit.New(cfg.Log)}
	l.configure(cfg.RPC)
	return l
}

// configure takes over the rates of the configuration.
func (l *limits) configure(c RPCLimits) {
	limiter := func(perSecond float64, burst int) *rate.Limiter {
		if perSecond <= 0 || rate.Limit(perSecond) == rate.Inf {
			return nil
		}
		return rate.NewLimiter(rate.Limit(perSecond), burst)
	}
	r := &rates{enforced: c.Mode == LimitsEnforcing}
	if c.Mode != LimitsDisabled {
		r.reads, r.writes = limiter(c.ReadRate, int(c.ReadRate)), limiter(c.WriteRate, int(c.WriteRate))
	}
	l.configured.Store(r)
	l.sent.Store(limiter(c.Rate, max(c.Burst, 1)))
}

// now returns the rates that are in force at a server.
func (l *limits) now() *rates { return cmp.Or(l.byEntry.Load(), l.configured.Load()) }

// own counts a request that came in through this agent's APIs. It answers it if there are too many; nil: go on.
// What a server asks for itself does not count.
func (l *limits) own(req *wire.Request) *wire.Response {
	switch {
	case l.server && req.Trusted:
		return nil
	case l.server:
		return l.take(req)
	}
	if sent := l.sent.Load(); sent == nil || req.Exempt || sent.Allow() {
		return nil
	}
	exceeded.Add(1)
	return &wire.Response{Code: wire.Busy, Err: "RPC rate limit exceeded: limits.rpc_rate of this agent is too low for " +
		"its clients"}
}

var (
	exceeded = telemetry.NewCounter("client.rpc.exceeded",
		"Requests to the servers that this agent rejected because of limits.rpc_rate.")
	served = telemetry.NewCounter("rpc.request",
		"Requests that this server received, from other agents and from its own clients.")
	servedReads = telemetry.NewCounter("rpc.query", "Read requests that this server received.")
	overRate    = telemetry.NewCounter("rpc.rate_limit.exceeded",
		"Requests that exceeded limits.request_limits or the rate-limit config entry, whether or not they were rejected.")
)

// take counts a request that this server is to answer. Procedures keep the cluster together, so they always pass.
func (l *limits) take(req *wire.Request) *wire.Response {
	served.Add(1)
	if req.Read != nil {
		servedReads.Add(1)
	}
	switch r := l.now(); {
	case req.Command != nil && r.writes != nil:
		if wire.IsRestore(req.Command) {
			return l.count(r, true, catalog.MethodRestore)
		}
		c, _ := wire.DecodeCommand(req.Command) // the node refuses what nobody can decode
		methods := catalog.MethodsOf(c)
		if req.Exempt = exempt(c) || r.excludes(methods); !req.Exempt {
			return l.count(r, true, methods...)
		}
	case req.Read != nil && r.reads != nil && !exempt(req.Read.Query) && !vital(req):
		return l.count(r, false, catalog.MethodsOf(req.Read.Query)...)
	}
	return nil
}

// write counts what a client of this agent changes without a command: events and coordinates.
func (l *limits) write(method string) *wire.Response {
	if r := l.now(); l.server && r.writes != nil {
		return l.count(r, true, method)
	}
	return nil
}

// count counts a request with the names of its method.
func (l *limits) count(r *rates, write bool, methods ...string) *wire.Response {
	limiter := r.reads
	if write {
		limiter = r.writes
	}
	if r.excludes(methods) || limiter.Allow() {
		return nil
	}
	overRate.Add(1)
	l.log.Warn("agent: RPC exceeded allowed rate limit", "write", write, "enforced", r.enforced, "method", methods)
	switch {
	case !r.enforced:
		return nil
	case write && l.leads():
		return &wire.Response{Code: wire.Overloaded,
			Err: "rate limit exceeded for operation that can only be performed by the leader, try again later" + r.reason}
	}
	return &wire.Response{Code: wire.Busy,
		Err: "rate limit exceeded, try again later or against a different server" + r.reason}
}

func (r *rates) excludes(methods []string) bool {
	return slices.ContainsFunc(methods, func(m string) bool { return slices.Contains(r.excluded, m) })
}

// vital reports whether a read checks a token or serves replication. No rate limits these. Otherwise operators could
// not use their tokens, and a flood would keep a deleted token valid in other datacenters and at client agents.
func vital(req *wire.Request) bool {
	switch q := req.Read.Query.(type) {
	case *catalog.RightsQuery, *catalog.ACLChangesQuery, *catalog.ConfigChangesQuery:
		return true
	case *catalog.TokensQuery:
		return q.Secret != "" && q.Secret == req.Token && !q.Expanded
	case *catalog.SnapshotQuery:
		return q.ACLs
	}
	return false
}

// exempt tells whether a command or query is an operator's, who may have to mend what makes the servers slow.
func exempt(what any) bool {
	_, autopilot := what.(*catalog.SetAutopilot)
	return autopilot || catalog.AboutRateLimit(what)
}
