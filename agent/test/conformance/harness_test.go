package conformance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/sdk/testutil"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// TestHarness starts a server as the tests of Consul's users do: with the harness in Consul's SDK, which finds a program
// named consul and writes its configuration.
func TestHarness(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Symlink(testcluster.Program(t), filepath.Join(dir, "consul")))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	s, err := testutil.NewTestServerConfigT(t, nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Stop()) }()
	s.WaitForLeader(t)
	s.WaitForSerfCheck(t)

	s.SetKVString(t, "a/b", "value")
	require.Equal(t, "value", s.GetKVString(t, "a/b"))
	require.Equal(t, []string{"a/b"}, s.ListKV(t, "a/"))
	s.PopulateKV(t, map[string][]byte{"a/c": []byte("c")})
	s.AddService(t, "redis", testutil.HealthPassing, []string{"primary"})
	s.AddAddressableService(t, "web", testutil.HealthWarning, "127.0.0.9", 80, nil)
	s.AddCheck(t, "disk", "redis", testutil.HealthCritical)
	c, err := api.NewClient(&api.Config{Address: s.HTTPAddr})
	require.NoError(t, err)
	status, _, err := c.Agent().AgentHealthServiceByID("redis")
	require.NoError(t, err)
	require.Equal(t, api.HealthCritical, status)
}
