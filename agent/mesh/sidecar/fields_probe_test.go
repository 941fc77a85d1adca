package sidecar

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
)

// builtinReaction runs the built-in proxy without sockets. The state proves nothing, because it carries whole entries.
// So the evidence is what the proxy derives from them, and what it does with some requests.
func builtinReaction(t *testing.T, from *state.Proxy) (r reaction) {
	text, err := json.Marshal(from)
	require.NoError(t, err)
	s, log := new(state.Proxy), new(bytes.Buffer)
	require.NoError(t, json.Unmarshal(text, s))
	p := New(hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Warn, DisableTime: true}))
	p.listen = func(_, _, _ string) (net.Listener, error) { return &deaf{closed: make(chan struct{})}, nil }
	defer p.Stop(0)
	if err := p.Set(s); err != nil {
		r.messages, r.failed = []string{err.Error()}, true
	}
	r.messages = slices.AppendSeq(r.messages, strings.Lines(log.String()))

	e := &evidence{seen: map[any]bool{}}
	e.derived(reflect.ValueOf(p.book.Swap(nil)))
	var handlers []http.Handler
	for _, at := range slices.SortedFunc(maps.Keys(p.listeners), byText) {
		l := p.listeners[at]
		fmt.Fprintln(e, at, l.limit(), l.headers.Load())
		e.derived(reflect.ValueOf(l.service))
		handlers = append(handlers, httpHandlers(l.service)...)
	}
	for _, mode := range []string{"plain", "plain", "odd", "hashed", "slow", "stalled", "failing"} {
		for _, h := range handlers {
			e.probe(h, mode)
		}
	}
	e.book.close()
	r.evidence = sha256.Sum256(e.Bytes())
	return r
}

func byText[T any](a, b T) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }

// deaf is a socket that nobody can connect to.
type deaf struct {
	net.Listener
	closed chan struct{}
	once   sync.Once
}

func (d *deaf) Accept() (net.Conn, error) {
	<-d.closed
	return nil, net.ErrClosed
}

func (d *deaf) Close() error {
	d.once.Do(func() { close(d.closed) })
	return nil
}

func (*deaf) Addr() net.Addr { return &net.TCPAddr{} }

// httpHandlers are what serves the requests at a listener.
func httpHandlers(s service) (all []http.Handler) {
	var speaks bool
	switch s := s.(type) {
	case *terminating:
		for _, name := range slices.Sorted(maps.Keys(*s.now.Load())) {
			all = append(all, httpHandlers((*s.now.Load())[name])...)
		}
	case *inbound:
		speaks = s.app.Load().http()
	case *upstream:
		speaks = s.now.Load().http()
	case *entrance:
		speaks = s.now.Load().protocol != "tcp"
	}
	if speaks {
		all = append(all, s)
	}
	return all
}

type evidence struct {
	bytes.Buffer
	seen      map[any]bool
	book      *logbook
	hashes    bool            // a target chooses its instances by a hash
	instances map[string]bool // that got the present probe
}

// copies are fields that only repeat an entry, so that the proxy notices a change.
var copies = []string{"origination.entry", "terms.encryption"}

var derivingPackage = regexp.MustCompile(`^concord/agent/mesh/(sidecar|decide|balance)$`)

// derived writes down a value, without the entries, states and options in it.
func (e *evidence) derived(v reflect.Value) {
	switch t := v.Type(); v.Kind() {
	case reflect.Pointer:
		if key := [2]any{t, v.Pointer()}; !v.IsNil() && !e.seen[key] {
			if e.seen[key] = true; !e.special(reflect.NewAt(t.Elem(), v.UnsafePointer()).Interface()) {
				e.derived(v.Elem())
			}
		}
	case reflect.Interface:
		if !v.IsNil() {
			e.derived(v.Elem())
		}
	case reflect.Struct:
		if t.PkgPath() == "sync/atomic" && strings.HasPrefix(t.Name(), "Pointer[") {
			e.derived(reflect.NewAt(t.Field(0).Type.Elem().Elem(), v.FieldByName("v").UnsafePointer()))
		} else if derivingPackage.MatchString(t.PkgPath()) {
			for i := range t.NumField() {
				if !slices.Contains(copies, t.Name()+"."+t.Field(i).Name) {
					e.derived(v.Field(i))
				}
			}
		}
	case reflect.Map:
		if t != reflect.TypeFor[options]() && t != reflect.TypeFor[map[string]any]() {
			for _, key := range slices.SortedFunc(v.Seq(), byText) {
				fmt.Fprint(e, key, ":")
				e.derived(v.MapIndex(key))
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 {
			e.Write(v.Bytes())
			return
		}
		for i := range v.Len() {
			e.derived(v.Index(i))
		}
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
	default:
		fmt.Fprint(e, v, ",")
	}
}

// special writes down what reflection cannot, and tells whether that is all.
func (e *evidence) special(v any) bool {
	switch v := v.(type) {
	case *Proxy:
	case *regexp.Regexp:
		fmt.Fprintln(e, v)
	case *rate.Limiter:
		fmt.Fprintln(e, v.Limit(), v.Burst())
	case *os.File:
		fmt.Fprintln(e, v.Name())
	case *tls.Config:
		fmt.Fprintln(e, v.MinVersion, v.MaxVersion, v.CipherSuites)
		if v.GetCertificate != nil {
			if c, err := v.GetCertificate(&tls.ClientHelloInfo{ServerName: probeHost}); err == nil {
				e.Write(c.Certificate[0])
			}
		}
	case *provider:
		if remote := v.JSONWebKeySet.Remote; remote != nil {
			web, err := keysClient(remote)
			fmt.Fprintln(e, err, err == nil && web.Transport.(*http.Transport).TLSClientConfig.RootCAs != nil)
		}
	case *logbook:
		e.book = v
		e.Write(line(v.format, &record{request: probeRequest("plain", 0)}))
		return false
	case *target:
		v.web.RegisterProtocol("http", &backend{e, v})
		policy := reflect.ValueOf(&v.pool).Elem().FieldByName("settings").FieldByName("Policy")
		e.hashes = e.hashes || policy.Uint() == uint64(balance.Hash)
		return false
	default:
		return false
	}
	return true
}

const probeHost, probeSecret = "a.example", "0123456789abcdef0123456789abcdef"

func encoded(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func probeKeys(secret string) string {
	return `{"keys":[{"kty":"oct","alg":"HS256","k":"` + base64.RawURLEncoding.EncodeToString([]byte(secret)) + `"}]}`
}

// probeToken has expired 10 s before the virtual time begins.
var probeToken = func() string {
	part := base64.RawURLEncoding.EncodeToString
	text := part([]byte(`{"alg":"HS256"}`)) + "." + part([]byte(`{"iss":"i","aud":"a","role":"rr","exp":946684790}`))
	sum := hmac.New(sha256.New, []byte(probeSecret))
	sum.Write([]byte(text))
	return text + "." + part(sum.Sum(nil))
}()

// probeRequest is the request that the matches in the table are about. It comes from the service "client".
func probeRequest(mode string, n int) *http.Request {
	r := &http.Request{Method: http.MethodGet, Host: probeHost, RemoteAddr: "10.0.0.9:1", RequestURI: "/a/b?q=v&t=" + probeToken,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Body: http.NoBody,
		Header: http.Header{"X-Probe": {mode}, "X-A": {"v"}, "X_b": {"v"}, "X-N": {strconv.Itoa(n)},
			"Authorization": {"Bearer " + probeToken}, "Cookie": {"t=" + probeToken}}}
	if mode == "odd" {
		r.RequestURI = "/a//b%2Fc/../d//e%2Ff"
	}
	r.URL, _ = new(url.URL).Parse(r.RequestURI)
	caller := &ending{call: &call{from: decide.Caller{Service: "client"}, domain: domain, detail: "client"}}
	return r.WithContext(context.WithValue(context.Background(), connKey{}, caller))
}

var cookieValue = regexp.MustCompile(`^([^=]*)=[^;]*`)

// probe writes down what becomes of a request. Nothing in that may depend on chance.
func (e *evidence) probe(h http.Handler, mode string) {
	if mode == "hashed" {
		if e.instances = map[string]bool{}; e.hashes {
			for n := range 40 { // By chance, one of two instances gets them all once in 2^39 times.
				h.ServeHTTP(httptest.NewRecorder(), probeRequest(mode, n))
			}
			fmt.Fprintln(e, len(e.instances))
		}
		return
	}
	w, begun := httptest.NewRecorder(), time.Now()
	defer func() {
		if why := recover(); why != nil && why != http.ErrAbortHandler {
			panic(why)
		}
		if mode != "failing" { // The pauses between retries are random.
			fmt.Fprintln(e, time.Since(begun))
		}
		cookie := cookieValue.ReplaceAllString(w.Header().Get("Set-Cookie"), "$1")
		w.Header().Del("Set-Cookie")
		fmt.Fprintln(e, w.Code, w.Header(), cookie)
	}()
	h.ServeHTTP(w, probeRequest(mode, 0))
}

// backend stands for the instances of a target.
type backend struct {
	*evidence
	target *target
}

func (b *backend) RoundTrip(r *http.Request) (*http.Response, error) {
	res := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"X-A": {"v"}}, Body: http.NoBody, Request: r}
	switch r.Header.Get("X-Probe") {
	case "hashed":
		b.instances[r.URL.Host] = true
		return res, nil
	case "slow":
		if _, err := (silence{r.Context()}).Read(nil); err != io.EOF {
			return nil, err
		}
	case "stalled":
		res.Body, res.ContentLength = io.NopCloser(silence{r.Context()}), -1
	case "failing":
		res.StatusCode = http.StatusServiceUnavailable
	}
	fmt.Fprintln(b, b.target.now.Load().sni, r.Host == probeHost, r.URL.RequestURI(), r.Header)
	return res, nil
}

// silence is a body that ends after an hour.
type silence struct{ ctx context.Context }

func (s silence) Read([]byte) (int, error) {
	select {
	case <-s.ctx.Done():
		return 0, s.ctx.Err()
	case <-time.After(time.Hour):
		return 0, io.EOF
	}
}
