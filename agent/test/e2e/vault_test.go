//go:build system && linux

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// callAgain connects again and again until the result is called, which tells how often that worked and failed.
func callAgain(t *testing.T, port int) (end func() (worked, failed int)) {
	stop, done := make(chan struct{}), sync.WaitGroup{}
	var worked, failed int
	done.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			if c := echoes(t, port); c != nil {
				worked++
				c.Close()
			} else {
				failed++
			}
		}
	})
	return func() (int, int) {
		close(stop)
		done.Wait()
		return worked, failed
	}
}

// The keys of a cluster move to Vault and back, and no connection between services fails meanwhile.
func TestVault(t *testing.T) {
	t.Parallel()
	address := testcluster.StartVault(t)
	p := testcluster.NewAgent(t, "s1", map[string]any{"server": true, "bootstrap_expect": 1,
		"connect": map[string]any{"enabled": true}})
	p.Start()
	type roots struct {
		ActiveRootID string
		Roots        []struct{ ID string }
	}
	testcluster.Eventually(t, "a root", func() string {
		_, _, out, err := p.Try("GET", "/v1/connect/ca/roots", nil)
		if err != nil || !bytes.Contains(out, []byte("BEGIN")) {
			return "there is none"
		}
		return ""
	})
	api, web := testcluster.FreePort(t), testcluster.FreePort(t)
	p.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": "api", "Port": echoServer(t),
		"Connect": map[string]any{"SidecarService": map[string]any{"Port": api}}})
	program(t, p, "connect", "proxy", "-sidecar-for", "api")
	program(t, p, "connect", "proxy", "-service", "web", "-upstream", fmt.Sprintf("api:%d", web))
	reaches(t, web, true, "the built-in authority")

	end := callAgain(t, web)
	file := filepath.Join(t.TempDir(), "ca.json")
	for n, config := range []string{
		fmt.Sprintf(`{"Provider": "vault", "Config": {"Address": %q, "Token": %q, "RootPKIPath": "connect-root",
			"IntermediatePKIPath": "connect-intermediate"}}`, address, testcluster.VaultToken),
		`{"Provider": "consul", "Config": {}}`,
	} {
		before := testcluster.Get[roots](p, "/v1/connect/ca/roots")
		require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
		out, code := p.Run("connect", "ca", "set-config", "-config-file", file)
		require.Zero(t, code, out)
		after := testcluster.Get[roots](p, "/v1/connect/ca/roots")
		require.NotEqual(t, before.ActiveRootID, after.ActiveRootID)
		require.Len(t, after.Roots, n+2)

		late := testcluster.FreePort(t) // a service with a certificate of the new root, which calls one with an old one
		program(t, p, "connect", "proxy", "-service", fmt.Sprintf("late-%d", n), "-upstream", fmt.Sprintf("api:%d", late))
		reaches(t, late, true, "a new service")
	}
	worked, failed := end()
	require.Positive(t, worked)
	require.Zero(t, failed, "of %d connections", worked)
	require.NotContains(t, string(p.Must("GET", "/v1/connect/ca/configuration", nil)), testcluster.VaultToken)
	require.NotContains(t, p.Log(), testcluster.VaultToken)
}
