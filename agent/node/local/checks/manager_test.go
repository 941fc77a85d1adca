package checks

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
	"concord/internal/test/freeport"
)

type result struct{ id, status, output string }

// clock is a clock whose waits end when the test lets them.
type clock struct {
	waits chan time.Duration
	fire  chan time.Time
}

func newClock() *clock {
	return &clock{waits: make(chan time.Duration, 1000), fire: make(chan time.Time)}
}

func (c *clock) after(d time.Duration) <-chan time.Time {
	c.waits <- d
	return c.fire
}

// noJitter makes waits exact.
func noJitter(time.Duration) time.Duration { return 0 }

func collect() (Notify, chan result) {
	results := make(chan result, 1000)
	return func(id, status, output string) { results <- result{id, status, output} }, results
}

// runOnce makes a check once on a manager of its own.
func runOnce(t *testing.T, def local.CheckDefinition) result {
	t.Helper()
	return runWith(t, Config{}, def)
}

func runWith(t *testing.T, cfg Config, def local.CheckDefinition) result {
	t.Helper()
	c := newClock()
	cfg.After, cfg.Jitter = c.after, noJitter
	m := New(cfg)
	defer m.Close()
	notify, results := collect()
	def.ID, def.Interval = "c", time.Minute
	if def.OutputMaxSize == 0 {
		def.OutputMaxSize = 100
	}
	m.Start(def, notify)
	c.fire <- time.Time{}
	return <-results
}

func TestHTTP(t *testing.T) {
	t.Parallel()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/busy":
			w.WriteHeader(http.StatusTooManyRequests)
		case "/bad":
			w.WriteHeader(http.StatusInternalServerError)
		case "/moved":
			http.Redirect(w, r, "/ok", http.StatusFound)
			return
		case "/elsewhere":
			http.Redirect(w, r, r.URL.Query().Get("to"), http.StatusFound)
			return
		case "/round":
			http.Redirect(w, r, "/round", http.StatusFound)
			return
		case "/long":
			_, _ = fmt.Fprint(w, strings.Repeat("y", 1<<20), strings.Repeat("x", 50))
			return
		case "/short":
			w.Header().Set("Content-Length", "1000")
		case "/slow":
			<-r.Context().Done()
			return
		}
		_, _ = fmt.Fprintf(w, "%s host=%v x=%s ua=%s", r.Method, r.Host == "example.com", r.Header.Get("X"), r.UserAgent())
	}))
	defer srv.Close()
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {}))
	defer secure.Close()
	modern := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprint(w, r.Proto)
	}))
	modern.EnableHTTP2 = true
	modern.StartTLS()
	defer modern.Close()

	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter,
		r *http.Request) {
		t.Error("a service led the agent elsewhere")
	}))
	defer other.Close()
	_, port, err := net.SplitHostPort(srv.Listener.Addr().String())
	require.NoError(t, err)

	for name, test := range map[string]struct {
		def            local.CheckDefinition
		status, output string
	}{
		"to another port": {local.CheckDefinition{HTTP: srv.URL + "/elsewhere?to=" + other.URL}, "critical",
			"the redirect leads to another server"},
		"to another name": {local.CheckDefinition{HTTP: srv.URL + "/elsewhere?to=http://localhost:" + port + "/ok"},
			"passing", ": 200 OK"},
		"cut short": {local.CheckDefinition{HTTP: srv.URL + "/short"}, "passing", "(unexpected EOF)"},
		"HTTP/2":    {local.CheckDefinition{HTTP: modern.URL, TLSSkipVerify: true}, "passing", "Output: HTTP/2.0"},
		"to HTTPS": {local.CheckDefinition{HTTP: srv.URL + "/elsewhere?to=" + secure.URL, TLSSkipVerify: true},
			"passing", ": 200 OK"},
		"without an end": {local.CheckDefinition{HTTP: srv.URL + "/round"}, "critical", "stopped after 10 redirects"},
		"passing": {local.CheckDefinition{HTTP: srv.URL + "/ok"}, "passing",
			"HTTP GET " + srv.URL + "/ok: 200 OK Output: GET host=false x= ua=Consul Health Check"},
		"warning": {local.CheckDefinition{HTTP: srv.URL + "/busy"}, "warning",
			"HTTP GET " + srv.URL + "/busy: 429 Too Many Requests Output: "},
		"critical": {local.CheckDefinition{HTTP: srv.URL + "/bad"}, "critical",
			": 500 Internal Server Error Output: "},
		"redirect": {local.CheckDefinition{HTTP: srv.URL + "/moved"}, "passing", "/moved: 200 OK"},
		"no redirect": {local.CheckDefinition{HTTP: srv.URL + "/moved", DisableRedirects: true}, "critical",
			": 302 Found"},
		"timeout": {local.CheckDefinition{HTTP: srv.URL + "/slow", Timeout: time.Millisecond}, "critical",
			"deadline exceeded"},
		"method and header": {local.CheckDefinition{HTTP: srv.URL + "/ok", Method: "PUT",
			Header: map[string][]string{"x": {"1"}, "host": {"example.com"}, "user-agent": {"me"}}},
			"passing", ": 200 OK Output: PUT host=true x=1 ua=me"},
		"untrusted": {local.CheckDefinition{HTTP: secure.URL}, "critical", "certificate"},
		"trusted":   {local.CheckDefinition{HTTP: secure.URL, TLSSkipVerify: true}, "passing", ": 200 OK"},
		"refused":   {local.CheckDefinition{HTTP: "http://127.0.0.1:1/"}, "critical", "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			r := runOnce(t, test.def)
			require.Equal(t, test.status, r.status, r.output)
			require.Contains(t, r.output, test.output)
		})
	}
	secret := runOnce(t, local.CheckDefinition{HTTP: strings.Replace(srv.URL, "//", "//u:hunter2@", 1) + "/ok"})
	require.Equal(t, "passing", secret.status)
	require.NotContains(t, secret.output, "hunter2", "everybody reads the output")
	long := runOnce(t, local.CheckDefinition{HTTP: srv.URL + "/long", OutputMaxSize: 50})
	require.Equal(t, "passing", long.status)
	require.Equal(t, 50, strings.Count(long.output, "x"), "the output is the end of the body")
}

// A proxy in the agent's environment would see addresses of the inner network, or would answer for them.
func TestNoProxy(t *testing.T) {
	t.Parallel()
	p := newHTTP(&local.CheckDefinition{HTTP: "http://10.0.0.1/"}, &Config{}).(*httpProbe)
	require.Nil(t, p.client.Transport.(*http.Transport).Proxy)
}

func TestTCP(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := l.Addr().String()
	require.Equal(t, result{"c", "passing", "TCP connect " + addr + ": Success"}, runOnce(t,
		local.CheckDefinition{TCP: addr}))
	secure := httptest.NewTLSServer(nil)
	defer secure.Close()
	def := local.CheckDefinition{TCP: secure.Listener.Addr().String(), TCPUseTLS: true}
	require.Equal(t, "critical", runOnce(t, def).status)
	def.TLSSkipVerify = true
	require.Equal(t, result{"c", "passing", "TCP+TLS connect " + def.TCP + ": Success"}, runOnce(t, def))
	require.NoError(t, l.Close())
	r := runOnce(t, local.CheckDefinition{TCP: addr})
	require.Equal(t, "critical", r.status)
	require.Contains(t, r.output, "refused")
}

func TestIntervals(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	c := newClock()
	m := New(Config{After: c.after, Jitter: func(d time.Duration) time.Duration { return d / 2 }})
	defer m.Close()
	notify, results := collect()
	m.Start(local.CheckDefinition{ID: "c", TCP: l.Addr().String(), Interval: time.Hour}, notify)
	require.Equal(t, local.MaxStagger/2, <-c.waits, "the first run is staggered, but not by much")
	for range 3 {
		c.fire <- time.Time{}
		require.Equal(t, "passing", (<-results).status)
		require.Equal(t, time.Hour, <-c.waits)
	}
}

// A service may start after its registration. Its check does not wait a whole interval for it.
func TestFirstFailures(t *testing.T) {
	t.Parallel()
	port, err := freeport.Find()
	require.NoError(t, err)
	addr := fmt.Sprintf("127.0.0.1:%d", port)
	c := newClock()
	m := New(Config{After: c.after, Jitter: func(d time.Duration) time.Duration { return d / 2 }})
	defer m.Close()
	notify, results := collect()
	m.Start(local.CheckDefinition{ID: "c", TCP: addr, Interval: 3 * time.Second}, notify)
	<-c.waits
	for _, wait := range []time.Duration{firstRetry, 2 * firstRetry, 4 * firstRetry, 3 * time.Second} {
		c.fire <- time.Time{}
		require.Equal(t, "critical", (<-results).status)
		require.Equal(t, wait, <-c.waits)
	}
	l, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	defer l.Close()
	c.fire <- time.Time{}
	require.Equal(t, "passing", (<-results).status)
	require.Equal(t, 3*time.Second, <-c.waits)
}

// A check that is stopped in the middle ends at once and gives no more results.
func TestStopInTheMiddle(t *testing.T) {
	t.Parallel()
	entered, left := make(chan struct{}, 10), make(chan struct{}, 10)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		entered <- struct{}{}
		<-r.Context().Done()
		left <- struct{}{}
	}))
	defer srv.Close()
	c := newClock()
	m := New(Config{After: c.after, Jitter: noJitter})
	notify, results := collect()
	def := local.CheckDefinition{ID: "c", HTTP: srv.URL, Interval: time.Hour, Timeout: time.Hour}
	m.Start(def, notify)
	c.fire <- time.Time{}
	<-entered
	m.Stop("c")
	<-left
	m.Start(def, notify)
	c.fire <- time.Time{}
	<-entered
	m.Start(def, notify) // replaces
	<-left
	c.fire <- time.Time{}
	<-entered
	m.Close()
	<-left
	m.Start(def, notify)
	m.Stop("never started")
	require.Empty(t, results)
	require.Empty(t, m.checks)
}

// However many checks are due, only so many run at once, and no goroutine remains.
func TestConcurrencyBound(t *testing.T) {
	before := runtime.NumGoroutine()
	const bound, total = minSlots, 100
	var now, most atomic.Int64
	entered, release := make(chan struct{}, total), make(chan struct{})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := now.Add(1)
		defer now.Add(-1)
		for m := most.Load(); n > m && !most.CompareAndSwap(m, n); m = most.Load() {
		}
		entered <- struct{}{}
		<-release
	}))
	m := New(Config{OpenFiles: 1024, After: func(time.Duration) <-chan time.Time {
		c := make(chan time.Time, 1)
		c <- time.Time{}
		return c
	}, Jitter: noJitter})
	notify, results := collect()
	for i := range total {
		first := true
		m.Start(local.CheckDefinition{ID: fmt.Sprint(i), HTTP: srv.URL, Interval: time.Hour, Timeout: time.Hour}, func(id,
			status, output string) {
			if first {
				notify(id, status, output)
			}
			first = false
		})
	}
	for range bound {
		<-entered
	}
	close(release)
	go func() {
		for range entered {
		}
	}()
	for range total {
		require.Equal(t, "passing", (<-results).status)
	}
	m.Close()
	srv.Close()
	close(entered)
	require.LessOrEqual(t, most.Load(), int64(bound))
	require.Eventually(t, func() bool { return runtime.NumGoroutine() <= before+2 }, 30*time.Second, time.Millisecond)
}
