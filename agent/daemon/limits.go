package daemon

import (
	"cmp"
	"slices"
	"sync/atomic"

	"golang.org/x/time/rate"

	"concord/agent/internal/telemetry"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/loglimit"
)

// limits bounds the requests a second of this agent.
type limits struct {
	server bool
	sent   atomic.Pointer[rate.Limiter] // of a client agent, to the servers; nil: no limit
	// The rates of a server. Those of the entry rate-limit, if there are any, override the configured ones.
	configured, byEntry atomic.Pointer[rates]
	clients             atomic.Pointer[[]*clientLimit]
	leads               func() bool // tells whether this server leads
	// accessor names the token with a fingerprint in the log; nil: the agent is still starting.
	accessor atomic.Pointer[func(token string) string]
	log      *loglimit.Log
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

// ofClients returns the limits for single clients.
func (l *limits) ofClients() []*clientLimit {
	if all := l.clients.Load(); all != nil {
		return *all
	}
	return nil
}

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
		"Requests that exceeded limits.request_limits or the rate of a config entry, whether or not they were rejected.")
)

// work is what a request asks for.
type work struct {
	what      any // a command, query or procedure
	write     bool
	methods   []string
	continues bool // it is a part of a snapshot, whose refusal would waste the others
}

// remedy ends the refusal by a config entry. An undo names only an index, so it counts even if it lifts that limit.
func (w *work) remedy() string {
	if _, undo := w.what.(*catalog.Undo); undo {
		return ". It limits its own undo too: change it with 'config write' or 'config delete', which it does not limit"
	}
	return ""
}

// workOf describes a request; false: no rate limits it. Most procedures keep the cluster together.
func workOf(req *wire.Request) (w work, limited bool) {
	switch {
	case req.Command != nil && wire.IsRestore(req.Command):
		return work{write: true, methods: []string{catalog.MethodRestore}, continues: true}, true
	case req.Command != nil:
		c := req.Subject()
		return work{what: c, write: true, methods: catalog.MethodsOf(c)}, !exempt(c)
	case req.Read != nil:
		q := req.Read.Query
		page, _ := q.(*catalog.SnapshotQuery)
		return work{what: q, methods: catalog.MethodsOf(q), continues: page != nil && len(page.Cursor) > 0},
			!exempt(q) && !vital(req)
	}
	switch req.Procedure.(type) {
	case *wire.CoordinateUpdate:
		return work{what: req.Procedure, write: true, methods: []string{catalog.MethodCoordinate}}, true
	case *wire.FireEvent:
		return work{what: req.Procedure, write: true, methods: []string{catalog.MethodEvent}}, true
	}
	return w, false
}

// take counts a request that this server is to answer. It answers it if there are too many; nil: go on.
func (l *limits) take(req *wire.Request) *wire.Response {
	served.Add(1)
	if req.Read != nil {
		servedReads.Add(1)
	}
	r, clients := l.now(), l.ofClients()
	overall := req.Command != nil && r.writes != nil || req.Read != nil && r.reads != nil
	if !overall && len(clients) == 0 {
		return nil
	}
	w, limited := workOf(req)
	if req.Command != nil {
		req.Exempt = !limited || r.excludes(w.methods)
	}
	if !limited {
		return nil
	}
	if byClient(req, &w) { // first, so that a flood does not use up the rate that all clients share
		for _, c := range clients {
			if c.allows(req, &w) {
				continue
			}
			if l.exceeds(req, &w, c.refusal != "", c.name); c.refusal != "" {
				return &wire.Response{Code: wire.Busy, Reason: wire.ReasonClientLimited, Err: c.refusal + w.remedy()}
			}
		}
	}
	if !overall {
		return nil
	}
	return l.count(r, req, &w)
}

// write counts what a client of this agent changes without a command: events and coordinates.
func (l *limits) write(method string) *wire.Response {
	if r := l.now(); l.server && r.writes != nil {
		return l.count(r, &wire.Request{}, &work{write: true, methods: []string{method}})
	}
	return nil
}

// count counts a request against the rates that all clients share.
func (l *limits) count(r *rates, req *wire.Request, w *work) *wire.Response {
	if r.excludes(w.methods) || pick(w.write, r.reads, r.writes).Allow() {
		return nil
	}
	l.exceeds(req, w, r.enforced, "")
	reason := r.reason
	if reason != "" {
		reason += w.remedy()
	}
	switch {
	case !r.enforced:
		return nil
	case w.write && l.leads():
		return &wire.Response{Code: wire.Overloaded,
			Err: "rate limit exceeded for operation that can only be performed by the leader, try again later" + reason}
	}
	return &wire.Response{Code: wire.Busy,
		Err: "rate limit exceeded, try again later or against a different server" + reason}
}

// exceeds counts and logs a request above a rate. name is that of a limit for single clients; empty: all share it.
func (l *limits) exceeds(req *wire.Request, w *work, enforced bool, name string) {
	overRate.Add(1)
	l.log.WarnLazily(name, "agent: RPC exceeded allowed rate limit", func() []any {
		args := []any{"write", w.write, "enforced", enforced, "method", w.methods}
		o, accessor := &req.Origin, ""
		if find := l.accessor.Load(); find != nil && o.Agent != "" {
			accessor = (*find)(req.Token)
		}
		for _, known := range [][2]string{{"agent", o.Agent}, {"address", o.Address}, {"user_agent", o.UserAgent},
			{"accessor", accessor}, {"entry", name}} {
			if known[1] != "" {
				args = append(args, known[0], known[1])
			}
		}
		return args
	})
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
		return q.ACLs || q.ForRestore || q.Releases() // a refused release would keep the snapshot open
	}
	return false
}

// exempt tells whether a command or query is an operator's, who may have to mend what makes the servers slow.
func exempt(what any) bool {
	_, autopilot := what.(*catalog.SetAutopilot)
	return autopilot || catalog.AboutRateLimit(what)
}
