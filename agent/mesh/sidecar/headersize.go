package sidecar

import (
	"cmp"
	"context"
	"net"
	"net/http"

	"concord/agent/internal/framing"
)

// greatestHeaders is the greatest limit that a setting can give to the headers of a request, as with Envoy.
const greatestHeaders = 8192 << 10

// headerLimit is how many bytes the headers of a request may have; 0: nobody has said so.
func (o options) headerLimit() int {
	return min(max(0, o.number("max_request_headers_kb", 0)), greatestHeaders>>10) << 10
}

// gatewayHeaders is the limit at a listener or service of a gateway: its own in kB, that of the gateway, or Envoy's.
func (p *Proxy) gatewayHeaders(ownKB uint32) int { return cmp.Or(int(ownKB)<<10, p.headers, 60<<10) }

// headersOf is the limit of the listener for a service. Gateways have limits of their own, and check them themselves.
func (p *Proxy) headersOf(s service) int {
	if gateway, ok := s.(interface{ mostHeaders() int }); ok {
		return max(gateway.mostHeaders(), maxHeaders)
	}
	return p.headers
}

// limitHeaders has a listener refuse requests with more bytes of headers; 0: with more than usual. An HTTP server reads
// no more than it was told at its start, so another one may take its place.
func (l *listener) limitHeaders(limit int) {
	l.headers.Store(int64(limit))
	old, most := l.web.Load(), max(limit, maxHeaders)
	if old != nil && old.MaxHeaderBytes == most {
		return
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true) // TLS has ended before the server gets the connection
	web := &http.Server{Handler: l, Protocols: protocols, ReadHeaderTimeout: headerTimeout, IdleTimeout: keepIdle,
		MaxHeaderBytes: most, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxStreams, SendPingTimeout: pingAfter},
		DisableGeneralOptionsHandler: true, ErrorLog: silent,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			f := c.(*framed)
			return context.WithValue(context.WithValue(ctx, framingKey{}, &f.watch), connKey{}, f.Conn)
		}}
	l.web.Store(web)
	q := queue{listener: l}
	q.taking, q.stop = context.WithCancel(l.closing)
	if old != nil {
		l.queue.stop() // at once, or it could take a connection only to close it
		go func() {
			old.Shutdown(l.ctx)
			old.Close()
		}()
	}
	l.queue = q
	go web.Serve(q)
}

// ServeHTTP gives a request to the service, unless its headers are too long or its body cannot be read.
func (l *listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	admit(w, r)
	defer limitLinger(w, r)
	if r.Context().Value(framingKey{}).(*framing.Watch).Admit(w, r) && fits(w, r, int(l.headers.Load())) {
		l.service.ServeHTTP(w, r)
	}
}

// fits refuses a request whose headers have more bytes than a limit, and returns false then. With 0, all fit.
func fits(w http.ResponseWriter, r *http.Request, limit int) bool {
	if limit > 0 && headerSize(r) > limit {
		const status = http.StatusRequestHeaderFieldsTooLarge
		http.Error(w, http.StatusText(status), status)
		return false
	}
	return true
}

// headerSize counts names and values, as Envoy does.
func headerSize(r *http.Request) int {
	size := len(r.Method) + len(r.RequestURI) + len(r.Host)
	for name, values := range r.Header {
		for _, v := range values {
			size += len(name) + len(v)
		}
	}
	return size
}
