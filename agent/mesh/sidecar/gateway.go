package sidecar

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/state"
	"concord/catalog"
)

// gateway is a mesh gateway. It passes connections on to the service or datacenter that they name in TLS (SNI), and
// does not decrypt them.
type gateway struct {
	p   *Proxy
	now atomic.Pointer[map[string]*upstream] // by the names in state.Proxy.Ways
}

func (g *gateway) set(s *state.Proxy) error {
	next, old := map[string]*upstream{}, g.now.Load()
	for name, endpoints := range s.Ways() {
		up := &upstream{p: g.p, name: name}
		if old != nil && (*old)[name] != nil {
			up = (*old)[name]
		}
		next[name] = up
		// Without an identity, it connects without TLS of its own.
		if err := up.set(nil, &state.Upstream{Upstream: catalog.Upstream{DestinationName: name},
			Endpoints: map[string][]state.Endpoint{"": endpoints}}); err != nil {
			return err
		}
	}
	g.now.Store(&next)
	return nil
}

// find returns the way for a name; nil: there is none.
func (g *gateway) find(name string) *upstream {
	ways := *g.now.Load()
	if up := ways[name]; up != nil {
		return up
	}
	for rest, more := name, true; more; {
		if _, rest, more = strings.Cut(rest, "."); more && ways["*."+rest] != nil {
			return ways["*."+rest]
		}
	}
	return nil
}

func (g *gateway) connect(l *listener, c *guarded) {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	name, first, err := wanted(ctx, c)
	up := g.find(strings.ToLower(name))
	if err != nil || up == nil {
		g.p.metrics.refused.WithLabelValues("no such service").Inc()
		abort(c)
		return
	}
	there, m, err := up.dial(ctx, balance.Key(hostPart(c.RemoteAddr())))
	if err != nil {
		g.p.log.Warn("failed to forward a connection", "to", up.name, "error", err)
		g.p.metrics.failed.WithLabelValues(up.name).Inc()
		abort(c)
		return
	}
	defer m.Done(time.Now(), balance.Served)
	defer context.AfterFunc(l.ctx, func() { abort(c); abort(there) })()
	g.p.carry(up.name, m.Endpoint.Address, "", &peeked{c, first}, there)
}

// ServeHTTP implements service. No connection gets that far.
func (*gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) }

// peeked is a connection of which a part was read already.
type peeked struct {
	*guarded
	first []byte
}

func (b *peeked) Read(p []byte) (int, error) {
	if len(b.first) == 0 {
		return b.guarded.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}

// helloReader reads a connection for a TLS server that never answers.
type helloReader struct {
	*guarded
	heard bytes.Buffer
}

func (l *helloReader) Read(p []byte) (int, error) {
	n, err := l.guarded.Read(p)
	l.heard.Write(p[:n])
	return n, err
}

func (l *helloReader) Write(p []byte) (int, error) { return len(p), nil }

var errHeard = errors.New("the client has said what it wants")

// wanted reads the beginning of a connection, up to the name that the client wants. It returns all that it has read.
func wanted(ctx context.Context, c *guarded) (name string, first []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, headerTimeout)
	defer cancel()
	l := &helloReader{guarded: c}
	server := tls.Server(l, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		name = hello.ServerName
		return nil, errHeard
	}})
	if err = server.HandshakeContext(ctx); !errors.Is(err, errHeard) {
		return "", nil, fmt.Errorf("the client does not speak TLS: %w", err)
	}
	return name, l.heard.Bytes(), nil
}
