//go:build system

package pool_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	tc "concord/agent/test/testcluster"
)

// callVault returns the response to a request with the root token.
func callVault(t *testing.T, method, url string, body config) (out struct{ Data config }) {
	text, err := json.Marshal(body)
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(text))
	require.NoError(t, err)
	req.Header.Set("X-Vault-Token", tc.VaultToken)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Less(t, resp.StatusCode, 300, url)
	if resp.StatusCode != http.StatusNoContent {
		require.NoError(t, json.NewDecoder(resp.Body).Decode(&out))
	}
	return out
}

// Vault's policy refuses Concord's own role. A rehearsal leaves Consul's role alone, and a move takes it over.
func TestRehearsalLeavesVaultsRole(t *testing.T) {
	e, vault := newEstate(t), tc.StartVault(t)
	callVault(t, "PUT", vault+"/v1/sys/policies/acl/narrow", config{"policy": `
		path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
		path "between/roles/concord-leaf" { capabilities = ["deny"] }`})
	callVault(t, "POST", vault+"/v1/auth/token/create", config{"id": "narrow", "policies": []string{"narrow"}})
	consulsRole := func() bool {
		return callVault(t, "GET", vault+"/v1/between/roles/leaf-cert", nil).Data["use_csr_sans"] == true
	}
	signs := func(a *tc.Agent) func() bool {
		return func() bool { _, ok := get[config](a, "/v1/agent/connect/ca/leaf/web"); return ok }
	}
	old := start(e.consul(2, config{"bootstrap": true, "connect": config{"enabled": true, "ca_provider": "vault",
		"ca_config": config{"address": vault, "token": "narrow", "root_pki_path": "root", "intermediate_pki_path": "between"}}}))[0]
	client := e.startClients(old, 1)[0]
	e.await("Consul signs", 0, signs(old))
	archive := old.Must("GET", "/v1/snapshot", nil)

	withMesh := config{"bootstrap_expect": 1, "retry_join": nil, "connect": config{"enabled": true}}
	rehearsal := start(e.concord(5, withMesh))[0]
	rehearsal.WaitForLeader()
	rehearsal.Must("PUT", "/v1/snapshot", archive)
	e.awaitRehearsal(rehearsal, client)
	e.await("the rehearsal has tried to sign", 0, func() bool {
		return !consulsRole() || strings.Contains(rehearsal.Log(), "the mesh CA cannot sign")
	})
	require.True(t, consulsRole())

	old.Kill()
	e.startServers(1, withMesh)
	e.servers[0].Must("PUT", "/v1/snapshot", archive)
	e.awaitServers("the agent has moved", 0, client)
	e.await("the new cluster signs", 0, signs(e.servers[0]))
	require.Empty(t, memberAt(client, rehearsal.Name).Name)
}
