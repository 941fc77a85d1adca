package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The files cannot tell that a primary datacenter is federated, or that a cluster has peers.
func TestValidateWarnsOnAConsulServer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	warnings := func() string {
		all, err := Validate([]string{file(t, "c.hcl",
			fmt.Sprintf(`server = true, data_dir = %q, bind_addr = "127.0.0.1", node_name = "n1"`, dir))}, "")
		require.NoError(t, err)
		return strings.Join(all, "\n")
	}
	require.NotContains(t, warnings(), "Consul")
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "raft", "wal"), 0o700))
	require.Contains(t, warnings(), "neither federates nor peers with Consul")
}
