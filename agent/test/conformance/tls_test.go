package conformance

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// TestTLS: Consul's Go client uses HTTPS with a certificate of `tls cert create`, and nothing without one.
func TestTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, args := range [][]string{{"ca", "create"}, {"cert", "create", "-server"}, {"cert", "create", "-cli"}} {
		cmd := exec.Command(testcluster.Program(t), append([]string{"tls"}, args...)...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	port := testcluster.FreePort(t)
	p := testcluster.NewAgent(t, "secure", map[string]any{"server": true, "bootstrap": true,
		"tls": map[string]any{"defaults": map[string]any{"ca_file": in("consul-agent-ca.pem"), "verify_incoming": true,
			"cert_file": in("dc1-server-consul-0.pem"), "key_file": in("dc1-server-consul-0-key.pem")}}})
	testcluster.AddConfigFile(p, "https.json", map[string]any{"ports": map[string]any{"https": port}})
	p.Start()
	p.WaitForLeader()
	cfg := api.TLSConfig{CAFile: in("consul-agent-ca.pem")}
	connect := func() error {
		c, err := api.NewClient(&api.Config{Address: fmt.Sprint("localhost:", port), Scheme: "https", TLSConfig: cfg})
		require.NoError(t, err)
		_, err = c.KV().Put(&api.KVPair{Key: "a", Value: []byte("b")}, nil)
		return err
	}
	require.ErrorContains(t, connect(), "certificate required")
	cfg.CertFile, cfg.KeyFile = in("dc1-cli-consul-0.pem"), in("dc1-cli-consul-0-key.pem")
	require.NoError(t, connect())
}
