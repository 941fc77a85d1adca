package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/config"
)

func TestADamagedBundleIsRefusedBeforeItIsUsed(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, TLS: true})
		a := c.Servers[0]
		settings := filepath.Join(t.TempDir(), "agent.hcl")
		text := fmt.Sprintf("data_dir = %q, bind_addr = %q\n%s", a.DataDir, a.IP, strings.Join(a.Config, "\n"))
		require.NoError(w, os.WriteFile(settings, []byte(text), 0o600))
		validate := func() error {
			_, err := config.Validate([]string{settings}, "")
			return err
		}
		for _, name := range []string{"ca.pem", a.IP.String() + ".pem"} {
			path := filepath.Join(w.dir, name)
			whole, err := os.ReadFile(path)
			require.NoError(w, err)
			require.NoError(w, os.WriteFile(path, append(whole, whole[:200]...), 0o600))
			place := fmt.Sprintf("%s: line %d: ", path, strings.Count(string(whole), "\n")+1)
			require.ErrorContains(w, validate(), place)
			require.ErrorContains(w, a.Process().Reload(w.Context()), place)
			a.Stop()
			require.ErrorContains(w, a.TryStart(), place)

			require.NoError(w, os.Remove(path))
			require.NoError(w, validate(), "the file may be on another host")
			require.NoError(w, os.WriteFile(path, whole, 0o600))
			c.Start()
		}
	})
}
