package testcluster

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

// VaultToken lets its owner do everything in the Vault of StartVault.
const VaultToken = "root-of-this-test"

// StartVault starts HashiCorp's Vault and returns its address. It skips the test where there is none.
func StartVault(t *testing.T) string {
	t.Helper()
	program := need.Program(t, "vault")
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(t, err)
	defer log.Close()
	port := FreePort(t)
	for next := FreePort(t); next != port+1; next = FreePort(t) { // Vault's cluster listener takes the next port
		port = next
	}
	at := fmt.Sprintf("127.0.0.1:%d", port)
	cmd := exec.Command(program, "server", "-dev", "-dev-no-store-token", "-dev-root-token-id="+VaultToken,
		"-dev-listen-address="+at)
	cmd.Env = append(os.Environ(), "HOME="+dir)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	Eventually(t, "Vault", func() string {
		resp, err := http.Get("http://" + at + "/v1/sys/health")
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return resp.Status
		}
		return ""
	})
	return "http://" + at
}
