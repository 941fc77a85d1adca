package sidecar

import (
	"bufio"
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"time"

	"concord/agent/mesh/decide"
)

// The defaults of Go's HTTP server and ReverseProxy suit an application: they guess types, encode paths anew, drop
// headers and hold bytes back. This file undoes that. TestTransparency in agent/mesh/envoy compares the result with Envoy.

// flushDelay is how long a part of a response of known length may wait for the rest, to leave in one packet with it.
const flushDelay = time.Millisecond

// admit prepares a request before any rule or route looks at it.
func admit(w http.ResponseWriter, r *http.Request) {
	decide.KeepEscapes(r.URL)
	delete(r.Header, "Host") // HTTP/2 can have one beside :authority, which is what the rules see
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		// A response before the end of its request is the last one, as with Envoy. Otherwise the server would wait for
		// the rest of the body, or parse it as another request.
		w.Header().Set("Connection", "close")
	}
}

// limitLinger bounds the time for which Go's HTTP/1 server reads the rest of a body after the response.
func limitLinger(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		http.NewResponseController(w).SetReadDeadline(time.Now().Add(headerTimeout))
	}
}

// serve sends the request, and its response back. limit is for the whole response; 0: only its headers have to come in
// time.
func (f *forward) serve(w http.ResponseWriter, r *http.Request, limit time.Duration) {
	if to := r.Header.Get("Upgrade"); to != "" && !strings.EqualFold(to, "websocket") {
		r.Header.Del("Upgrade") // nobody would look at the requests inside of h2c
		r.Header.Del("Http2-Settings")
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	f.timeouts.whole, f.timeouts.cancel, r = max(0, limit), cancel, r.WithContext(ctx)
	if limit == 0 && f.protocol != "grpc" && r.Header.Get("Upgrade") == "" {
		f.timeouts.head = requestTimeout
	}
	defer f.timeouts.stop()
	to := newDownstream(w, r, &f.timeouts)
	defer to.end()
	begun := time.Now()
	proxy := httputil.ReverseProxy{Transport: f, ErrorLog: silent, BufferPool: buffers{}, Rewrite: f.rewrite}
	proxy.ModifyResponse = func(res *http.Response) error {
		if f.timeouts.received(); res.StatusCode == http.StatusSwitchingProtocols {
			f.timeouts.upgraded()
		}
		to.respond()
		w.Header()["Content-Type"] = nil // or the server would guess one
		if f.challenge != nil {
			res.Header["Proxy-Authenticate"] = f.challenge
		}
		if res.ContentLength > 0 { // gRPC needs a response without a body in one frame
			proxy.FlushInterval = flushDelay
		}
		noted(w, func(r *record) { r.instance = addressOf(res.Request.URL.Host) })
		f.way.Response(res.Header)
		f.p.metrics.answered(f.name, res.StatusCode, time.Since(begun))
		return nil
	}
	proxy.ErrorHandler = func(_ http.ResponseWriter, r *http.Request, err error) {
		to.respond()
		f.p.metrics.answered(f.name, f.p.refuse(w, r, err), time.Since(begun))
	}
	proxy.ServeHTTP(to, r)
	to.whole = true // ReverseProxy panics if the response is cut off
}

// passedOn are headers that ReverseProxy drops. This proxy stands beside the client, and is no hop for them.
var passedOn = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "Proxy-Authorization"}

// rewrite makes the request for the service. Only its route changes it.
func (f *forward) rewrite(p *httputil.ProxyRequest) {
	in, out := p.In, p.Out
	out.URL.Scheme, out.URL.Host, out.URL.RawQuery, out.Host = "http", "service", in.URL.RawQuery, in.Host
	for _, name := range passedOn {
		if v := in.Header[name]; v != nil {
			out.Header[name] = v
		}
	}
	if agents := out.Header["User-Agent"]; len(agents) > 1 { // the transport sends only the first one
		out.Header.Set("User-Agent", strings.Join(agents, ","))
	}
	// Some HTTP/1 servers merge trailers into the headers, and no rule has seen them. Envoy drops them, too.
	if out.Trailer = nil; in.ProtoMajor == 2 && f.protocol != "http" {
		out.Trailer = in.Trailer // the server fills in this map at the end of the body
	}
	f.way.Rewrite(out)
	f.way.Request(out.Header)
	if host := out.Header.Get("Host"); host != "" {
		out.Host = host
	}
}

// buffers are for the bodies of responses.
type buffers struct{}

func (buffers) Get() []byte  { return chunks.Get().(*[chunk]byte)[:] }
func (buffers) Put(p []byte) { chunks.Put((*[chunk]byte)(p)) }

// downstream is the client's side of a request.
type downstream struct {
	http.ResponseWriter
	request *http.Request
	body    *upload
	own     http.Header // what the proxy adds to the final response; interim ones must not get it
	whole   bool        // the response was not cut off
}

// newDownstream asks for the body at once if the client waits for that, as Envoy does.
func newDownstream(w http.ResponseWriter, r *http.Request, t *timeouts) *downstream {
	d := &downstream{ResponseWriter: w, request: r, own: w.Header().Clone(), body: newUpload(w, r, t)}
	clear(w.Header())
	if strings.EqualFold(r.Header.Get("Expect"), "100-continue") {
		r.Header.Del("Expect")
		d.WriteHeader(http.StatusContinue)
	}
	return d
}

// respond begins the headers of the final response.
func (d *downstream) respond() {
	if d.body.complete.Load() && !d.request.Close {
		delete(d.own, "Connection") // see admit
	}
	maps.Copy(d.Header(), d.own)
}

// end resets the connection of an HTTP/1.0 client whose response was cut off. It would take a close for the proper end.
// It also ends a read of the body. While that read waits, Go's HTTP/1 server sends no response after 100 Continue, and
// when the server ends the read itself, it clears the deadline of limitLinger.
func (d *downstream) end() {
	if d.request.ProtoMajor == 1 && !d.body.complete.Load() {
		d.body.interrupt(d.ResponseWriter)
	}
	if !d.whole && !d.request.ProtoAtLeast(1, 1) {
		abort(d.request.Context().Value(connKey{}).(net.Conn))
	}
}

// WriteHeader leaves out interim responses for HTTP/1.0, which has none.
func (d *downstream) WriteHeader(code int) {
	if code >= http.StatusOK || d.request.ProtoAtLeast(1, 1) {
		d.ResponseWriter.WriteHeader(code)
	}
}

// Hijack keeps the bytes that the client sent right after its request for an upgrade. ReverseProxy would lose them.
func (d *downstream) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	c, buffered, err := http.NewResponseController(d.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	first := make([]byte, buffered.Reader.Buffered())
	io.ReadFull(buffered, first)                                            // it does not wait for the connection
	return struct{ net.Conn }{&begun{Conn: c, first: first}}, buffered, nil // no half-close, as with Envoy
}

// Unwrap lets http.ResponseController find the writer below.
func (d *downstream) Unwrap() http.ResponseWriter { return d.ResponseWriter }
