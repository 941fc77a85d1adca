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

func TestListenersThatDifferFromConsulsAreReported(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"http", "https", "dns", "grpc", "grpc_tls"} {
		empty := "addresses { " + name + ` = "" }`
		_, warnings := loadTexts(t, empty, "ports { "+name+" = 9000 }")
		require.Len(t, warnings, 1, name)
		require.Contains(t, warnings[0], "addresses."+name+" is empty")
		_, warnings = loadTexts(t, empty, "ports { "+name+" = -1 }")
		require.Empty(t, warnings, "that is what the warning advises")
	}
	for port, count := range map[string]int{"ports { http = -1 }": 1, "": 0} {
		rt, warnings := loadTexts(t, `addresses { http = "unix:///a" }`, port)
		require.Len(t, warnings, count)
		require.Equal(t, []string{"/a"}, rt.Agent.HTTPSockets.Paths)
		require.Empty(t, rt.Agent.HTTPAddrs)
	}
}

func TestFurtherTaggedAddresses(t *testing.T) {
	t.Parallel()
	rt, warnings, err := Load([]string{"-dev", "-hcl", `tagged_addresses { storage = "10.1.1.1", wan = "10.2.2.2" }`})
	require.NoError(t, err)
	require.Subset(t, rt.Agent.Node.Agent.TaggedAddresses, map[string]string{"storage": "10.1.1.1", "wan": "127.0.0.1"})
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "set advertise_addr_wan")
}
