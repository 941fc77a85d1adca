// Package testcluster starts real agents for tests: the built binary on free loopback ports, used over HTTP, DNS,
// the command line, signals and kill -9.
package testcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/agentproc"
	"concord/internal/test/freeport"
)

// Patience bounds every wait. It is long because the machine may be slow; when all is well, nothing waits that long.
const Patience = 60 * time.Second

// FreePort returns a port that is free for TCP and UDP. No other caller gets it.
func FreePort(t testing.TB) int {
	t.Helper()
	port, err := freeport.Find()
	require.NoError(t, err)
	return port
}

// Ports are those that an agent listens on.
type Ports = agentproc.Ports

// FreePorts returns ports that are free, none for a WAN pool.
func FreePorts(t testing.TB) Ports {
	t.Helper()
	ports, err := agentproc.FreePorts()
	require.NoError(t, err)
	return ports
}

// Agent is one agent.
type Agent struct {
	*agentproc.Process
	Host string // the address that it listens at
	Ports
	Args     []string
	Env      []string // more of the environment, for the agent and its command line
	MaxFiles int      // how many files it may have open; 0: as many as the test
	Output   *os.File // gets the agent's output, instead of its log
	Binary   string   // the program; empty: that of this module
	Token    string   // the ACL token of the test's requests and commands; empty: none
	Under    []string // a command that runs the program, such as strace
	t        testing.TB
	use      use
}

// NewAgent prepares an agent on 127.0.0.1, with ports of its own, without starting it. A server whose configuration
// names a datacenter has a WAN pool.
func NewAgent(t testing.TB, name string, config map[string]any) *Agent {
	t.Helper()
	ports := FreePorts(t)
	if config["datacenter"] != nil {
		ports.WAN = FreePort(t)
	}
	return NewAgentAt(t, name, "127.0.0.1", ports, config)
}

// NewAgentAt prepares an agent at any loopback address. Agents at different addresses may have the same ports, as on
// different machines.
func NewAgentAt(t testing.TB, name, host string, ports Ports, config map[string]any) *Agent {
	t.Helper()
	p := newAgent(t, name, host, ports)
	c := agentproc.Config(name, p.Dir, host, ports)
	c["datacenter"], c["log_level"] = "dc1", "debug"
	maps.Copy(c, config)
	p.Args = []string{"agent"}
	AddConfigFile(p, "agent.json", c)
	return p
}

func newAgent(t testing.TB, name, host string, ports Ports) *Agent {
	return &Agent{Process: &agentproc.Process{Name: name, Dir: t.TempDir()}, Host: host, Ports: ports, t: t}
}

func (p *Agent) at(port int) string { return net.JoinHostPort(p.Host, strconv.Itoa(port)) }

// HTTPAddr is the address of its API.
func (p *Agent) HTTPAddr() string { return p.at(p.HTTP) }

// LANAddr is the address that others join it at.
func (p *Agent) LANAddr() string { return p.at(p.LAN) }

// Start starts the agent, also after it has ended. The end of the test kills it.
func (p *Agent) Start() {
	p.t.Helper()
	program := p.Binary
	if program == "" {
		program = Program(p.t)
	}
	command := slices.Concat(p.Under, []string{program}, p.Args)
	if p.MaxFiles > 0 {
		command = append([]string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, p.MaxFiles)}, command...)
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = append(os.Environ(), p.Env...)
	if p.Output != nil {
		cmd.Stdout = p.Output
	}
	require.NoError(p.t, p.Process.Start(cmd))
	p.t.Cleanup(p.cleanup)
}

func (p *Agent) cleanup() {
	if p.use.finish != nil { // the cleanup of a restarted agent comes before that of the load
		p.use.finish()
	}
	p.Kill()
	if p.Cmd != nil && p.t.Failed() {
		p.t.Logf("--- log of %s\n%s", p.Name, p.Tail(10_000))
	}
	p.Cmd = nil // each start adds a cleanup, but the log is told once
}

// Stop sends a signal to an agent that must still run, waits for its end, and returns its exit code.
func (p *Agent) Stop(s syscall.Signal) int {
	p.t.Helper()
	require.True(p.t, p.Alive(), "%s has ended before %v", p.Name, s)
	require.True(p.t, p.End(s, Patience), "%s does not end on %v", p.Name, s)
	return p.Cmd.ProcessState.ExitCode()
}

var client = &http.Client{Timeout: 30 * time.Second}

// Try makes a request, and tells status and body.
func (p *Agent) Try(method, path string, body any) (int, http.Header, []byte, error) {
	var r io.Reader
	switch b := body.(type) {
	case nil:
	case string:
		r = strings.NewReader(b)
	case []byte:
		r = bytes.NewReader(b)
	default:
		text, err := json.Marshal(b)
		if err != nil {
			return 0, nil, nil, err
		}
		r = bytes.NewReader(text)
	}
	defer p.besideRequest(method, path)()
	header := http.Header{}
	if p.Token != "" {
		header.Set("X-Consul-Token", p.Token)
	}
	return agentproc.Ask(context.Background(), client, method, "http://"+p.HTTPAddr()+path, header, r)
}

// Must makes a request that has to succeed.
func (p *Agent) Must(method, path string, body any) []byte {
	p.t.Helper()
	status, _, out, err := p.Try(method, path, body)
	require.NoError(p.t, err, "%s %s at %s", method, path, p.Name)
	require.Equal(p.t, 200, status, "%s %s at %s: %s", method, path, p.Name, out)
	return out
}

// Get decodes what a GET returns.
func Get[T any](p *Agent, path string) T {
	p.t.Helper()
	var v T
	out := p.Must("GET", path, nil)
	require.NoError(p.t, json.Unmarshal(out, &v), "%s", out)
	return v
}

// Eventually waits until f returns nothing. Until then f says what is missing. It fails at once if one of the
// processes ends by itself.
func Eventually(t testing.TB, what string, f func() (missing string), processes ...*agentproc.Process) {
	t.Helper()
	err := agentproc.Await(context.Background(), Patience, func(context.Context) error {
		if missing := f(); missing != "" {
			return errors.New(missing)
		}
		return nil
	}, processes...)
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// Lookup asks the agent's DNS.
func (p *Agent) Lookup(name string, kind uint16) *dns.Msg {
	m := new(dns.Msg)
	m.SetQuestion(name, kind)
	r, _, err := (&dns.Client{Timeout: 5 * time.Second}).Exchange(m, p.at(p.DNS))
	if err != nil {
		return &dns.Msg{MsgHdr: dns.MsgHdr{Rcode: dns.RcodeServerFailure}}
	}
	return r
}

// Run runs a command of the binary against the agent.
func (p *Agent) Run(args ...string) (string, int) {
	p.t.Helper()
	cmd := exec.Command(Program(p.t), args...)
	cmd.Env = append(append(os.Environ(), "CONSUL_HTTP_ADDR="+p.HTTPAddr(), "CONSUL_HTTP_TOKEN="+p.Token), p.Env...)
	defer p.besideCommand(args)()
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		p.t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// Cluster is three servers and a client agent.
type Cluster struct {
	Servers []*Agent
	Client  *Agent
}

func (c *Cluster) All() []*Agent { return append(append([]*Agent{}, c.Servers...), c.Client) }

func StartCluster(t testing.TB) *Cluster { return StartClusterOf(t, "", nil) }

// StartClusterOf starts a cluster of another release, whose program it gets, with a configuration for each agent.
func StartClusterOf(t testing.TB, program string, config map[string]any) *Cluster {
	return startCluster(t, "server-%d", "client-1", program, config)
}

// StartDatacenter starts a cluster in a datacenter of its own, whose servers have a WAN pool. Each agent's
// configuration also gets config.
func StartDatacenter(t testing.TB, name string, config map[string]any) *Cluster {
	t.Helper()
	all := map[string]any{"datacenter": name}
	maps.Copy(all, config)
	return startCluster(t, name+"-server-%d", name+"-client", "", all)
}

// startCluster starts three servers and a client agent.
func startCluster(t testing.TB, server, client, program string, config map[string]any) *Cluster {
	t.Helper()
	c := &Cluster{}
	var join []string
	for i := range 3 {
		p := NewAgent(t, fmt.Sprintf(server, i+1), config)
		p.Binary, c.Servers = program, append(c.Servers, p)
		join = append(join, p.LANAddr())
	}
	asServer := map[string]any{"server": true, "bootstrap_expect": 3, "autopilot": map[string]any{"server_stabilization_time": "2s"}}
	for _, p := range c.Servers {
		AddConfig(p, asServer, join)
		p.Start()
	}
	c.Client = NewAgent(t, client, config)
	c.Client.Binary = program
	AddConfig(c.Client, nil, join)
	c.Client.Start()
	for _, p := range c.All() {
		p.WaitForLeader()
		p.Must("GET", "/v1/agent/members", nil)
		p.WaitFor(t, "the members", "/v1/agent/members", 4)
	}
	UseIfWanted(t, "", append([]*Agent{c.Client}, c.Servers...)...)
	return c
}

// AddConfig adds to the configuration of an agent that has not started.
func AddConfig(p *Agent, more map[string]any, join []string) {
	p.t.Helper()
	own := slices.DeleteFunc(slices.Clone(join), func(a string) bool { return a == p.LANAddr() })
	extra := map[string]any{"retry_join": own}
	maps.Copy(extra, more)
	AddConfigFile(p, "more.json", extra)
}

// AddConfigFile adds a file to the configuration of a stopped agent.
func AddConfigFile(p *Agent, name string, config map[string]any) {
	p.t.Helper()
	file := filepath.Join(p.Dir, name)
	require.NoError(p.t, agentproc.WriteJSON(file, config))
	p.Args = append(p.Args, "-config-file", file)
}

// WaitForLeader waits until the agent knows a leader, and returns its address.
func (p *Agent) WaitForLeader() string {
	p.t.Helper()
	var leader string
	Eventually(p.t, p.Name+" knows a leader", func() string {
		status, _, out, err := p.Try("GET", "/v1/status/leader", nil)
		if err != nil || status != 200 || json.Unmarshal(out, &leader) != nil || leader == "" {
			return fmt.Sprint(status, string(out), err)
		}
		return ""
	}, p.Process)
	return leader
}

// Leader returns the leading server, and another one.
func (c *Cluster) Leader(among ...*Agent) (leader, follower *Agent) {
	addr := among[0].WaitForLeader()
	for _, p := range among {
		if addr == p.at(p.RPC) {
			leader = p
		} else {
			follower = p
		}
	}
	require.NotNil(among[0].t, leader, "the leader %s is none of them", addr)
	return leader, follower
}

// WaitFor waits until a list has so many elements.
func (p *Agent) WaitFor(t testing.TB, what, path string, n int) {
	t.Helper()
	Eventually(t, what+" at "+p.Name, func() string {
		status, _, out, err := p.Try("GET", path, nil)
		var list []any
		if err != nil || status != 200 || json.Unmarshal(out, &list) != nil || len(list) != n {
			return fmt.Sprintf("%d %s %v, want %d", status, out, err, n)
		}
		return ""
	})
}

type RaftServer struct {
	ID, Node, Address string
	Leader, Voter     bool
}

func (p *Agent) RaftServers() []RaftServer {
	var v struct{ Servers []RaftServer }
	status, _, out, err := p.Try("GET", "/v1/operator/raft/configuration", nil)
	if err != nil || status != 200 || json.Unmarshal(out, &v) != nil {
		return nil
	}
	return v.Servers
}
