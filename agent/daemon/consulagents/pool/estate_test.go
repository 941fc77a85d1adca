//go:build system

package pool_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
	"concord/catalog"
	"concord/internal/test/need"
)

var (
	consuls = flag.String("consuls", "consul", "programs of Consul, with commas; the first makes servers, too")
	timed   = flag.Bool("timed", false, "also check how long each step takes, which needs an idle machine")
)

func TestMain(m *testing.M) {
	code := m.Run()
	tc.Clean()
	os.Exit(code)
}

const (
	oldKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
	newKey = "T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s="
)

type config = map[string]any

// estate is some hosts with the same ports, each at a loopback address of its own.
type estate struct {
	t        *testing.T
	ports    tc.Ports
	programs []string
	servers  []*tc.Agent // Concord's
}

func newEstate(t *testing.T) *estate {
	if testing.Short() {
		t.Skip("it starts real agents")
	}
	t.Parallel()
	e := &estate{t: t, ports: tc.FreePorts(t), programs: strings.Split(*consuls, ",")}
	need.Program(t, e.programs[0])
	return e
}

// Servers are the hosts 1 to 9, client agents those from 10 on.
func hostAt(i int) string { return fmt.Sprint("127.0.34.", i) }

// concord prepares Concord's agent on a host.
func (e *estate) concord(i int, more config) *tc.Agent {
	c := config{"encrypt": oldKey, "log_level": "info", "retry_join": []string{hostAt(1), hostAt(2), hostAt(3)},
		"disable_update_check": true, "disable_remote_exec": false}
	name := fmt.Sprint("server", i)
	if c["server"] = i < 10; i >= 10 {
		name = fmt.Sprint("client", i)
		c["services"] = []config{{"name": "web", "port": 80}}
	}
	maps.Copy(c, more)
	return tc.NewAgentAt(e.t, name, hostAt(i), e.ports, c)
}

// consul prepares Consul's. The programs take turns.
func (e *estate) consul(i int, more config) *tc.Agent {
	c := config{"ports": config{"http": e.ports.HTTP, "dns": -1, "server": e.ports.RPC, "serf_lan": e.ports.LAN,
		"serf_wan": -1}}
	if i < 10 {
		c["connect"] = config{"enabled": false}
	}
	maps.Copy(c, more)
	a := e.concord(i, c)
	a.Binary = e.programs[max(0, i-10)%len(e.programs)]
	if i < 10 { // newer servers have a port for gRPC by default, and older ones refuse its key
		if help, _ := exec.Command(a.Binary, "-help").CombinedOutput(); strings.Contains(string(help), "peering") {
			tc.AddConfigFile(a, "grpc.json", config{"ports": config{"grpc_tls": -1}})
		}
	}
	return a
}

func start(all ...*tc.Agent) []*tc.Agent {
	for _, a := range all {
		a.Start()
	}
	return all
}

// startServers starts a cluster of Concord.
func (e *estate) startServers(n int, more config) {
	e.servers = nil
	for i := range n {
		c := config{"bootstrap_expect": n}
		maps.Copy(c, more)
		e.servers = append(e.servers, e.concord(i+1, c))
	}
	for _, s := range start(e.servers...) {
		s.WaitForLeader()
	}
}

// startClients starts so many of Consul's agents, and waits for their services at a server.
func (e *estate) startClients(at *tc.Agent, n int) (all []*tc.Agent) {
	for i := range n {
		all = append(all, e.consul(10+i, nil))
	}
	e.awaitWeb(at, "all are there", 0, start(all...)...)
	return all
}

// get returns the zero value if the agent does not answer.
func get[T any](a *tc.Agent, path string) (v T, ok bool) {
	status, _, out, err := a.Try("GET", path, nil)
	return v, err == nil && status == 200 && json.Unmarshal(out, &v) == nil
}

// web names the nodes with a passing instance.
func web(at *tc.Agent) (nodes []string, ok bool) {
	found, ok := get[[]struct{ Node struct{ Node string } }](at, "/v1/health/service/web?passing")
	for _, f := range found {
		nodes = append(nodes, f.Node.Node)
	}
	slices.Sort(nodes)
	return nodes, ok
}

// await waits until f is true. With -timed that must take less than a limit, if there is one.
func (e *estate) await(what string, limit time.Duration, f func() bool) {
	e.t.Helper()
	begun := time.Now()
	tc.Eventually(e.t, what, func() string {
		if f() {
			return ""
		}
		time.Sleep(30 * time.Millisecond) // asking costs the processor more than the agents do
		return "not so"
	})
	took := time.Since(begun).Round(10 * time.Millisecond)
	if e.t.Logf("%s: %v", what, took); *timed && limit > 0 && took > limit {
		e.t.Errorf("%s: it took %v, at most %v", what, took, limit)
	}
}

func names(agents []*tc.Agent) (out []string) {
	for _, a := range agents {
		out = append(out, a.Name)
	}
	return out
}

func (e *estate) awaitWeb(at *tc.Agent, what string, limit time.Duration, want ...*tc.Agent) {
	e.t.Helper()
	e.await(what, limit, func() bool {
		nodes, ok := web(at)
		return ok && slices.Equal(nodes, names(want))
	})
}

// guard fails the test if an answer lacks a service of the agents before stop is called. Servers need not answer.
func (e *estate) guard(agents ...*tc.Agent) (stop func()) {
	done, servers := make(chan struct{}), slices.Clone(e.servers)
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ; i++ {
			nodes, ok := web(servers[i%len(servers)])
			if ok && slices.ContainsFunc(names(agents), func(n string) bool { return !slices.Contains(nodes, n) }) {
				e.t.Errorf("%s: the service is only on %v", time.Now().Format(time.StampMilli), nodes)
				return
			}
			select {
			case <-done:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	stop = sync.OnceFunc(func() { close(done); wg.Wait() })
	e.t.Cleanup(stop)
	return stop
}

func serfHealth(at, of *tc.Agent) *catalog.HealthCheck {
	checks, _ := get[[]catalog.HealthCheck](at, "/v1/health/node/"+of.Name)
	for _, c := range checks {
		if c.CheckID == catalog.SerfCheckID {
			return &c
		}
	}
	return nil
}

type member struct {
	Name   string
	Status int
	Tags   map[string]string
}

func memberAt(at *tc.Agent, name string) member {
	all, _ := get[[]member](at, "/v1/agent/members")
	if i := slices.IndexFunc(all, func(m member) bool { return m.Name == name }); i >= 0 {
		return all[i]
	}
	return member{}
}

// The states of members.
const alive, left, failed = 1, 3, 4

// awaitServers waits until agents take the servers for live ones of Concord, and the servers know them.
func (e *estate) awaitServers(what string, limit time.Duration, agents ...*tc.Agent) {
	e.t.Helper()
	e.await(what, limit, func() bool {
		for _, a := range agents {
			for _, s := range e.servers {
				m := memberAt(a, s.Name)
				if m.Status != alive || m.Tags["concord"] == "" || memberAt(s, a.Name).Tags["vsn_max"] == "" {
					return false
				}
			}
		}
		return true
	})
}

func (e *estate) awaitLog(a *tc.Agent, text string) {
	e.t.Helper()
	e.await(a.Name+" logs "+text, 0, func() bool { return strings.Contains(a.Log(), text) })
}

func (e *estate) run(a *tc.Agent, args ...string) string {
	e.t.Helper()
	out, code := a.Run(args...)
	require.Zero(e.t, code, out)
	return out
}

// inPlaceOf gives an agent the data directory of another one.
func inPlaceOf(old, a *tc.Agent) *tc.Agent {
	tc.AddConfigFile(a, "dir.json", config{"data_dir": filepath.Join(old.Dir, "data")})
	return a
}
