package program

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/agent/config"
	"concord/agent/daemon"
	"concord/agent/serf"
	"concord/agent/serf/logs"
	"concord/internal/test/freeport"
)

// lines is a log that several goroutines write.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func port(t *testing.T) int {
	t.Helper()
	p, err := freeport.Find()
	require.NoError(t, err)
	return p
}

func written(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// served runs an agent until it has taken the signals, and returns its exit code and its log.
func served(t *testing.T, settings string, signals ...os.Signal) (int, string) {
	t.Helper()
	args := []string{"-dev", "-node=n1", "-dns-port=-1", "-config-file", written(t, "c.hcl", settings)}
	for _, name := range []string{"http", "server", "serf-lan", "serf-wan"} {
		args = append(args, fmt.Sprintf("-%s-port=%d", name, port(t)))
	}
	rt, _, err := config.Load(args)
	require.NoError(t, err)
	out := &lines{}
	log := hclog.New(&hclog.LoggerOptions{Output: out, Level: hclog.Info})
	cfg := rt.Agent
	// A lone agent leaves at once. So its leave is held at the first line, or it might end before a second signal is seen.
	returned := make(chan struct{})
	held := hclog.New(&hclog.LoggerOptions{Output: out, Level: hclog.Info, Exclude: func(_ hclog.Level, line string, _ ...any) bool {
		if len(signals) > 1 && strings.Contains(line, "leaving the cluster") {
			<-returned
		}
		return false
	}})
	cfg.Log, cfg.Reload = held, func() (daemon.Reloaded, error) { return readAgain(rt.Watcher(), args, log) }
	p, err := daemon.Start(cfg)
	require.NoError(t, err)
	queue := make(chan os.Signal, len(signals))
	for _, s := range signals {
		queue <- s
	}
	ui := new(clitest.UI)
	(&agentCommand{ui}).banner(cfg, p)
	require.Contains(t, ui.Stdout(), "Client Addr: (HTTP: ["+cfg.HTTPAddrs[0]+"], HTTPS: -1, ")
	code := serve(p, rt, queue, log)
	close(returned)
	require.NoError(t, p.Close())
	return code, out.String()
}

// The configuration says which signals make an agent leave its cluster. Others just end it.
func TestSignals(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings string
		signals  []os.Signal
		code     int
		want     string
	}{
		"leave when interrupted": {"skip_leave_on_interrupt = false", []os.Signal{os.Interrupt}, 0,
			"Gracefully shutting down"},
		"end when interrupted": {"skip_leave_on_interrupt = true  leave_on_terminate = true", []os.Signal{os.Interrupt},
			0, "Graceful shutdown disabled"},
		"leave when terminated": {"leave_on_terminate = true", []os.Signal{syscall.SIGTERM}, 0, "Gracefully shutting down"},
		"end when terminated": {"skip_leave_on_interrupt = false  leave_on_terminate = false",
			[]os.Signal{syscall.SIGTERM}, 0, "Graceful shutdown disabled"},
		"end to start again": {"skip_leave_on_interrupt = false  leave_on_terminate = true",
			[]os.Signal{syscall.SIGQUIT, syscall.SIGTERM}, 0, "Graceful shutdown disabled"},
		"interrupted once more": {"skip_leave_on_interrupt = false", []os.Signal{os.Interrupt, os.Interrupt}, 1,
			"Second signal, exiting immediately"},
		"first read files again": {"", []os.Signal{syscall.SIGHUP, syscall.SIGTERM}, 0, "Caught: signal=hangup"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, log := served(t, c.settings, c.signals...)
			require.Equal(t, c.code, code, log)
			require.Contains(t, log, c.want)
			require.NotContains(t, log, "failed to reload")
		})
	}
}

// A reload tells which of the changes need a restart.
func TestReadAgain(t *testing.T) {
	t.Parallel()
	args := []string{"-dev", "-node=n1", "-config-file",
		written(t, "c.hcl", `log_level = "warn"  service { name = "web" }`)}
	rt, _, err := config.Load(args)
	require.NoError(t, err)
	out := &lines{}
	log := hclog.New(&hclog.LoggerOptions{Output: out})
	again, err := readAgain(rt.Watcher(), args, log)
	require.NoError(t, err)
	require.Equal(t, hclog.Warn, again.LogLevel)
	require.Len(t, again.Services, 1)
	require.Empty(t, out.String())
	require.NoError(t, os.WriteFile(args[3], []byte(`datacenter = "dc2"  ui = true`), 0o600))
	again, err = readAgain(rt.Watcher(), args, log)
	require.NoError(t, err)
	require.Contains(t, again.Restart, "datacenter")
	require.Contains(t, out.String(), "The 'ui' field is deprecated")
	require.NoError(t, os.WriteFile(args[3], []byte(`datacenter = true`), 0o600))
	_, err = readAgain(rt.Watcher(), args, log)
	require.Error(t, err)
}

func TestValidate(t *testing.T) {
	t.Parallel()
	good, odd, bad := written(t, "a.hcl", `data_dir = "/data"  bind_addr = "127.0.0.1"  node_name = "n1"`),
		written(t, "b.hcl", `data_dir = "/data"  bind_addr = "127.0.0.1"  node_name = "n1"  ui = true`),
		written(t, "c.hcl", `foo = 1  bar = 2`)
	for name, c := range map[string]struct {
		args         []string
		code         int
		said, failed string
	}{
		"good":        {[]string{good}, 0, "Configuration is valid!\n", ""},
		"good, quiet": {[]string{"-quiet", odd}, 0, "", ""},
		"not here, quiet": {[]string{"-quiet", good, written(t, "d.hcl", fmt.Sprintf("data_dir = %q", good))}, 0, "",
			"is not a directory. With these files, an agent would not start on this host"},
		"null, quiet": {[]string{"-quiet", good, written(t, "e.json", `{"node_name": null}`)}, 0, "", "node_name is null in "},
		"with a warning": {[]string{odd}, 0, "Configuration is valid!\n",
			"The 'ui' field is deprecated. Use the 'ui_config.enabled' field instead.\n"},
		"bad":            {[]string{bad}, 1, "", "Config validation failed: failed to parse " + bad},
		"nothing":        {nil, 1, "", "Must specify at least one config file or directory\n"},
		"unknown flag":   {[]string{"-x", good}, 1, "", "Must specify at least one config file or directory\n"},
		"unknown format": {[]string{"-config-format=toml", good}, 1, "", "-config-format must be either"},
	} {
		ui := new(clitest.UI)
		require.Equal(t, c.code, (&validateCommand{ui}).Run(c.args), name)
		require.Equal(t, c.said, ui.Stdout(), name)
		require.Contains(t, ui.Stderr(), c.failed, name)
		require.Equal(t, c.failed == "", ui.Stderr() == "", name)
	}
}

// The log waits until the banner is out.
func TestGatedWriter(t *testing.T) {
	t.Parallel()
	out := &lines{}
	w := &gatedWriter{out: out}
	fmt.Fprint(w, "a")
	require.Empty(t, out.String())
	w.open()
	fmt.Fprint(w, "b")
	require.Equal(t, "ab", out.String())
}

// With a log in JSON, each line of all other output is an entry, too.
func TestEntries(t *testing.T) {
	t.Parallel()
	out := &lines{}
	c := console{log: &gatedWriter{out: out}}
	c.entries().Output("==> one\n\n  two\n")
	require.Equal(t, 2, strings.Count(out.String(), "\n"))
	require.Contains(t, out.String(), `"@message":"one"`)
	require.Contains(t, out.String(), `"@message":"two"`)
}

// A gossip-only agent leaves its pool, or ends, as Serf does.
func TestSignalsOfGossipAgents(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings string
		signals  []os.Signal
		code     int
		left     bool
	}{
		"leave when interrupted": {`{}`, []os.Signal{syscall.SIGHUP, os.Interrupt}, 0, true},
		"end when interrupted": {`{"skip_leave_on_interrupt": true, "leave_on_terminate": true}`,
			[]os.Signal{os.Interrupt}, 1, false},
		"leave when terminated": {`{"leave_on_terminate": true}`, []os.Signal{syscall.SIGTERM}, 0, true},
		"end when terminated":   {`{}`, []os.Signal{syscall.SIGTERM}, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			args := []string{"-node=a", fmt.Sprint("-bind=127.0.0.1:", port(t)), fmt.Sprint("-rpc-addr=127.0.0.1:", port(t)),
				"-config-file=" + written(t, "c.json", c.settings)}
			cfg, _, err := serf.Load(args)
			require.NoError(t, err)
			out, ui := &lines{}, new(clitest.UI)
			log := logs.New(out, "", logs.Info)
			a, err := serf.Start(cfg, log)
			require.NoError(t, err)
			queue := make(chan os.Signal, len(c.signals))
			for _, s := range c.signals {
				queue <- s
			}
			command := gossipAgentCommand{ui}
			command.banner(&cfg, a)
			require.Regexp(t, "Encrypted: false\n +Snapshot: false\n", ui.Stdout())
			require.Equal(t, c.code, command.serve(a, args, cfg, log, queue), out.String())
			require.Equal(t, c.left, strings.Contains(ui.Stdout(), "Gracefully shutting down agent..."))
			require.Equal(t, len(c.signals), strings.Count(ui.Stdout(), "Caught signal"))
			require.NotContains(t, out.String(), "failed to reload")
			require.NoError(t, a.Close())
		})
	}
}

// An agent that cannot start says why, and returns 1.
func TestAgentsThatCannotStart(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	at := taken.Addr().String()
	for _, args := range [][]string{
		{"agent", "-node=a b", "-data-dir="}, {"agent", "-dev", "-http-port=" + strings.TrimPrefix(at, "127.0.0.1:"),
			"-dns-port=-1"},
		{"agent", "-dev", "-log-file=/does/not/exist/x"},
		{"gossip", "agent", "-profile=none"}, {"gossip", "agent", "-bind=" + at, "-rpc-addr=127.0.0.1:0"},
		{"gossip", "agent", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", fmt.Sprint("-join=127.0.0.1:", port(t))},
		{"validate", "/does/not/exist"},
	} {
		require.Equal(t, 1, run(new(clitest.UI), args), args)
	}
	for _, args := range [][]string{{"agent", "-h"}, {"gossip", "agent", "-h"}, {"--version"}} {
		require.Equal(t, 0, run(new(clitest.UI), args), args)
	}
	require.Equal(t, 127, run(new(clitest.UI), []string{"frobnicate"}))
}

func TestLogFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "x.log")
	rt, _, err := config.Load([]string{"-dev", "-node=n1", "-log-file=" + path})
	require.NoError(t, err)
	out := &lines{}
	con := &console{log: &gatedWriter{out: out}, lost: func(io.Writer, int) {}}
	log, err := openLog(rt, con)
	require.NoError(t, err)
	log.Info("begun")
	con.log.open()
	con.close()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(text), "begun")
	require.Equal(t, string(text), out.String())
}
