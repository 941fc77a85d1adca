//go:build system

package pool_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
	"concord/internal/sys/sleep"
)

// The steps of docs/guides/from-consul.md lose no acknowledged write, while clients write through one of Consul's
// agents and at a server's own HTTP port.
func TestGuideLosesNoWrite(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(n, " servers"), func(t *testing.T) {
			e := newEstate(t)
			old := e.startConsulServers(n)
			client := e.startClients(old[0], 1)[0]
			w := startWriters(t, client, old[0])
			e.awaitVoters(old)
			w.awaitMore(e) // Consul takes no snapshot while a change of the voters is its last entry

			out, code := client.Run("migrate", "check", old[0].HTTPAddr())
			require.Zero(t, code, out)

			last := e.fence(old, n == 3)
			archive := last.Must("GET", "/v1/snapshot?stale", nil)
			last.Stop(syscall.SIGTERM)

			for i := range n {
				s := e.concord(i+1, config{"bootstrap_expect": n})
				data := filepath.Join(s.Dir, "data")
				require.NoError(t, os.MkdirAll(data, 0o700))
				require.NoError(t, os.WriteFile(filepath.Join(data, "initial.snap"), archive, 0o600))
				e.servers = append(e.servers, s)
			}
			start(e.servers...)
			w.awaitMore(e)

			acknowledged := w.stop()
			stored := tc.Get[[]string](e.servers[0], "/v1/kv/?keys&consistent")
			require.Subset(t, stored, acknowledged)
		})
	}
}

// A datacenter that still runs Consul cannot reach this one. The log and doctor say why.
func TestConsulInTheWAN(t *testing.T) {
	e := newEstate(t)
	e.ports.WAN = tc.FreePort(t)
	server := e.concord(1, config{"bootstrap_expect": 1, "retry_join": []string{}})
	start(server)[0].WaitForLeader()
	out, _ := server.Run("doctor")
	require.NotContains(t, out, "federation-mixed")

	other := e.consul(2, config{"datacenter": "dc2", "retry_join": []string{},
		"retry_join_wan": []string{fmt.Sprint(hostAt(1), ":", e.ports.WAN)}})
	other.Args = append(other.Args, fmt.Sprint("-serf-wan-port=", e.ports.WAN))
	start(other)
	e.await("the warning", 0, func() bool { return strings.Contains(server.Log(), "does not federate with Consul") })
	out, code := server.Run("doctor")
	require.Equal(t, 2, code)
	require.Contains(t, out, "federation-mixed")
}

// startConsulServers starts n voters. A single one gets a second, without which it could not be fenced.
func (e *estate) startConsulServers(n int) (all []*tc.Agent) {
	for i := range max(n, 2) {
		c := config{"autopilot": config{"server_stabilization_time": "0s"}, "performance": config{"raft_multiplier": 2}}
		if i < n {
			c["bootstrap_expect"] = n
		}
		all = append(all, e.consul(i+1, c))
	}
	return start(all...)
}

// raftInfo is what `consul info` prints about Raft.
func raftInfo(a *tc.Agent) map[string]string {
	self, _ := get[struct{ Stats map[string]map[string]string }](a, "/v1/agent/self")
	return self.Stats["raft"]
}

// awaitVoters waits until all servers vote, and returns their leader.
func (e *estate) awaitVoters(servers []*tc.Agent) *tc.Agent {
	var leader *tc.Agent
	e.await("all are voters, and one leads", 0, func() bool {
		return slices.ContainsFunc(servers, func(a *tc.Agent) bool {
			info := raftInfo(a)
			leader = a
			return info["state"] == "Leader" && strings.Count(info["latest_configuration"], ":Voter") == len(servers)
		})
	})
	return leader
}

// fence takes the quorum away, and returns the server that has all acknowledged writes. With disturb, the first attempt
// meets an election.
func (e *estate) fence(servers []*tc.Agent, disturb bool) *tc.Agent {
	leader := e.awaitVoters(servers)
	followers := slices.DeleteFunc(slices.Clone(servers), func(a *tc.Agent) bool { return a == leader })
	minority := (len(servers) - 1) / 2
	for _, a := range followers[:minority] {
		a.Stop(syscall.SIGTERM)
	}
	write := func() bool {
		status, _, _, _ := leader.Try("DELETE", "/v1/kv/no-such-key", nil)
		return status == 200
	}
	e.await("a write commits", 0, write)
	noted := raftInfo(leader)
	if disturb {
		leader.Kill()
		leader.Start()
		e.await("a write commits in a new term", 0, write)
	}
	for _, a := range followers[minority:] {
		a.Stop(syscall.SIGTERM)
	}
	var now map[string]string
	e.await("the leader steps down", 0, func() bool {
		now = raftInfo(leader)
		return now != nil && now["state"] != "Leader"
	})
	if noted["state"] == "Leader" && now["last_log_term"] == noted["last_log_term"] {
		require.False(e.t, disturb, "the election was not noticed")
		return leader
	}
	start(followers...)
	return e.fence(servers, false)
}

// writers write new keys, and record those that were acknowledged.
type writers struct {
	mu           sync.Mutex
	acknowledged []string
	stop         func() []string
}

func startWriters(t *testing.T, at ...*tc.Agent) *writers {
	w := &writers{}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, a := range at {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprint(a.Name, "/", i)
				if status, _, _, _ := a.Try("PUT", "/v1/kv/"+key, nil); status == 200 {
					w.mu.Lock()
					w.acknowledged = append(w.acknowledged, key)
					w.mu.Unlock()
				}
				sleep.For(ctx, 50*time.Millisecond)
			}
		})
	}
	w.stop = sync.OnceValue(func() []string { cancel(); wg.Wait(); return w.keys() })
	t.Cleanup(func() { w.stop() })
	return w
}

func (w *writers) keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acknowledged)
}

func (w *writers) awaitMore(e *estate) {
	before := len(w.keys())
	e.await("writes are acknowledged", 0, func() bool { return len(w.keys()) > before+5 })
}
