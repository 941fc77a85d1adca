package config

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// As in Go's net.IPNet, which Consul uses, a network of mapped addresses is one of IPv4.
func TestMappedNetworks(t *testing.T) {
	t.Parallel()
	r := load(t, "-dev", "-hcl", `serf_lan_allowed_cidrs = ["::ffff:127.0.0.0/121", "::ffff:0.0.0.0/80"]`)
	require.Equal(t, "[127.0.0.0/25 ::/80]", fmt.Sprint(r.Agent.Node.AllowedLAN))
}

// Releases up to concord.2 looked in all namespaces.
func TestKubernetesWithoutANamespace(t *testing.T) {
	t.Parallel()
	for line, count := range map[string]int{"provider=k8s": 1, "provider=k8s namespace=default": 0,
		"provider=file path=/seeds": 0} {
		warnings, err := Validate([]string{file(t, "c.hcl",
			fmt.Sprintf(`node_name = "n1"  bind_addr = "127.0.0.1"  data_dir = "/data"  retry_join = [%q]`, line))}, "")
		require.NoError(t, err)
		require.Len(t, warnings, count, line)
	}
}
