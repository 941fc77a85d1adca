//go:build system && linux

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// startConsul starts a server of Consul itself. It skips the test if there is none.
func startConsul(t *testing.T) (run func(args ...string) string) {
	program := need.Program(t, "consul")
	ports := testcluster.FreePorts(t)
	address := fmt.Sprintf("127.0.0.1:%d", ports.HTTP)
	cmd := exec.Command(program, "agent", "-dev", "-node=real", "-bind=127.0.0.1", "-dns-port=-1", "-grpc-port=-1",
		fmt.Sprint("-http-port=", ports.HTTP), fmt.Sprint("-serf-lan-port=", ports.LAN),
		fmt.Sprint("-serf-wan-port=", testcluster.FreePort(t)), fmt.Sprint("-server-port=", ports.RPC))
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	testcluster.Eventually(t, "a leader of Consul", func() string {
		resp, err := http.Get("http://" + address + "/v1/catalog/service/consul")
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		if out, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(out), "127.0.0.1") {
			return string(out)
		}
		return ""
	})
	return func(args ...string) string {
		cmd := exec.Command(program, args...)
		cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR="+address)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%v: %s", args, out)
		return string(out)
	}
}

// TestSnapshotsOfConsul moves keys, services and a session from Consul to Concord and back.
func TestSnapshotsOfConsul(t *testing.T) {
	t.Parallel()
	consul := startConsul(t)
	p := testcluster.NewAgent(t, "server-1", map[string]any{"server": true, "bootstrap_expect": 1})
	p.Start()
	p.WaitForLeader()
	there, back := filepath.Join(t.TempDir(), "there.snap"), filepath.Join(t.TempDir(), "back.snap")

	consul("kv", "put", "-flags=7", "app/a", "from Consul")
	consul("services", "register", "-name=web", "-port=80", "-tag=v1")
	consul("snapshot", "save", there)
	out, code := p.Run("snapshot", "restore", there)
	require.Equal(t, 0, code, out)
	require.Regexp(t, "(?s)^Restored snapshot\n.*Warning: This has turned the history off", out)
	require.Equal(t, "from Consul", string(p.Must("GET", "/v1/kv/app/a?raw", nil)))
	p.WaitFor(t, "web", "/v1/catalog/service/web", 1)

	p.Must("PUT", "/v1/kv/app/b", "from Concord")
	p.Must("PUT", "/v1/kv/app/mortal?ttl=1h", "Consul ignores the TTL")
	p.Must("PUT", "/v1/catalog/register", map[string]any{"Node": "outside", "Address": "192.0.2.1",
		"Service": map[string]any{"Service": "db", "Tags": []string{"main"},
			"Ports": []any{map[string]any{"Name": "sql", "Port": 5432, "Default": true}}},
		"Check": map[string]any{"Name": "up", "Status": "passing", "ServiceID": "db"}})
	p.Must("PUT", "/v1/session/create", map[string]any{"Node": "outside", "NodeChecks": []string{}, "TTL": "3600s"})
	session := testcluster.Get[[]struct{ ID string }](p, "/v1/session/node/outside")[0]
	p.Must("PUT", "/v1/kv/lock?acquire="+session.ID, "held")
	out, code = p.Run("snapshot", "save", back)
	require.Equal(t, 0, code, out)
	consul("snapshot", "restore", back)
	require.Equal(t, "from Concord\n", consul("kv", "get", "app/b"))
	require.Equal(t, "Consul ignores the TTL\n", consul("kv", "get", "app/mortal"))
	require.Contains(t, consul("kv", "get", "-detailed", "app/a"), "Flags            7\n")
	require.Contains(t, consul("kv", "get", "-detailed", "lock"), session.ID)
	require.Regexp(t, `(?m)^db +main$`, consul("catalog", "services", "-tags"))
	require.Contains(t, consul("catalog", "nodes", "-service=db"), "outside")
	consul("kv", "put", "later", "x")
}

// TestDirectoryOfConsul starts both programs in turn with one configuration. Each finds what clients registered with
// the other. The state of the servers does not move so, and nobody may take it for lost.
func TestDirectoryOfConsul(t *testing.T) {
	consul := need.Program(t, "consul")
	t.Parallel()
	ports := testcluster.FreePorts(t)
	p := testcluster.NewAgentAt(t, "server-1", "127.0.0.1", ports, map[string]any{"server": true, "bootstrap_expect": 1,
		"ports": map[string]any{"http": ports.HTTP, "dns": -1, "server": ports.RPC, "serf_lan": ports.LAN, "serf_wan": -1}})
	raft, aside := filepath.Join(p.Dir, "data", "raft"), filepath.Join(p.Dir, "data", "raft.consul")
	register := func(name string) {
		p.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": name, "Check": map[string]any{"TTL": "1h"}})
		p.Must("PUT", "/v1/agent/check/pass/service:"+name, nil)
	}
	registered := func() (names []string) {
		for id := range testcluster.Get[map[string]any](p, "/v1/agent/checks") {
			names = append(names, id)
		}
		slices.Sort(names)
		return names
	}
	p.Binary = consul
	p.Start()
	p.WaitForLeader()
	p.Must("PUT", "/v1/kv/a", "1")
	register("one")
	p.Stop(syscall.SIGINT)

	p.Binary = ""
	p.Start()
	awaitExit(t, p)
	require.Contains(t, p.Log(), "a Consul server has left its state in the data directory: "+raft)
	require.NoError(t, os.Rename(raft, aside))
	p.Start()
	p.WaitForLeader()
	require.Equal(t, []string{"service:one"}, registered())
	register("two")
	p.Stop(syscall.SIGINT)

	require.NoError(t, os.RemoveAll(raft))
	require.NoError(t, os.Rename(aside, raft))
	p.Binary = consul
	p.Start()
	p.WaitForLeader()
	require.Equal(t, "1", string(p.Must("GET", "/v1/kv/a?raw&consistent", nil)))
	require.Equal(t, []string{"service:one", "service:two"}, registered())
}
