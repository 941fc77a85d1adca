package sidecar

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/catalog/entry"
)

var (
	errTimeout = errors.New("the service did not respond in time")
	errStalled = errors.New("timed out reading the request body")
	errBadBody = errors.New("the body of the request is malformed or incomplete")
	errNoRoute = errors.New("no route matches the request")
	errRefused = errors.New("the service refused the request, and it cannot be retried")
)

// ServeHTTP passes a request on to the service that its chain leads to.
func (u *upstream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	u.p.logged(u.name, w, r, u.serve)
}

func (u *upstream) serve(w http.ResponseWriter, r *http.Request) {
	now := u.now.Load()
	delete(r.Header, clientCert)
	if now.chain == nil { // a prepared query
		f := &forward{p: u.p, name: u.name, protocol: now.protocol, candidates: *now.plain(rand.Uint64())}
		f.serve(w, r, 0)
		return
	}
	way, ok := now.chain.Route(r, rand.Float64())
	if !ok {
		u.p.refuse(w, r, errNoRoute)
		return
	}
	u.follow(w, r, now, way)
}

// follow sends a request on its way.
func (u *upstream) follow(w http.ResponseWriter, r *http.Request, now *ways, way decide.Way) {
	if way.Escapes {
		u.p.refuse(w, r, decide.ErrEscapes)
		return
	}
	f := &forward{p: u.p, name: u.name, way: way, protocol: now.protocol, candidates: candidates{
		targets: now.order(way.Resolver.Resolver), key: keyOf(way.Balance, w, r)}}
	f.serveWithin(w, r, decide.RouteTimeouts(way.Route, way.Resolver.Resolver))
}

// keyOf is what a request has in common with others that go to the same instance.
func keyOf(b *entry.LoadBalancer, w http.ResponseWriter, r *http.Request) uint64 {
	if b == nil || len(b.HashPolicies) == 0 {
		return rand.Uint64()
	}
	var parts []string
	for _, p := range b.HashPolicies {
		value := ""
		switch {
		case p.SourceIP:
			value, _, _ = net.SplitHostPort(r.RemoteAddr)
		case p.Field == "header":
			value = r.Header.Get(p.FieldValue)
		case p.Field == "query_parameter":
			value = r.URL.Query().Get(p.FieldValue)
		case p.Field == "cookie":
			if c, err := r.Cookie(p.FieldValue); err == nil {
				value = c.Value
			} else if p.CookieConfig != nil {
				value = strconv.FormatUint(rand.Uint64(), 36)
				http.SetCookie(w, &http.Cookie{Name: p.FieldValue, Value: value, Path: p.CookieConfig.Path,
					MaxAge: int(time.Duration(p.CookieConfig.TTL) / time.Second), HttpOnly: true})
			}
		}
		if value == "" {
			continue
		}
		if parts = append(parts, value); p.Terminal {
			break
		}
	}
	if len(parts) == 0 {
		return rand.Uint64()
	}
	return balance.Key(strings.Join(parts, "\x00"))
}

// forward is a request on its way.
type forward struct {
	candidates
	p        *Proxy
	name     string
	protocol string
	way      decide.Way
	timeouts timeouts

	challenge []string // the response's Proxy-Authenticate, which ReverseProxy drops
}

// serveWithin is serve with the timeouts that an operator has set.
func (f *forward) serveWithin(w http.ResponseWriter, r *http.Request, t decide.Timeouts) {
	f.timeouts.idle = t.Idle
	f.serve(w, r, t.Request)
}

// RoundTrip implements http.RoundTripper. It tries further instances if one cannot be reached, and sends the request
// again as its route says.
func (f *forward) RoundTrip(r *http.Request) (*http.Response, error) {
	retry, body := newRetries(f.way.Route), &kept{from: r.Body}
	defer body.forget()
	var last error
	for {
		t, m := f.next()
		if m == nil && retry.done > 0 { // all were tried
			f.tried, f.rest = nil, false
			t, m = f.next()
		}
		if m == nil {
			return nil, cmp.Or(last, error(&noInstance{f.name}))
		}
		res, err := f.try(t, m, r, body)
		if why := context.Cause(r.Context()); why != nil {
			if res != nil { // it may be the next hop's reaction to the cancellation
				res.Body.Close()
			}
			return nil, why
		}
		var away *unreachable
		if errors.As(err, &away) && len(f.tried) < maxAttempts && body.rewind() {
			last = err // nothing was sent, so it does no harm to ask another one
			continue
		}
		if !retry.wants(res, err) || !body.rewind() {
			if res != nil {
				f.challenge = res.Header["Proxy-Authenticate"]
			}
			return res, err
		}
		f.p.metrics.retried.WithLabelValues(f.name).Inc()
		if res != nil {
			res.Body.Close()
		}
		last = cmp.Or(err, errRefused)
		f.failOver(t)
		if !retry.pause(r.Context()) {
			return nil, context.Cause(r.Context())
		}
	}
}

// try sends the request to one instance.
func (f *forward) try(t *target, m *balance.Member, r *http.Request, body *kept) (*http.Response, error) {
	r, leave, err := t.admit(r, m.Endpoint.Address, func() {
		if r.Body != nil { // Only the end of the body starts the request timeout, and lets the server see the client leave.
			go io.CopyN(io.Discard, body.reader(), replayed)
		}
	})
	if err != nil {
		m.Done(time.Now(), balance.Unknown)
		return nil, err
	}
	var out *http.Request
	if r.Body == nil {
		out = new(*r)
	} else {
		out = body.attach(r)
	}
	out.URL = new(*r.URL)
	out.URL.Host, out.Host = hostOf(m.Endpoint.Address), t.now.Load().host(r.Host, m.Endpoint.Address)
	res, err := t.roundTrip(out)
	done := func(o balance.Outcome) func() {
		return sync.OnceFunc(func() {
			m.Done(time.Now(), o)
			leave()
		})
	}
	var away *unreachable
	switch {
	case r.Context().Err() != nil && context.Cause(r.Context()) != errTimeout:
		done(balance.Unknown)()
	case errors.As(err, &away):
		done(balance.Unreachable)()
	case err != nil:
		done(balance.Out)()
	case res.StatusCode >= http.StatusBadGateway && res.StatusCode <= http.StatusGatewayTimeout:
		res.Body = f.watch(res.Body, done(balance.Out))
	case res.StatusCode >= http.StatusInternalServerError:
		res.Body = f.watch(res.Body, done(balance.Failed))
	default:
		res.Body = f.watch(res.Body, done(balance.Served))
	}
	if err == nil && res.StatusCode == http.StatusSwitchingProtocols {
		// ReverseProxy does not close an upgrade that it refuses, which would keep its turn for ever.
		upgraded := res.Body
		context.AfterFunc(r.Context(), func() { upgraded.Close() })
	}
	return res, err
}

// watched is the body of an answer.
type watched struct {
	io.ReadCloser
	done     func()
	timeouts *timeouts
}

// both is the body of an answer that turned into a connection of another protocol.
type both struct {
	*watched
	to io.Writer
}

func (f *forward) watch(body io.ReadCloser, done func()) io.ReadCloser {
	w := &watched{ReadCloser: body, done: done, timeouts: &f.timeouts}
	if to, ok := body.(io.Writer); ok {
		return both{w, to}
	}
	return w
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.ReadCloser.Read(p)
	w.timeouts.received()
	return n, err
}

func (w *watched) Close() error {
	defer w.done() // The next request may have the connection only after this one.
	return w.ReadCloser.Close()
}

func (b both) Write(p []byte) (int, error) {
	b.timeouts.sent(false)
	return b.to.Write(p)
}
