package testcluster

import (
	"testing"

	"concord/internal/test/need"
)

// VaultToken lets its owner do everything in the Vault of StartVault.
const VaultToken = "root-of-this-test"

// StartVault starts HashiCorp's Vault and returns its address. It skips the test where there is none.
func StartVault(t *testing.T) string {
	t.Helper()
	program := need.Program(t, "vault")
	port := FreePort(t)
	for next := FreePort(t); next != port+1; next = FreePort(t) { // Vault's cluster listener takes the next port
		port = next
	}
	vault := newAgent(t, "Vault", "127.0.0.1", Ports{HTTP: port})
	vault.Binary, vault.Env = program, []string{"HOME=" + vault.Dir}
	vault.Args = []string{"server", "-dev", "-dev-no-store-token", "-dev-root-token-id=" + VaultToken,
		"-dev-listen-address=" + vault.HTTPAddr()}
	vault.Start()
	vault.awaitText("GET", "/v1/sys/health", nil, "")
	return "http://" + vault.HTTPAddr()
}
