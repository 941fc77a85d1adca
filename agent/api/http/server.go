// Package httpapi serves the routes of agent/api/endpoint over HTTP. It has the connections, the parking of blocking queries,
// the streams, and the encoding of responses.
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
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/klauspost/compress/gzhttp"
	"github.com/klauspost/compress/gzip"

	"concord/agent/api/admission"
	"concord/agent/api/audit"
	"concord/agent/api/endpoint"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
	"concord/transport/network"
)

// Config has the settings of the HTTP API.
type Config struct {
	endpoint.Config

	// Audit records the requests; nil: nothing does.
	Audit *audit.Log
	// Tracer gets the paths of requests; nil: nobody does.
	Tracer Tracer
	// Strict leaves the fields that Consul lacks out of responses, unless a request asks for them.
	Strict bool
	// Headers are added to every response.
	Headers map[string]string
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
	// client has read a part of the response. 0: as long as the client goes on. The time in which the client waits does
	// not count.
	ReadTimeout, WriteTimeout time.Duration
	// MaxConns bounds those of all; 0: no bound.
	MaxConns int
	// Descriptors lends connections beyond MaxConns; nil: nothing does.
	Descriptors *descriptors.Pool
	// Network leads to the server of metrics; nil: the operating system.
	Network network.Network
}

// Server serves the HTTP API.
type Server struct {
	api      *endpoint.API
	cfg      Config
	reloaded atomic.Pointer[Config] // for the settings that Reload replaces
	log      hclog.Logger
	http     *http.Server
	conns    conns
	limits   *admission.Limits
	guard    *guard
	policy   []string        // DefaultPolicy, as the value of a header
	metrics  *http.Transport // of the metrics proxy
	feeds    feeds
	cohorts  cohorts
	ctx      context.Context // ends when the server begins to close, and so ends blocking reads and streams
	cancel   context.CancelFunc
}

// New returns a server that does not serve yet.
func New(cfg Config, backend endpoint.Backend, log hclog.Logger) *Server {
	s := &Server{cfg: cfg, log: log, guard: newGuard(cfg.Headers), metrics: metricsTransport(cfg.Network)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.api = endpoint.New(s.ctx, cfg.Config, backend, log)
	s.limits = s.api.Pipeline().Limits()
	s.conns = conns{handshake: cmp.Or(cfg.HandshakeTimeout, clientTimeout),
		header: cmp.Or(cfg.HeaderTimeout, clientTimeout), idle: cmp.Or(cfg.IdleTimeout, defaultIdleTimeout),
		read:  cfg.ReadTimeout,
		write: cfg.WriteTimeout, clientTimeout: clientTimeout, log: loglimit.New(log),
		byHost: map[string]address{}, limits: s.limits, agent: cfg.NodeName}
	s.conns.bound(cfg.Descriptors, cfg.MaxConns)
	s.cohorts.from, s.cohorts.gathering = parkFrom, longestGathering
	s.policy = []string{cmp.Or(cfg.DefaultPolicy, "allow")}
	s.Reload(cfg)
	s.feeds.s, s.feeds.heartbeat = s, heartbeat
	s.http = &http.Server{
		Handler: compressed(s), ConnState: changed, MaxHeaderBytes: cmp.Or(cfg.MaxHeaderBytes, 64<<10),
		ErrorLog:    log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		ConnContext: withConn,
	}
	return s
}

// API returns the endpoints, for the agent's other transports.
func (s *Server) API() *endpoint.API { return s.api }

// Reload takes over MaxConnsPerClient, ExemptWaiting, Strict, Dashboards, MetricsProvider and Metrics. Open
// connections stay.
func (s *Server) Reload(cfg Config) {
	s.reloaded.Store(&cfg)
	s.api.Reload(cfg.Config)
	s.conns.limitAddresses(cfg.MaxConnsPerClient, cfg.ExemptWaiting)
}

// compressed compresses responses of a kilobyte and more, for clients that ask for it.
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

// Serve serves the connections of a listener until Close, over HTTPS if there is a configuration for it.
func (s *Server) Serve(l net.Listener, secure *tls.Config) error {
	stop := make(chan struct{})
	defer close(stop)
	go s.conns.watch(stop)
	l = plainListener{listener{l, &s.conns, secure}, s.log}
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	s.conns.endUnused()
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

// ServeHTTP serves a request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer s.abortOnPanic(r)
	c := connOf(r)
	defer s.park(c, w)
	if s.log.IsDebug() {
		defer s.logEnd(c, r, time.Now())
	}
	if c != nil {
		own := r.Body
		defer func() { r.Body = own }() // so net/http knows how much is left, and responds without waiting for it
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
	if e, arg := endpoint.Find(r.URL.Path); e != nil && asWritten(r.URL, e) {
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
	widens := r.Method == http.MethodDelete && (strings.Contains(r.URL.Path, "//") || strings.Contains(r.URL.Path, "/."))
	if e, _ := endpoint.Find(r.URL.Path + "/"); e != nil && !widens {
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
