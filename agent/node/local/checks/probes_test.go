package checks

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"concord/agent/node/local"
)

type check = local.CheckDefinition

func sh(script string) []string { return []string{"sh", "-c", script} }

// engine speaks the part of the Docker engine's API that runs programs in containers.
type engine struct {
	output string
	exit   int
	hangs  atomic.Bool
	// So many further questions find the command running, although its output has ended. While it hangs, all do.
	runsOn, starts atomic.Int32
	begun          atomic.Pointer[context.CancelFunc] // if not nil, it follows the start of each command
	version        string                             // of its API; it takes no path without one. Empty: it is so old that it has none
}

func (e *engine) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Cmd []string }
	_ = json.NewDecoder(r.Body).Decode(&body)
	if r.URL.Path == "/_ping" && e.version != "" {
		w.Header().Set("Api-Version", e.version)
		return
	}
	path, ok := r.URL.Path, true
	if e.version != "" {
		path, ok = strings.CutPrefix(path, "/v"+strings.Replace(e.version, "99", "51", 1))
	}
	if !ok {
		http.Error(w, `{"message":"wrong version"}`, http.StatusBadRequest)
		return
	}
	switch r.Method + " " + path {
	case "POST /containers/box/exec":
		if strings.Join(body.Cmd, " ") != "check me" {
			http.Error(w, `{"message":"wrong command"}`, http.StatusBadRequest)
			return
		}
		w.WriteHeader(http.StatusCreated)
		_, _ = fmt.Fprint(w, `{"Id":"e1"}`)
	case "POST /exec/e1/start":
		e.starts.Add(1)
		for _, piece := range strings.SplitAfter(e.output, " ") {
			head := make([]byte, 8)
			head[0] = 1
			binary.BigEndian.PutUint32(head[4:], uint32(len(piece)))
			_, _ = w.Write(append(head, piece...))
		}
		_ = http.NewResponseController(w).Flush()
		if begun := e.begun.Load(); begun != nil {
			(*begun)()
		}
		if e.hangs.Load() {
			<-r.Context().Done()
		}
	case "GET /exec/e1/json":
		if e.hangs.Load() || e.runsOn.Add(-1) >= 0 {
			_, _ = fmt.Fprint(w, `{"Running":true,"ExitCode":null}`)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"ExitCode": e.exit})
	default:
		http.Error(w, `{"message":"No such container: none"}`, http.StatusNotFound)
	}
}

func (e *engine) listen(t *testing.T) Config {
	dir, err := os.MkdirTemp("", "") // t.TempDir has the test's name, and a socket's path has only about 100 bytes
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	path := filepath.Join(dir, "docker.sock")
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	srv := &httptest.Server{Listener: l, Config: &http.Server{Handler: e}}
	srv.Start()
	t.Cleanup(srv.Close)
	return Config{DockerHost: "unix://" + path}
}

func TestDocker(t *testing.T) {
	t.Parallel()
	def := check{DockerContainerID: "box", Args: []string{"check", "me"}, OutputMaxSize: 8}
	versions := []string{"", "1.40", "1.99"} // the last one is newer than what we know
	for exit, status := range []string{"passing", "warning", "critical"} {
		e := &engine{output: "all is well", exit: exit, version: versions[exit]}
		require.Equal(t, result{"c", status, "Captured 8 of 11 bytes\n...\n is well"}, runWith(t, e.listen(t), def))
	}
	def.DockerContainerID = "none"
	require.Equal(t, result{"c", "critical", "the Docker engine answers 404 Not Found: No such container: none"},
		runWith(t, new(engine).listen(t), def))
	require.Contains(t, runWith(t, Config{DockerHost: "unix:///no/such/socket"}, def).output,
		"the Docker engine does not answer")
	require.Contains(t, runWith(t, Config{DockerHost: "ssh://host"}, def).output,
		"it must be unix://PATH or tcp://HOST:PORT")
}

// The engine cannot kill a program in a container. One that hangs must not keep its check critical for ever.
func TestDockerHangs(t *testing.T) {
	t.Parallel()
	e := &engine{output: "begun"}
	e.hangs.Store(true)
	cfg := e.listen(t)
	def := check{DockerContainerID: "box", Args: []string{"check", "me"}, OutputMaxSize: 100, Timeout: time.Second}
	p := newDocker(&def, &cfg)
	ctx, cancel := context.WithTimeout(t.Context(), def.Timeout)
	defer cancel()
	_, output := p.run(ctx)
	require.Equal(t, "Timed out (1s) running check\n\nbegun", output)
	e.hangs.Store(false)
	status, output := p.run(t.Context())
	require.Equal(t, "passing", status, output)
}

func TestDockerNeedsAnExitCode(t *testing.T) {
	t.Parallel()
	def := check{DockerContainerID: "box", Args: []string{"check", "me"}, OutputMaxSize: 100, Timeout: time.Minute}
	e := &engine{exit: 1}
	e.runsOn.Store(2)
	require.Equal(t, "warning", runWith(t, e.listen(t), def).status, "the exit code may follow the end of the output")

	e, def.Timeout = &engine{}, 200*time.Millisecond
	e.runsOn.Store(math.MaxInt32)
	require.Equal(t, "critical", runWith(t, e.listen(t), def).status)
}

func TestDockerPausesWhileItsCommandsHang(t *testing.T) {
	t.Parallel()
	e := &engine{}
	e.hangs.Store(true)
	cfg := e.listen(t)
	p := newDocker(&check{DockerContainerID: "box", Args: []string{"check", "me"}, OutputMaxSize: 100, Interval: time.Minute}, &cfg)
	var startedAt []int
	for run := range 23 {
		ctx, cancel := context.WithCancel(t.Context())
		e.begun.Store(&cancel) // the timeout
		status, _ := p.run(ctx)
		require.Equal(t, "critical", status)
		if cancel(); int(e.starts.Load()) > len(startedAt) {
			startedAt = append(startedAt, run)
		}
	}
	require.Equal(t, []int{0, 1, 3, 6, 11, 16, 21}, startedAt, "the pause doubles up to five minutes")

	e.hangs.Store(false)
	e.begun.Store(nil)
	status, output := p.run(t.Context())
	require.Equal(t, "passing", status, "the pause ends with the command: %s", output)
}

func TestDockerDoesNotPauseBeforeADeregistration(t *testing.T) {
	t.Parallel()
	e := &engine{}
	e.hangs.Store(true)
	cfg := e.listen(t)
	p := newDocker(&check{DockerContainerID: "box", Args: []string{"check", "me"}, OutputMaxSize: 100, Interval: time.Second,
		ServiceID: "web", DeregisterCriticalServiceAfter: time.Hour}, &cfg).(*dockerProbe)
	commands := func(runs int) int32 {
		for range runs {
			ctx, cancel := context.WithCancel(t.Context())
			e.begun.Store(&cancel)
			p.run(ctx)
			cancel()
		}
		return e.starts.Swap(0)
	}
	require.EqualValues(t, 5, commands(12))
	p.failingSince = p.failingSince.Add(-time.Hour + time.Second)
	require.EqualValues(t, 3, commands(3))
}

func TestOSService(t *testing.T) {
	t.Parallel()
	units := map[string]string{"cron.service": "active", "db.service": "activating", "old.socket": "failed",
		"php8.2-fpm.service": "active", "loop.service": "activating (auto-restart)"}
	cfg := Config{UnitState: func(_ context.Context, unit string) (string, error) {
		if units[unit] == "" {
			return "", errors.New("no unit " + unit)
		}
		return units[unit], nil
	}}
	for name, want := range map[string]result{
		"cron":       {"c", "passing", "Service cron.service is active"},
		"db":         {"c", "warning", "Service db.service is activating"},
		"old.socket": {"c", "critical", "Service old.socket is failed"},
		"php8.2-fpm": {"c", "passing", "Service php8.2-fpm.service is active"},
		"loop":       {"c", "critical", "Service loop.service is activating (auto-restart)"},
		"none":       {"c", "critical", "no unit none.service"},
	} {
		require.Equal(t, want, runWith(t, cfg, check{OSService: name}))
	}
}

func TestStateOfAUnitThatWaitsForItsRestart(t *testing.T) {
	t.Parallel()
	for sub, want := range map[string]string{"start": "activating", "start-pre": "activating",
		"auto-restart": "activating (auto-restart)", "auto-restart-queued": "activating (auto-restart-queued)"} {
		require.Equal(t, want, stateOf(dbus.UnitStatus{ActiveState: "activating", SubState: sub}))
	}
}

func TestGRPC(t *testing.T) {
	t.Parallel()
	certificate := httptest.NewTLSServer(nil)
	defer certificate.Close()
	states := health.NewServer()
	states.SetServingStatus("web", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	serve := func(options ...grpc.ServerOption) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		srv := grpc.NewServer(options...)
		grpc_health_v1.RegisterHealthServer(srv, states)
		go func() { _ = srv.Serve(l) }()
		t.Cleanup(srv.Stop)
		return l.Addr().String()
	}
	plain := serve()
	secure := serve(grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: certificate.TLS.Certificates})))
	for name, test := range map[string]struct {
		def            check
		status, output string
	}{
		"all": {check{GRPC: plain}, "passing", "gRPC check " + plain + ": success"},
		"one": {check{GRPC: plain + "/web"}, "critical",
			"gRPC " + plain + "/web serving status: NOT_SERVING"},
		"unknown":   {check{GRPC: plain + "/none"}, "critical", "code = NotFound desc = unknown service"},
		"refused":   {check{GRPC: "127.0.0.1:1"}, "critical", "connection refused"},
		"trusted":   {check{GRPC: secure, GRPCUseTLS: true, TLSSkipVerify: true}, "passing", "success"},
		"untrusted": {check{GRPC: secure, GRPCUseTLS: true}, "critical", "certificate"},
		"no TLS":    {check{GRPC: secure}, "critical", "rpc error"},
	} {
		r := runOnce(t, test.def)
		require.Equal(t, test.status, r.status, name)
		require.Contains(t, r.output, test.output, name)
	}
}

func TestPing(t *testing.T) {
	t.Parallel()
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.EnableHTTP2 = true
	secure.StartTLS()
	defer secure.Close()
	plain := httptest.NewUnstartedServer(http.NotFoundHandler())
	plain.Config.Protocols = new(http.Protocols)
	plain.Config.Protocols.SetUnencryptedHTTP2(true)
	plain.Start()
	defer plain.Close()
	old := httptest.NewServer(http.NotFoundHandler())
	defer old.Close()
	for name, test := range map[string]struct {
		def            check
		status, output string
	}{
		"TLS": {check{H2PING: secure.Listener.Addr().String(), H2PingUseTLS: true, TLSSkipVerify: true},
			"passing", "HTTP2 ping was successful"},
		"untrusted": {check{H2PING: secure.Listener.Addr().String(), H2PingUseTLS: true}, "critical", "certificate"},
		"plain":     {check{H2PING: plain.Listener.Addr().String()}, "passing", "HTTP2 ping was successful"},
		"HTTP/1":    {check{H2PING: old.Listener.Addr().String()}, "critical", "HTTP2 ping failed"},
		"refused":   {check{H2PING: "127.0.0.1:1"}, "critical", "Failed to dial to 127.0.0.1:1"},
	} {
		r := runOnce(t, test.def)
		require.Equal(t, test.status, r.status, name+r.output)
		require.Contains(t, r.output, test.output, name)
	}
}

func TestUDP(t *testing.T) {
	t.Parallel()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := conn.LocalAddr().String()
	silent := runOnce(t, check{UDP: addr, Timeout: 10 * time.Millisecond})
	require.Equal(t, result{"c", "critical", "UDP " + addr + ": no answer came in time"}, silent)
	go func() {
		for {
			_, from, err := conn.ReadFrom(make([]byte, 10))
			if err != nil {
				return
			}
			_, _ = conn.WriteTo([]byte("here"), from)
		}
	}()
	require.Equal(t, result{"c", "passing", "UDP connect " + addr + ": Success"}, runOnce(t, check{UDP: addr}))
	require.NoError(t, conn.Close())
	refused := runOnce(t, check{UDP: addr})
	require.Equal(t, "critical", refused.status)
	require.Contains(t, refused.output, "refused")
}
