package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/klauspost/compress/gzhttp"
	"github.com/klauspost/compress/gzip"
	"golang.org/x/time/rate"

	"concord/api/admission"
	"concord/api/audit"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
	"concord/internal/telemetry"
	"concord/node/archive"
	"concord/transport/network"
)

// Config has the settings of the front door.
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
	// Audit records the requests; nil: nothing does.
	Audit *audit.Log
	// Tracer gets the paths of requests; nil: nobody does.
	Tracer Tracer
	// Tally counts the clients of a server; nil: this is none.
	Tally Tally
	// DisableCache lets the servers answer requests with ?cached as well.
	DisableCache bool
	// Cache is the agent's; nil: the server makes one.
	Cache *Cache
	// Confirmed bounds what a blocking stale read may have missed.
	Confirmed Confirmer
	// DisableCoordinates refuses requests about network coordinates.
	DisableCoordinates bool
	// Strict leaves the fields that Consul lacks out of responses, unless a request asks for them.
	Strict bool
	// Headers are added to every answer.
	Headers map[string]string
	// Blocked are the beginnings of the paths of endpoints that are switched off.
	Blocked []string
	// Writers are the networks whose clients may write; empty: all may.
	Writers []netip.Prefix
	// MaxHeaderBytes bounds the header of a request; 0: 64 KiB.
	MaxHeaderBytes int
	// UI serves a web UI below UIPath ("/ui/"): the files in UIDir, or if that is empty, a page of Concord.
	UI            bool
	UIDir, UIPath string
	// Dashboards are links of that page for each service, by their names.
	Dashboards map[string]string
	// MetricsProvider is what Metrics leads to. The UI knows "prometheus".
	MetricsProvider string
	Metrics         MetricsProxy
	// AnyKeyName lets a URL create a key with the part "..".
	AnyKeyName bool
	// AnyCharacter lets paths have characters that cannot be printed.
	AnyCharacter bool
	// Debug serves the profiler of Go's runtime.
	Debug bool
	// MaxConnsPerClient bounds the connections of one client address; 0: no bound.
	MaxConnsPerClient int
	// ExemptWaiting leaves blocking queries and streams out of that count, up to ten times as many.
	ExemptWaiting bool
	// HandshakeTimeout is how long a client may take for its handshake and the beginning of its first request over
	// HTTPS; 0: as long as for any request.
	HandshakeTimeout time.Duration
	// HeaderTimeout is how long a client may take for the header of a request, and IdleTimeout how long a connection is
	// kept between two requests; 0: 15 s, and two minutes.
	HeaderTimeout, IdleTimeout time.Duration
	// ReadTimeout is how long the server waits for the body of a request. WriteTimeout is how long it waits until the
	// client has read a part of the answer. 0: as long as the client goes on. The time in which the client waits does
	// not count.
	ReadTimeout, WriteTimeout time.Duration
	// Limits are the agent's; nil: the server makes its own.
	Limits *admission.Limits
	// MaxConns bounds those of all; 0: no bound.
	MaxConns int
	// Descriptors lends connections beyond MaxConns; nil: nothing does.
	Descriptors *descriptors.Pool
	// DefaultWait is how long a blocking query waits that does not say, MaxWait the longest time; 0: 5 and 10 minutes.
	DefaultWait, MaxWait time.Duration
	// DiscoveryMaxStale lets any server answer queries about the catalog and health that has heard from the leader
	// within that time; 0: only if a query allows it.
	DiscoveryMaxStale time.Duration
	// TranslateWAN gives the WAN addresses of nodes and services in other datacenters.
	TranslateWAN bool
	// MaxValue is the largest value of a key, MaxTxn the largest body of a transaction, in bytes; 0: 512 KiB.
	MaxValue, MaxTxn int64
	// SessionTTLMin is the shortest TTL that a session may have; 0: 10 s.
	SessionTTLMin time.Duration
	// Network leads to the server of metrics; nil: the operating system.
	Network network.Network
	// TempDir has snapshots for a while; empty: the system's folder for such files.
	TempDir string
	// Credentials are the tokens that a restore keeps; nil: none.
	Credentials *archive.Credentials
}

// maxArchives is how many snapshots are saved or restored at once.
const maxArchives = 4

// maxBody is the largest body of a request in bytes, if it is neither a value nor a transaction.
const maxBody = 1 << 20

// defaultValue is the largest value of a key, and the largest transaction, unless the configuration says otherwise.
const defaultValue = 512 << 10

// Server is the front door.
type Server struct {
	relays bool // it belongs to a Relay

	cfg      Config
	reloaded atomic.Pointer[Config] // for the settings that Reload replaces
	backend  Backend
	cache    *Cache
	log      hclog.Logger
	http     *http.Server
	conns    conns
	limits   *admission.Limits
	guard    *guard
	policy   []string        // DefaultPolicy, as the value of a header
	metrics  *http.Transport // of the metrics proxy
	// archives is held while a request saves or restores a snapshot, because each is on disk for a while.
	archives chan struct{}
	monitors chan struct{} // is held while a client follows the log
	feeds    feeds
	alarms   ageAlarms
	cohorts  cohorts
	// find is the function of that name. Its table names the handler of streams, so that cannot name the function.
	find func(path string) (*endpoint, string)
	// describe makes the description of the API once, for the same reason.
	describe func() []byte
	ctx      context.Context // ends when the server begins to close, and so ends blocking reads and streams
	cancel   context.CancelFunc
}

// New returns a server that does not serve yet.
func New(cfg Config, backend Backend, log hclog.Logger) *Server {
	cfg.MaxValue, cfg.MaxTxn = cmp.Or(cfg.MaxValue, defaultValue), cmp.Or(cfg.MaxTxn, defaultValue)
	cfg.DefaultWait, cfg.MaxWait = cmp.Or(cfg.DefaultWait, 5*time.Minute), cmp.Or(cfg.MaxWait, 10*time.Minute)
	if cfg.Limits == nil {
		cfg.Limits = admission.New(admission.Config{})
	}
	s := &Server{cfg: cfg, backend: backend, log: log, guard: newGuard(cfg.Headers), archives: make(chan struct{}, maxArchives),
		monitors: make(chan struct{}, maxMonitors), limits: cfg.Limits, metrics: metricsTransport(cfg.Network)}
	s.conns = conns{handshake: cmp.Or(cfg.HandshakeTimeout, clientTimeout),
		header: cmp.Or(cfg.HeaderTimeout, clientTimeout), idle: cmp.Or(cfg.IdleTimeout, defaultIdleTimeout), read: cfg.ReadTimeout,
		write: cfg.WriteTimeout, clientTimeout: clientTimeout, log: loglimit.New(log),
		byHost: map[string]address{}, limits: cfg.Limits, agent: cfg.NodeName}
	s.conns.bound(cfg.Descriptors, cfg.MaxConns)
	s.cohorts.from, s.cohorts.gathering = parkFrom, longestGathering
	s.policy = []string{cmp.Or(cfg.DefaultPolicy, "allow")}
	s.Reload(cfg)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.feeds.s, s.feeds.heartbeat, s.feeds.spent, s.find = s, heartbeat, processorTime, findEndpoint
	s.describe = sync.OnceValue(specification)
	if s.cache = cfg.Cache; s.cache == nil {
		s.cache = NewCache(s.ctx, float64(rate.Inf), 1)
		s.cache.Confirmed = cfg.Confirmed
	}
	s.http = &http.Server{
		Handler: compressed(s), ConnState: changed, MaxHeaderBytes: cmp.Or(cfg.MaxHeaderBytes, 64<<10),
		ErrorLog:    log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		ConnContext: withConn,
	}
	return s
}

// Reload takes over MaxConnsPerClient, ExemptWaiting, Strict, Dashboards, MetricsProvider and Metrics. Open
// connections stay.
func (s *Server) Reload(cfg Config) {
	s.reloaded.Store(&cfg)
	s.conns.limitAddresses(cfg.MaxConnsPerClient, cfg.ExemptWaiting)
}

// compressed compresses answers of a kilobyte and more, for clients that ask for it.
func compressed(s http.Handler) http.Handler {
	wrap, err := gzhttp.NewWrapper(gzhttp.MinSize(gzhttp.DefaultMinSize), gzhttp.CompressionLevel(gzip.BestSpeed))
	if err != nil {
		panic(err) // an option that the library does not know
	}
	packing := wrap(s)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header["Accept-Encoding"] != nil {
			packing(w, r)
			return
		}
		s.ServeHTTP(w, r)
	})
}

// Serve answers the connections of a listener until Close, over HTTPS if there is a configuration for it.
func (s *Server) Serve(l net.Listener, secure *tls.Config) error {
	stop := make(chan struct{})
	defer close(stop)
	go s.conns.watch(stop)
	l = plainListener{listener{l, &s.conns, secure}, s.log}
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close stops accepting, ends blocking reads and streams, and waits for the requests under way.
func (s *Server) Close(ctx context.Context) error {
	s.cancel()
	s.limits.Close()
	s.feeds.close()
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(err, s.http.Close(), s.cohorts.close(ctx))
	}
	return s.cohorts.close(ctx)
}

// ServeHTTP answers a request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer s.abortOnPanic(r)
	c := connOf(r)
	defer s.park(c, w)
	if s.log.IsDebug() {
		defer s.logEnd(c, r, time.Now())
	}
	if c != nil {
		own := r.Body
		defer func() { r.Body = own }() // so net/http knows how much is left, and answers without waiting for it
		if !c.begin(w, r) || !c.framing.Admit(w, r) {
			return
		}
	}
	for k, v := range s.cfg.Headers {
		w.Header().Set(k, v)
	}
	if s.cfg.TranslateWAN {
		w.Header().Set("X-Consul-Translate-Addresses", "true")
	}
	if err := s.guard.check(r); err != nil {
		s.refuse(w, r, err.Error(), http.StatusForbidden)
		return
	}
	if s.handleOddPath(w, r) {
		return
	}
	if s.serveUI(w, r) {
		return
	}
	switch r.URL.Path {
	case "/":
		fmt.Fprint(w, "Concord Agent\n"+uiDisabled+"\n")
		return
	case "/robots.txt":
		fmt.Fprint(w, robots)
		return
	}
	if e, arg := findEndpoint(r.URL.Path); e != nil && asWritten(r, e) {
		s.serve(c, w, r, e, arg)
		return
	}
	if s.profile(w, r) {
		return
	}
	s.notFound(w, r)
}

const uiDisabled = "The web UI is disabled. To enable it, set ui_config.enabled = true and restart the agent."

func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	// The redirect cleans the decoded path, which would widen the deletion of a tree.
	widens := r.Method == http.MethodDelete && !isPlainPath(r.URL.Path)
	if e, _ := s.find(r.URL.Path + "/"); e != nil && !widens {
		redirect(w, r, r.URL.Path+"/")
		return
	}
	if !strings.Contains(r.URL.Path, "/v1/") {
		text := "Invalid URL path: if attempting to use the HTTP API, ensure the path starts with '/v1/'"
		if strings.HasPrefix(r.URL.Path+"/", cmp.Or(s.cfg.UIPath, "/ui/")) { // an enabled UI would have served it
			text += "\n" + uiDisabled
		}
		s.refuse(w, r, text, http.StatusNotFound)
		return
	}
	s.refuse(w, r, "Invalid URL path: not a recognized HTTP API endpoint", http.StatusNotFound)
}

func (s *Server) serve(c *conn, w http.ResponseWriter, r *http.Request, e *endpoint, arg string) {
	w.Header()["X-Consul-Default-Acl-Policy"] = s.policy // Consul's web UI shows nothing without it
	q := &request{s: s, w: w, r: r, conn: c, arg: arg, origin: s.originOf(c, r), strict: s.strictFor(r)}
	defer q.release()
	defer q.conn.stopEncoding()
	if s.switchedOff(r.URL.Path) {
		s.audited(q, e, func(q *request) { q.answerError(errSwitchedOff) })
		return
	}
	m := e.method(r.Method)
	if r.Method == http.MethodHead && e.before != streamPath {
		if m = e.method(http.MethodGet); m != nil { // net/http leaves out the body
			r = r.WithContext(r.Context())
			r.Method, q.r, q.head = http.MethodGet, r, true
		}
	}
	if m == nil {
		w.Header().Set("Allow", e.allow)
		if r.Method == http.MethodOptions {
			w.Header()["Content-Type"] = typeJSON
			return
		}
		if strings.HasPrefix(e.before, "/v1/query/") { // as in Consul, which looks at the methods of these later
			w.Header().Set("Allow", strings.TrimPrefix(e.allow, "OPTIONS,"))
		}
		q.answerError(&status{http.StatusMethodNotAllowed, "method " + r.Method + " not allowed"})
		return
	}
	if !s.mayWrite(r) {
		s.audited(q, e, func(q *request) { q.answerError(&status{http.StatusForbidden, "Access is restricted"}) })
		return
	}
	defer c.timed(m.took, telemetry.Now())
	if s.cfg.Tracer != nil {
		defer q.export(e, m)()
	}
	if m.name != http.MethodGet {
		q.held.Arrive()
	}
	if err := q.chooseKey(e, m); err != nil {
		s.audited(q, e, func(q *request) { q.answerError(err) })
		return
	}
	s.audited(q, e, func(q *request) { q.answer(e, m) })
}

// answer does what the client asks for.
func (q *request) answer(e *endpoint, m *method) {
	if err := q.parse(e, m); err != nil {
		q.answerError(err)
		return
	}
	if r := q.r; r.Method == http.MethodGet && r.Body != http.NoBody {
		if _, err := q.body(maxBody); err != nil { // it says nothing, but the client owes it
			q.answerError(err)
			return
		}
		r.Body, r.ContentLength = http.NoBody, 0
		q.release() // a blocking query is copied, and what it holds must not be
	}
	if m.name == http.MethodGet && !q.blocks() { // a blocking query takes less memory once it is parked
		if err := q.admitRead(e); err != nil {
			q.answerError(err)
			return
		}
	}
	if q.blocks() && m.name == http.MethodGet && e.before != streamPath { // a stream waits beyond its handler
		q.block(e, m)
		return
	}
	q.respond(e, m)
}

// respond sends what the handler returns.
func (q *request) respond(e *endpoint, m *method) {
	body, err := q.run(e, m)
	if err != nil {
		q.answerError(err)
		return
	}
	q.trail.noteAnswer(body)
	q.reply(body)
}

// run calls the handler.
func (q *request) run(e *endpoint, m *method) (any, error) {
	if refusal := q.checkUTF8(e); refusal != nil {
		return q.runIfStored(e, m, refusal)
	}
	q.inPages = true
	return q.runHandler(m.handle)
}
