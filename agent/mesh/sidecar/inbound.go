package sidecar

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

const handshakeTimeout = 10 * time.Second

// inbound is for callers from the mesh.
type inbound struct {
	p     *Proxy
	flows flows
	app   atomic.Pointer[app]
}

// app is the service that the proxy stands for.
type app struct {
	name             string
	identity         *identity
	protocol         string
	target           *target
	address          string
	timeouts         decide.Timeouts
	sanitize         bool          // the service is not told who calls
	plain            bool          // callers without TLS may connect, too
	handshakeTimeout time.Duration // how long a caller may take to say who it is
	tokens           map[string]*provider
	maxConnections   int // connections of callers
	throttle         *throttle
	normalization    normalization
	numbers          catalog.Ports
	ports            map[string]*app // by their names in lower case
	exit             *exit           // at a terminating gateway
	headers          int             // bounds the headers of a request there
}

func (a *app) http() bool { return entry.SpeaksHTTP(a.protocol) }

// call is a connection of a service that has proved who it is.
type call struct {
	net.Conn
	from   decide.Caller
	plain  bool   // it has not: the service is permissive
	uri    string // in its certificate
	domain string // the trust domain there
	port   string // the named one that it wants; empty: the default one
	detail string // the header that tells the service about it
}

// NetConn is the connection below.
func (c *call) NetConn() net.Conn { return c.Conn }

// may decides about the connection. A permissive service takes all callers without TLS. With HTTP the intentions decide
// about each request, and a connection that ended under one would look as if the service were away.
func (c *call) may(r *access, http bool) decide.Answer {
	return c.check(r, func() decide.Answer {
		if http {
			return decide.Answer{Allowed: true}
		}
		return r.Connect(c.from, false)
	})
}

// check asks the intentions about a caller of which the cluster may use the service.
func (c *call) check(r *access, intentions func() decide.Answer) decide.Answer {
	switch {
	case c.plain:
		return decide.Answer{Allowed: r.plain, Why: "the caller does not use TLS"}
	case !r.knows(c):
		return decide.Answer{Why: "the service is not exported to the peer " + c.from.Peer}
	}
	return intentions()
}

// set tells it about its service and its callers.
func (in *inbound) set(who *identity, s *state.Proxy) error {
	c, o := s.Registration.Config, options(s.Registration.Config.Config)
	rules, err := decide.NewRules(c.DestinationServiceName, s.Access)
	if err != nil {
		return err
	}
	next := &app{name: c.DestinationServiceName, identity: who, protocol: o.text("protocol", "tcp"),
		timeouts:         decide.LocalTimeouts(o.optional("local_request_timeout_ms"), o.optional("local_idle_timeout_ms")),
		plain:            c.MutualTLSMode == entry.Permissive,
		normalization:    newNormalization(s),
		handshakeTimeout: o.milliseconds("handshake_timeout_ms", handshakeTimeout),
		sanitize:         s.Mesh != nil && s.Mesh.HTTP != nil && s.Mesh.HTTP.SanitizeXForwardedClientCert}
	old := in.app.Load()
	if old == nil {
		old = &app{}
	}
	next.tokens = providers(old.tokens, s.JWTProviders)
	if next.maxConnections = maxConnections; o.number("max_inbound_connections", 0) > 0 {
		next.maxConnections = o.number("max_inbound_connections", 0)
	}
	if next.throttle, err = newThrottle(old.throttle, s.RateLimits); err != nil {
		return err
	}
	if next.target = old.target; old.protocol != next.protocol {
		next.target = newTarget(next.protocol)
	}
	hosts := s.Registration.ServiceHosts()
	at := state.Endpoint{Address: hosts[0], Port: c.LocalServicePort, SocketPath: c.LocalServiceSocketPath, Healthy: true}
	next.address = place(at)
	next.target.set(&reach{timeout: o.milliseconds("local_connect_timeout_ms", connectTimeout), otherHosts: hosts[1:]},
		balance.Settings{}, []state.Endpoint{at})
	next.servePorts(old, &s.Registration)
	in.become(next, rules)
	return nil
}

// become begins to serve another app, and ends what its rules deny.
func (in *inbound) become(next *app, rules *decide.Rules) {
	in.app.Store(next)
	if ended := in.flows.change(&access{rules, next.identity, next.plain}); ended > 0 {
		in.p.log.Tell(infoLevel, "ended", "closed connections that the new authorization rules deny",
			"connections", ended)
	}
}

func (in *inbound) connect(l *listener, c *guarded) {
	a := in.app.Load()
	ctx, cancel := context.WithTimeout(l.ctx, a.handshakeTimeout)
	defer cancel()
	caller, err := in.greet(ctx, a, c)
	if err != nil {
		if !errors.Is(err, errSilent) {
			in.p.metrics.refused.WithLabelValues("tls").Inc()
			in.p.log.Warn("caller refused", "address", c.RemoteAddr(), "error", err)
		}
		c.Close()
		return
	}
	a = a.at(caller.port) // the handshake has refused other names
	answer, done := in.flows.begin(func(r *access) decide.Answer { return caller.may(r, a.http()) },
		func() { abort(caller.Conn) })
	if a.http() { // a denied caller hears so when it sends a request, as with Envoy
		l.http(&ending{caller, sync.OnceFunc(done)})
		return
	}
	if !answer.Allowed {
		in.deny(caller.from, answer)
		caller.Close()
		return
	}
	defer done()
	if a.exit != nil {
		a.exit.carry(l, caller.Conn, caller.uri)
		return
	}
	there, err := a.target.dial(ctx, a.address)
	if err != nil {
		in.p.metrics.failed.WithLabelValues(local).Inc()
		in.p.log.Warn("the service cannot be reached", "service", a.name, "error", err)
		abort(caller.Conn)
		return
	}
	defer context.AfterFunc(l.ctx, func() { abort(caller.Conn); abort(there) })()
	in.p.carry(local, a.address, caller.uri, caller.Conn, there)
}

// ending is a call that tells when it has ended.
type ending struct {
	*call
	done func()
}

func (e *ending) Close() error {
	e.done()
	return e.call.Close()
}

func (in *inbound) deny(from decide.Caller, a decide.Answer) {
	in.p.metrics.denied.WithLabelValues(from.Service).Inc()
	in.p.log.Warn("denied", "source", from.Service, "reason", a.Why)
}

// errSilent is the error of a caller that left without a word, as health checks do.
var errSilent = errors.New("the caller disconnected without sending data")

// greet finds out who a caller is.
func (in *inbound) greet(ctx context.Context, a *app, c *guarded) (*call, error) {
	if deadline, ok := ctx.Deadline(); ok {
		c.SetDeadline(deadline)
		defer c.SetDeadline(time.Time{})
	}
	first := make([]byte, 1)
	if n, _ := c.Read(first); n == 0 {
		return nil, errSilent
	}
	began := &begun{Conn: c, first: first}
	if first[0] != recordTypeHandshake {
		if a.plain && !a.wantsOtherPort(c.Conn) {
			return &call{Conn: began, plain: true}, nil
		}
		return nil, errors.New("the caller does not use TLS")
	}
	t := tls.Server(began, &tls.Config{GetConfigForClient: a.accept})
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	agreed := t.ConnectionState()
	who, peer, err := a.identity.caller(&agreed)
	if err != nil {
		return nil, err
	}
	from := &call{Conn: t, from: decide.Caller{Service: who.Name, Peer: peer}, uri: who.URI().String(),
		domain: who.TrustDomain, port: state.AskedPort([]string{agreed.NegotiatedProtocol})}
	if a.http() {
		cert := agreed.PeerCertificates[0]
		sum := sha256.Sum256(cert.Raw)
		from.detail = fmt.Sprintf("By=%s;Hash=%s;Subject=%q;URI=%s", a.identity.uri, hex.EncodeToString(sum[:]),
			cert.Subject, cert.URIs[0])
	}
	return from, nil
}

// recordTypeHandshake is the first byte of TLS.
const recordTypeHandshake = 22

// begun is a connection of which the first byte was read.
type begun struct {
	net.Conn
	first []byte
}

func (b *begun) Read(p []byte) (int, error) {
	if len(b.first) > 0 && len(p) > 0 {
		n := copy(p, b.first)
		b.first = b.first[n:]
		return n, nil
	}
	return b.Conn.Read(p)
}

// NetConn is the connection below.
func (b *begun) NetConn() net.Conn { return b.Conn }

// CloseWrite tells the peer that nothing more comes.
func (b *begun) CloseWrite() error { return closeWrite(b.Conn) }

// clientCert tells a service who called it. Only the proxy beside the service may say so.
const clientCert = "X-Forwarded-Client-Cert"

// ServeHTTP passes a request on to the service, if the intentions allow it.
func (in *inbound) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	in.p.logged(local, w, r, in.serve)
}

func (in *inbound) serve(w http.ResponseWriter, r *http.Request) {
	a, from := in.app.Load(), r.Context().Value(connKey{}).(*ending).call
	if a = a.at(from.port); a == nil {
		in.p.refuse(w, r, &noInstance{"the port " + from.port})
		return
	}
	if !fits(w, r, a.headers) || !a.normalization.apply(w, r) {
		return
	}
	delete(r.Header, clientCert)
	delete(r.Trailer, clientCert)
	if !a.sanitize && !from.plain {
		r.Header.Set(clientCert, from.detail)
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	answer, done := in.flows.begin(func(rules *access) decide.Answer {
		return from.check(rules, func() decide.Answer { return rules.Request(from.from, r) })
	}, cancel)
	defer done()
	out := r.WithContext(ctx)
	if answer.Allowed && len(a.tokens)+len(answer.JWT) > 0 {
		var err error
		if out, err = authenticate(a.tokens, out, answer.JWT); err != nil {
			answer = decide.Answer{Why: answer.Why + ", but only with a valid JWT: " + err.Error()}
		}
	}
	if !answer.Allowed {
		in.deny(from.from, answer)
		in.p.refuse(w, r, errDenied)
		return
	}
	if !a.throttle.allows(r) {
		in.p.refuse(w, r, errLimited)
		return
	}
	if a.exit != nil {
		a.exit.serve(w, out)
		return
	}
	f := &forward{p: in.p, name: local, protocol: a.protocol, candidates: candidates{targets: []*target{a.target}}}
	f.serveWithin(w, out, a.timeouts)
}
