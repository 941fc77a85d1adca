//go:build system && linux

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/agentproc"
	"concord/agent/test/testcluster"
	"concord/internal/sys/sleep"
	"concord/internal/test/need"
)

var cutoverRounds = flag.Int("cutovers", 1, "how often TestCutover runs each of its cases")

// site is a cluster of Consul. The commands of the cutover call back into the test, which starts and stops the servers.
type site struct {
	t       *testing.T
	consul  string
	servers []*testcluster.Agent
	client  *testcluster.Agent
	hooks   *httptest.Server
	dir     string
	command atomic.Pointer[exec.Cmd]

	mu    sync.Mutex
	calls map[string]int
	// fault runs before the nth call of a step, and may replace it by an outcome.
	fault func(step string, n int) (replaced, succeeds bool)

	acknowledged sync.Map // keys
}

func newSite(t *testing.T, servers int) *site {
	return newSiteOf(t, need.Program(t, "consul"), servers, func(*testcluster.Agent) {})
}

func newSiteOf(t *testing.T, consul string, servers int, configure func(*testcluster.Agent)) *site {
	s := &site{t: t, consul: consul, dir: t.TempDir(), calls: map[string]int{}}
	need.Program(t, "curl")
	var join []string
	ports := testcluster.FreePorts(t) // the servers look for Consul's agents at their own gossip port
	for i := range servers + 1 {
		name := fmt.Sprint("s", i)
		config := map[string]any{"disable_update_check": true, "log_level": "info", "encrypt": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=",
			"acl": map[string]any{"enabled": true, "default_policy": "deny",
				"tokens": map[string]any{"master": rollbackRoot, "agent": rollbackRoot}},
			"ports": map[string]any{"http": ports.HTTP, "dns": ports.DNS, "server": ports.RPC, "serf_lan": ports.LAN, "serf_wan": -1}}
		if i < servers {
			config["server"], config["bootstrap_expect"] = true, servers
		} else {
			name = "client"
		}
		p := testcluster.NewAgentAt(t, name, fmt.Sprint("127.0.0.", 11+i), ports, config)
		p.Binary, p.Token = s.consul, rollbackRoot
		if s.client = p; i < servers {
			s.servers, join = append(s.servers, p), append(join, p.LANAddr())
		}
	}
	for _, p := range append(s.servers, s.client) {
		testcluster.AddConfigFile(p, "join.json", map[string]any{"retry_join": join, "retry_interval": "1s"})
		configure(p)
		p.Start()
	}
	for _, p := range append(s.servers, s.client) {
		awaitResponse(t, p, "PUT", "kv/up", "1", "^200 true")
	}
	awaitResponse(t, s.client, "GET", "health/node/client", nil, "passing")
	s.hooks = httptest.NewServer(s)
	t.Cleanup(s.hooks.Close)
	return s
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	step, name, _ := strings.Cut(r.URL.Path[1:], "/")
	p := s.servers[slices.IndexFunc(s.servers, func(p *testcluster.Agent) bool { return p.Name == name })]
	s.mu.Lock()
	s.calls[step]++
	n, fault := s.calls[step], s.fault
	s.mu.Unlock()
	replaced, succeeds := false, true
	if fault != nil {
		replaced, succeeds = fault(step, n)
	}
	if !replaced {
		succeeds = s.carryOut(step, p, r.Body) == nil
	}
	if !succeeds {
		http.Error(w, "the host is unreachable", http.StatusBadGateway)
	}
}

func (s *site) carryOut(step string, p *testcluster.Agent, input io.Reader) error {
	data := filepath.Join(p.Dir, "data")
	switch step {
	case "stop-consul":
		if p.Alive() {
			p.End(syscall.SIGTERM, testcluster.Patience)
		}
	case "start-consul", "start-concord":
		if step == "start-concord" {
			p.Binary = ""
			testcluster.AddConfigFile(p, "grpc.json", map[string]any{"ports": map[string]any{"grpc_tls": -1}})
		}
		if !p.Alive() {
			p.Start()
		}
	case "copy-snapshot":
		snapshot, _ := io.ReadAll(input)
		return os.WriteFile(filepath.Join(data, "initial.snap"), snapshot, 0o600)
	case "mask-consul":
		if _, err := os.Stat(filepath.Join(data, "raft.consul")); err != nil {
			return os.Rename(filepath.Join(data, "raft"), filepath.Join(data, "raft.consul"))
		}
	}
	return nil
}

func (s *site) cutover(flags ...string) (string, int) {
	args := append([]string{"migrate", "cutover", "-dir=" + s.dir, "-timeout=40s", "-token=" + rollbackRoot}, flags...)
	for _, step := range []string{"stop-consul", "start-consul", "copy-snapshot", "mask-consul", "start-concord"} {
		args = append(args, fmt.Sprintf("-%s=curl -fsS --data-binary @- %s/%[1]s/HOST", step, s.hooks.URL))
	}
	for _, p := range s.servers {
		args = append(args, p.Name+"="+p.HTTPAddr())
	}
	var out bytes.Buffer
	cmd := exec.Command(testcluster.Program(s.t), args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	s.mu.Lock() // until the process is known
	err := cmd.Start()
	s.command.Store(cmd)
	s.mu.Unlock()
	require.NoError(s.t, err)
	cmd.Wait()
	return out.String(), cmd.ProcessState.ExitCode()
}

// load writes new keys at every agent, and returns the longest time without an acknowledgement.
func (s *site) load() (end func() time.Duration) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var writers sync.WaitGroup
	var mu sync.Mutex
	last, longest := time.Now(), time.Duration(0)
	for _, p := range append(s.servers, s.client) {
		writers.Go(func() {
			for i := 0; sleep.For(ctx, 20*time.Millisecond); i++ {
				key := fmt.Sprintf("load/%s-%d", p.Name, i)
				status, _, body, _ := agentproc.Ask(ctx, http.DefaultClient, "PUT", "http://"+p.HTTPAddr()+"/v1/kv/"+key,
					http.Header{"X-Consul-Token": {rollbackRoot}}, strings.NewReader(key))
				if status == http.StatusOK && strings.TrimSpace(string(body)) == "true" {
					s.acknowledged.Store(key, true)
					mu.Lock()
					longest, last = max(longest, time.Since(last)), time.Now()
					mu.Unlock()
				}
			}
		})
	}
	return func() time.Duration {
		cancel()
		writers.Wait()
		return max(longest, time.Since(last))
	}
}

// usurp starts the stopped server, and freezes the leader until the others have acknowledged a write without it.
func (s *site) usurp() {
	old := s.leader(s.servers)
	others := slices.DeleteFunc(slices.Clone(s.servers), func(p *testcluster.Agent) bool { return p == old })
	for _, p := range others {
		s.carryOut("start-consul", p, nil)
	}
	old.Freeze()
	defer old.Resume()
	s.write(s.leader(others))
}

// elect freezes the leader until its only follower campaigns. One of the two then acknowledges a write in a new term.
func (s *site) elect() {
	old := s.leader(s.servers)
	follower := s.servers[slices.IndexFunc(s.servers, func(p *testcluster.Agent) bool { return p != old && p.Alive() })]
	old.Freeze()
	awaitResponse(s.t, follower, "GET", "status/leader", nil, `^200 ""`)
	old.Resume()
	s.write(follower)
}

func (s *site) write(at *testcluster.Agent) {
	awaitResponse(s.t, at, "PUT", "kv/load/elected", "1", "^200 true")
	s.acknowledged.Store("load/elected", true)
}

func (s *site) leader(among []*testcluster.Agent) (leader *testcluster.Agent) {
	testcluster.Eventually(s.t, "a leader of Consul", func() string {
		for _, p := range among {
			if _, _, self, _ := p.Try("GET", "/v1/agent/self", nil); regexp.MustCompile(`"state": ?"Leader"`).Match(self) {
				leader = p
				return ""
			}
		}
		return "there is none"
	})
	return leader
}

// TestCutover migrates a real Consul under writes at each agent. If the first run fails, it has to say why, and to leave
// Consul running or masked as it says. The same command then has to finish, and Concord to have each acknowledged write.
func TestCutover(t *testing.T) {
	const back, resume = "Consul runs again", "run the same command again to resume"
	fails := func(*site) (bool, bool) { return true, false }
	idles := func(*site) (bool, bool) { return true, true }
	signals := func(with syscall.Signal) func(*site) (bool, bool) {
		return func(s *site) (bool, bool) { return s.command.Load().Process.Signal(with) != nil, true }
	}
	for _, c := range []struct {
		name    string
		servers int
		step    string
		call    int
		fault   func(*site) (replaced, succeeds bool)
		says    string // a pattern for the output of the first run, which fails
	}{
		{name: "three servers", servers: 3},
		{name: "five servers", servers: 5},
		{"an election", 3, "stop-consul", 2, func(s *site) (bool, bool) { s.elect(); return false, true },
			"(?s)an election.*" + back},
		{"a stopped server returns", 3, "stop-consul", 2, func(s *site) (bool, bool) { s.usurp(); return false, true },
			"(?s)(an election|Consul is running on).*" + back},
		{"a stop fails", 3, "stop-consul", 2, fails, "(?s)stop-consul has failed.*502.*" + back},
		{"a copy fails", 3, "copy-snapshot", 3, fails, "(?s)copy-snapshot has failed.*Delete initial.snap.*" + back},
		{"an interrupt", 3, "stop-consul", 3, signals(syscall.SIGINT), back},
		{"a kill before the mask", 3, "copy-snapshot", 1, signals(syscall.SIGKILL), "Copying the snapshot"},
		{"a mask fails", 3, "mask-consul", 2, fails, "(?s)mask-consul has failed.*" + resume},
		{"a kill after the mask", 3, "start-concord", 1, signals(syscall.SIGKILL), "Starting Concord"},
		{"a stop does nothing", 3, "stop-consul", 2, idles, "(?s)Consul is running on.*" + back},
	} {
		for range *cutoverRounds {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				s := newSite(t, c.servers)
				end := s.load()
				if c.fault != nil {
					s.fault = func(step string, n int) (bool, bool) {
						if step != c.step || n != c.call {
							return false, true
						}
						return c.fault(s)
					}
					out, code := s.cutover()
					require.NotZero(t, code, out)
					require.Regexp(t, c.says, out)
				}
				out, code := s.cutover()
				require.Zero(t, code, out)
				require.Regexp(t, `(?s)still off:.*backup-none.*history-off.*dns-stale-off`, out)
				if c.step == "mask-consul" || c.step == "start-concord" {
					require.Zero(t, s.calls["start-consul"])
				}
				awaitResponse(t, s.client, "PUT", "kv/up", "2", "^200 true")
				pause := end()
				keys, count := testcluster.Get[[]string](s.servers[0], "/v1/kv/?keys"), 0
				for key := range s.acknowledged.Range {
					_, found := slices.BinarySearch(keys, key.(string))
					require.True(t, found, "%s is lost", key)
					count++
				}
				require.NotContains(t, strings.Join(keys, " "), "cutover")
				t.Logf("%d acknowledged writes, none lost; the longest pause took %.1f s", count, pause.Seconds())
				if c.fault == nil {
					s.requireNoWarnings()
					s.requireThatARollbackIsNoticed()
				}
			})
		}
	}
}

func TestCutoverOfASingleServerNeedsSilence(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	out, code := s.cutover()
	require.NotZero(t, code)
	require.Contains(t, out, "(single-voter)")
	var writers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	for range 4 {
		writers.Go(func() {
			for ctx.Err() == nil {
				s.servers[0].Try("PUT", "/v1/kv/busy", rand.Text())
			}
		})
	}
	out, code = s.cutover("-accept=single-voter")
	stop()
	writers.Wait()
	require.NotZero(t, code)
	require.Contains(t, out, "still gets writes")
	require.Empty(t, s.calls)
	s.client.Kill() // it writes its coordinate
	s.write(s.servers[0])
	out, code = s.cutover("-accept=single-voter")
	require.Zero(t, code, out)
	s.servers[0].Must("GET", "/v1/kv/load/elected", nil)
}

func (s *site) requireThatARollbackIsNoticed() {
	out, code := s.cutover()
	require.Zero(s.t, code, out)
	require.Contains(s.t, out, "complete already")
	p := s.servers[0]
	p.Kill()
	require.NoError(s.t, os.RemoveAll(filepath.Join(p.Dir, "data")))
	testcluster.AddConfigFile(p, "grpc.json", map[string]any{})
	p.Binary = s.consul
	p.Start()
	awaitResponse(s.t, p, "GET", "agent/ready", nil, "^404")
	out, code = s.cutover()
	require.NotZero(s.t, code)
	require.Contains(s.t, out, "Consul is running on s0")
}

// requireNoWarnings also replaces the client agent.
func (s *site) requireNoWarnings() {
	s.client.Kill()
	s.client.Binary = ""
	s.client.Start()
	awaitResponse(s.t, s.client, "PUT", "kv/up", "3", "^200 true")
	awaitResponse(s.t, s.servers[0], "GET", "health/node/client", nil, "passing")
	for _, p := range append(s.servers, s.client) {
		if p != s.client { // until then, a server probes the new agent in Consul's protocol
			testcluster.Eventually(s.t, "the end of Consul's agent at "+p.Name, func() string {
				if strings.Contains(p.Log(), "agent.consul_agents: serf: EventMemberFailed: client") {
					return ""
				}
				return "it is not in the log"
			})
		}
		log := p.Log()
		for line := range strings.Lines(log[strings.LastIndex(log, "+concord."):]) {
			if !strings.Contains(line, "method=PUT url=/v1/kv/") { // the test's own writes fail during the outage
				assert.NotRegexp(s.t, `\[(WARN|ERROR)\]`, line, p.Name)
			}
		}
	}
}
