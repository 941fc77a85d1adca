package sidecar

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// awaitLines waits until a file has that many lines.
func awaitLines(t *testing.T, path string, n int) (lines []string) {
	t.Helper()
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(path)
		lines = strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
		return strings.Count(string(text), "\n") >= n
	}, 20*time.Second, time.Millisecond)
	return lines
}

func TestAccessLogs(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t, domain), t.TempDir()
	to := func(s *state.Proxy, name string) string {
		s.Registration.Config.AccessLogs = entry.AccessLogs{Enabled: true, Type: "file", Path: filepath.Join(dir, name)}
		return s.Registration.Config.AccessLogs.Path
	}
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "fine") }), "http")
	inside := to(api, "api.log")
	callee := w.run(api)
	web := w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	_, gone := calls(w, web, "http", "gone")
	outside := to(web, "web.log")
	web.Registration.Config.AccessLogs.TextFormat = "%REQ(:METHOD)% %REQ(X-NONE?:PATH):9% %RESPONSE_CODE% " +
		"%BYTES_RECEIVED%/%BYTES_SENT% %UPSTREAM_CLUSTER% %RESPONSE_FLAGS% %REQ(X-NONE)% 100%% %OTHER%"
	w.run(web)
	for _, url := range []string{at + "/a/long/path?q=1", gone} {
		res, err := client("http").Post("http://"+url, "text/plain", strings.NewReader("body"))
		require.NoError(t, err)
		res.Body.Close()
	}
	text := awaitLines(t, outside, 2)
	require.Equal(t, "POST /a/long/p 200 4/4 api - - 100% -", text[0])
	require.Contains(t, text[1], " 503 0/")
	require.Contains(t, text[1], " gone UH ")

	var got map[string]any
	require.NoError(t, json.Unmarshal([]byte(awaitLines(t, inside, 1)[0]), &got))
	require.Equal(t, float64(200), got["response_code"])
	require.Equal(t, "/a/long/path?q=1", got["path"])
	require.Equal(t, "HTTP/1.1", got["protocol"])
	require.Contains(t, got, "request_id")
	require.Nil(t, got["request_id"])

	require.NoError(t, os.Rename(inside, inside+".1")) // as logrotate does
	next := *api
	next.Registration.Config.Config = map[string]any{"protocol": "tcp"}
	next.Registration.Config.AccessLogs.JSONFormat = `{"who": "%DOWNSTREAM_PEER_URI_SAN%", "n": ["%BYTES_SENT%"]}`
	require.NoError(t, callee.Set(&next))
	_, plain := calls(w, web, "tcp", "api", &next)
	w.run(&state.Proxy{Datacenter: "dc1", TrustDomain: domain, Roots: web.Roots, Leaf: web.Leaf,
		Upstreams: web.Upstreams[2:]})
	c := dialTest(t, plain)
	_, err := c.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
	require.NoError(t, err)
	c.Read(make([]byte, 1000))
	c.Close()
	last := awaitLines(t, inside, 1)[0]
	require.Contains(t, last, `"who":"spiffe://`+domain+`/ns/default/dc/dc1/svc/web"}`)
	require.NotContains(t, last, `"n":[0]`)
}

func TestAccessLogOfALostFile(t *testing.T) {
	t.Parallel()
	f := &logFile{path: filepath.Join(t.TempDir(), "log")}
	require.NoError(t, f.open())
	defer func() { f.Close() }()
	for _, text := range []string{"a", "b"} {
		_, err := f.Write([]byte(text))
		require.NoError(t, err)
		if text == "a" {
			require.NoError(t, os.Rename(f.path, f.path+".1"))
			f.looked = time.Time{}
		}
	}
	now, err := os.ReadFile(f.path)
	require.NoError(t, err)
	require.Equal(t, "b", string(now))
}

func TestMoments(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 12, 24, 1, 2, 3, 45e6, time.UTC)
	for form, want := range map[string]string{"": "2026-12-24T01:02:03.045Z", "%s": "1798074123",
		"%Y/%m/%dT%H:%M:%S.%3f%z": "2026/12/24T01:02:03.045+0000", "%Y/%m/%dT%H:%M:%S%z %s": "2026/12/24T01:02:03+0000 1798074123",
		"%s.%3f": "1798074123.045", "%s.%f": "1798074123.045000000", "%1f %9f": "0 045000000",
		"on Monday, May 2 (%A %e %B)": "on Monday, May 2 (Thursday 24 December)", "%Q %": "%Q %"} {
		require.Equal(t, want, moment(at, form))
	}
}

// FuzzAccessLog reads formats that operators write, and values that strangers send.
func FuzzAccessLog(f *testing.F) {
	f.Add("%REQ(:PATH):3% %START_TIME(%Y)% %%", "/a\n")
	f.Fuzz(func(t *testing.T, format, path string) {
		var unknown []string
		out := line(compile(format, &unknown), &record{path: path, request: &http.Request{}})
		require.LessOrEqual(t, len(out), 1+len(format)*(maxValue+64))
	})
}

// A service gets no more requests than its entry says. Other paths can have limits of their own.
func TestRateLimits(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", server(t, func(http.ResponseWriter, *http.Request) {}), "http")
	api.RateLimits = &entry.RateLimits{InstanceLevel: entry.InstanceRateLimits{RequestsPerSecond: 1, RequestsMaxBurst: 2,
		Routes: []entry.RouteRateLimit{{PathPrefix: "/free", RequestsPerSecond: 1 << 20}}}}
	w.run(api)
	web := w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	w.run(web)
	get := func(path string) int {
		res, err := client("http").Get("http://" + at + path)
		require.NoError(t, err)
		res.Body.Close()
		return res.StatusCode
	}
	limited := 0
	for range 50 { // on a slow machine, some seconds pass
		if get("/") == http.StatusTooManyRequests {
			limited++
		}
		require.Equal(t, http.StatusOK, get("/free/x"))
		require.Equal(t, http.StatusOK, get("//free/x"), "the service takes it for the same path")
	}
	require.Positive(t, limited)
}

func TestRateLimitsGoOnCounting(t *testing.T) {
	t.Parallel()
	limits := func(n int) *entry.RateLimits {
		return &entry.RateLimits{InstanceLevel: entry.InstanceRateLimits{RequestsPerSecond: n}}
	}
	first, err := newThrottle(nil, limits(5))
	require.NoError(t, err)
	same, err := newThrottle(first, limits(5))
	require.NoError(t, err)
	require.Same(t, first, same)
	other, err := newThrottle(first, limits(6))
	require.NoError(t, err)
	require.NotSame(t, first, other)
}

// A caller that comes when the service has enough connections is turned away.
func TestMaxInboundConnections(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", echo(t), "tcp")
	api.Registration.Config.Config["max_inbound_connections"] = 1
	w.run(api)
	web := w.sidecar("web", echo(t), "tcp")
	_, at := calls(w, web, "tcp", "api", api)
	w.run(web)
	c := dialTest(t, at)
	_, err := says(c, "hello")
	require.NoError(t, err)
	require.True(t, refused(at))
	c.Close()
	require.Eventually(t, func() bool { return !refused(at) }, 20*time.Second, 10*time.Millisecond)
}
