//go:build system && linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// Three servers on one machine, each with a file as articles and runbooks show it: all have the same list of servers,
// the own one included, with encryption, old keys, and ports that nothing listens on yet.
func TestConfigurationAsPeopleWriteIt(t *testing.T) {
	t.Parallel()
	var servers []*testcluster.Agent
	var all []string
	for i := range 3 {
		ports := testcluster.FreePorts(t)
		ports.WAN = testcluster.FreePort(t)
		p := testcluster.NewAgentAt(t, fmt.Sprintf("server%d", i+1), "127.0.0.1", ports, nil)
		servers, all = append(servers, p), append(all, fmt.Sprintf("%q", p.LANAddr()))
	}
	for i, p := range servers {
		dir := t.TempDir()
		text := fmt.Sprintf(`{
			"datacenter": "prometheus", "bind_addr": "127.0.0.1", "log_level": "INFO",
			"node_id": "09d82408-bc4f-49e0-5555-61ef1d4842f%d", "node_name": %q,
			"data_dir": %q, "server": true, "bootstrap_expect": 3,
			"encrypt": "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=", "ui": true, "client_addr": "0.0.0.0",
			"retry_join": [%s],
			"ports": {"http": %d, "dns": %d, "serf_lan": %d, "serf_wan": %d, "server": %d, "grpc": %d}
		}`, i, p.Name, filepath.Join(dir, "data"), strings.Join(all, ", "), p.HTTP, p.DNS, p.LAN, p.WAN, p.RPC,
			testcluster.FreePort(t))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "config.json"), []byte(text), 0o600))
		p.Args = []string{"agent", "-config-dir=" + dir}
		p.Start()
	}
	for _, p := range servers {
		p.WaitForLeader()
		p.WaitFor(t, "all servers", "/v1/catalog/nodes", 3)
		p.WaitFor(t, "all votes", "/v1/status/peers", 3)
		logs(t, p, "Consul agent running!")
	}
	servers[0].Must("PUT", "/v1/kv/a", "1")
	require.Equal(t, "1", string(servers[2].Must("GET", "/v1/kv/a?raw&consistent", nil)))
}
