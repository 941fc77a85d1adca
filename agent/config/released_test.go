package config

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A file that a release took does not keep a later one from starting.
func TestReleasedKeys(t *testing.T) {
	t.Parallel()
	released, err := os.ReadFile("testdata/released-keys.txt")
	require.NoError(t, err)
	for name := range strings.FieldsSeq(string(released)) {
		require.Contains(t, keys, name, "a key must go on being known, at least as one without effect")
	}
}

func TestClearValues(t *testing.T) {
	t.Parallel()
	path := file(t, "c.json", `{"ports": {"http": "9500", "dns": "", "sidecar_min_port": 22000, "expose_max_port": 20000},
		"retry_join": "a", "node_meta": {"rack": 7}, "log_json": "true", "advertise_addr": "", "serf_lan": "",
		"retry_interval": "",
		"syslog_facility": "", "dns_config": {"recursor_strategy": "", "node_meta_txt": "false"},
		"limits": {"request_limits": {"mode": ""}}, "statsd_addr": "127.0.0.1:8125", "raft_protocol": 2,
		"raft_boltdb": {"NoFreelistSync": true}}`)
	rt, warnings, err := Load([]string{"-node=n1", "-bind=127.0.0.1", "-data-dir=/data", "-config-file", path})
	require.NoError(t, err)
	p := rt.Agent
	require.Equal(t, []string{"127.0.0.1:9500"}, p.HTTPAddrs)
	require.Equal(t, []string{"127.0.0.1:8600"}, p.DNSAddrs)
	require.Equal(t, [2]int{22000, 22255}, [2]int{p.Node.Agent.SidecarMinPort, p.Node.Agent.SidecarMaxPort})
	require.Equal(t, [2]int{19745, 20000}, [2]int{p.Node.Agent.ExposeMinPort, p.Node.Agent.ExposeMaxPort})
	require.Equal(t, []string{"a"}, p.LAN.Retry)
	require.Equal(t, 30*time.Second, p.LAN.RetryInterval)
	require.Equal(t, "7", p.Node.Meta["rack"])
	require.True(t, rt.Log.JSON)
	require.Equal(t, "127.0.0.1", p.Advertise.String())
	require.True(t, p.DNS.DisableNodeMetaTXT)
	require.Equal(t, "127.0.0.1:8125", p.Telemetry.Statsd)
	require.Equal(t, []string{
		"The 'dns_config.node_meta_txt' field is deprecated. Use the 'dns_config.enable_additional_node_meta_txt' field " +
			"instead.",
		"The 'statsd_addr' field is deprecated. Use the 'telemetry.statsd_address' field instead.",
		"ports.dns is an empty string in " + path + ", so it has no effect: " + writeAValue,
		"retry_interval is an empty string in " + path + ", so it has no effect: " + writeAValue,
		"raft_protocol version 2 is not supported. Servers use version 3",
		`"raft_boltdb" has no effect and should be removed`,
	}, warnings)
}
