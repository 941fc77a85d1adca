//go:build system

package authority

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// policy are the rights of a server if operators make the mounts, as docs/guides/mesh.md tells them.
const policy = `
path "connect-root/root/sign-intermediate" { capabilities = ["update"] }
path "connect-root/root/sign-self-issued"  { capabilities = ["update", "sudo"] }
path "connect-intermediate/*"              { capabilities = ["create", "read", "update"] }`

// mounts lets a server make them itself.
const mounts = `
path "sys/mounts/connect-*"                { capabilities = ["create", "read", "update"] }
path "connect-root/root/generate/internal" { capabilities = ["update"] }`

// A company gives its mesh an authority below its own one, and only the rights that this takes.
func TestVaultOfCompany(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	guide, err := os.ReadFile("../../../docs/guides/mesh.md")
	require.NoError(t, err)
	require.Contains(t, string(guide), strings.TrimSpace(policy))
	require.Contains(t, string(guide), strings.TrimSpace(mounts))

	address := testcluster.StartVault(t)
	call := func(path string, body object) (data, auth object) {
		t.Helper()
		text, err := json.Marshal(body)
		require.NoError(t, err)
		req, err := http.NewRequest(http.MethodPost, address+"/v1/"+path, bytes.NewReader(text))
		require.NoError(t, err)
		req.Header.Set("X-Vault-Token", testcluster.VaultToken)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Less(t, resp.StatusCode, 300, "%s", answer)
		var out struct{ Data, Auth object }
		if len(answer) > 0 {
			require.NoError(t, json.Unmarshal(answer, &out))
		}
		return out.Data, out.Auth
	}
	token := func(rights string) string {
		call("sys/policies/acl/mesh", object{"policy": rights})
		_, auth := call("auth/token/create", object{"policies": []string{"mesh"}, "period": "1h"})
		return auth["client_token"].(string)
	}
	settings := func(root, rights string) object {
		return inVaultAt(address, token(strings.ReplaceAll(rights, "connect-root", root)), "RootPKIPath", root,
			"IntermediatePKIPath", "connect-intermediate")
	}
	c := newCluster(t, Config{Datacenter: "dc1"}, nil)
	first := c.roots(t)
	require.Contains(t, c.useProvider(Vault, settings("connect-root", policy), false), "permission denied")
	require.Empty(t, c.useProvider(Vault, settings("connect-root", policy+mounts), false))
	require.Empty(t, c.useProvider(BuiltIn, object{}, false))

	call("sys/mounts/company", object{"type": "pki", "config": object{"max_lease_ttl": "90000h"}})
	call("sys/mounts/below", object{"type": "pki", "config": object{"max_lease_ttl": "80000h"}})
	call("company/root/generate/internal", object{"common_name": "company", "ttl": "90000h"})
	request, _ := call("below/intermediate/generate/internal", object{"common_name": "mesh"})
	signed, _ := call("company/root/sign-intermediate", object{"csr": request["csr"], "ttl": "80000h"})
	call("below/intermediate/set-signed", object{"certificate": signed["certificate"]})
	require.Empty(t, c.useProvider(Vault, settings("below", policy), false))
	active := activeOf(c.roots(t))
	require.Equal(t, strings.TrimSpace(signed["certificate"].(string)), strings.TrimSpace(active.RootCert))
	leaf, _, err := c.leafs(t).Get(t.Context(), "", "web", 0, 0)
	require.NoError(t, err)
	requireTrusted(t, leaf, active)
	requireTrusted(t, leaf, first...)
	require.Empty(t, c.useProvider(BuiltIn, object{}, false))
}

// The fake of the other tests behaves as Vault does.
func TestRealVault(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	tryVault(t, testcluster.StartVault(t), testcluster.VaultToken)
}
