//go:build system

package authority

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/authority/vault"
	"concord/agent/test/testcluster"
	"concord/agent/wire"
)

// realVault is used with its root token.
type realVault struct {
	t       *testing.T
	address string
}

// call returns the data of a response; nil: there is nothing at the path.
func (v realVault) call(method, path string, body object) object {
	v.t.Helper()
	text, err := json.Marshal(body)
	require.NoError(v.t, err)
	req, err := http.NewRequest(method, v.address+"/v1/"+path, bytes.NewReader(text))
	require.NoError(v.t, err)
	req.Header.Set("X-Vault-Token", testcluster.VaultToken)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(v.t, err)
	defer resp.Body.Close()
	var out struct {
		Data   object
		Errors []string
	}
	if resp.StatusCode != http.StatusNoContent {
		require.NoError(v.t, json.NewDecoder(resp.Body).Decode(&out))
	}
	require.Empty(v.t, out.Errors, path)
	return out.Data
}

func (v realVault) get(path string) object { return v.call(http.MethodGet, path, nil) }

func (v realVault) post(path string, body object) { v.call(http.MethodPost, path, body) }

// approle returns settings that log in with only one policy. Its secret ID is good for one login.
func (v realVault) approle(name, policy string) object {
	v.post("sys/policies/acl/"+name, object{"policy": policy})
	v.post("auth/approle/role/"+name, object{"token_policies": name, "token_no_default_policy": true,
		"secret_id_num_uses": 1})
	s := inVaultAt(v.address, "")
	s["AuthMethod"] = object{"Type": "approle", "Params": object{
		"role_id":   v.get("auth/approle/role/" + name + "/role-id")["role_id"],
		"secret_id": v.call(http.MethodPost, "auth/approle/role/"+name+"/secret-id", nil)["secret_id"]}}
	return s
}

const ownRole, sharedRole = "mesh-between/roles/concord-leaf", "mesh-between/roles/leaf-cert"

// consulsRole takes the names from the request.
var consulsRole = object{"allow_any_name": true, "allowed_uri_sans": "spiffe://*", "key_type": "any", "require_cn": false}

func TestRolesInVault(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	v := realVault{t, testcluster.StartVault(t)}
	v.post("sys/auth/approle", object{"type": "approle"})
	first := withVault(t, v.address, testcluster.VaultToken)
	a, root := first.authority(t), first.roots(t)[0]
	require.Equal(t, false, v.get(sharedRole)["use_csr_sans"], "a narrower policy would need it")

	// The leader's check restores its own role.
	for _, method := range []string{http.MethodDelete, http.MethodPost} {
		v.call(method, ownRole, consulsRole)
		signal(first.keeper.wake)
		testcluster.Eventually(t, "the role", func() string {
			if v.get(ownRole)["use_csr_sans"] != false {
				return "it is missing or changed"
			}
			return ""
		})
		first.signs(t, root)
	}
	first.stop() // Each cluster stops in turn, because a late check would restore the role that the next part deletes.

	// With the narrowest policy of Consul's manual, a rehearsal changes nothing that Consul uses.
	const signsIntermediate = `path "mesh-root/root/sign-intermediate" { capabilities = ["update"] }
		path "sys/mounts/mesh-between/tune" { capabilities = ["update"] }
		path "mesh-between/*" { capabilities = ["create", "read", "update", "delete", "list"] }
		`
	v.post(sharedRole, consulsRole)
	v.post("mesh-between/config/issuers", object{"default": a.PrivateKey, "default_follows_latest_issuer": true})
	consuls := func() []object {
		return []object{v.get(sharedRole), v.get("mesh-between/config/issuers"), v.get("mesh-between/cert/ca"),
			v.get("sys/mounts/mesh-between/tune"), v.get("sys/mounts/mesh-root/tune"), v.get("mesh-root/cert/ca")}
	}
	var consul atomic.Uint32
	restore := func(name, policy string) *cluster {
		cfg := Config{Datacenter: "dc1", Consul: func(context.Context) vault.Consul { return vault.Consul(consul.Load()) }}
		return newCluster(t, cfg, nil, asConsulSaves(a, v.approle(name, policy))...)
	}
	rehearse := func(name, policy string) *cluster {
		c := restore(name, policy)
		c.finds(t, false, "")
		c.signs(t, root)
		return c
	}
	before := consuls()
	rehearse("wide", signsIntermediate).stop()
	require.Equal(t, before, consuls())

	for name, policy := range map[string]string{
		"no-write": signsIntermediate + `path "` + ownRole + `" { capabilities = ["deny"] }`,
		"no-sign": `path "mesh-root/root/sign-intermediate" { capabilities = ["update"] }
			path "mesh-between/intermediate/*" { capabilities = ["update"] }
			path "mesh-between/roles/*" { capabilities = ["create", "update"] }
			path "mesh-between/issuer/+/sign/leaf-cert" { capabilities = ["update"] }`,
	} {
		v.call(http.MethodDelete, ownRole, nil)
		v.post(sharedRole, consulsRole)

		// While Consul may run, its role stays. Once Consul is replaced, the next request gets its certificate.
		consul.Store(uint32(vault.ConsulMayRun))
		c := restore(name, policy)
		testcluster.Eventually(t, "the new issuer", func() string {
			if _, _, err := c.keeper.current(t.Context()); err != nil {
				return err.Error()
			}
			return ""
		})
		c.finds(t, true, "let the token write mesh-between/roles/concord-leaf")
		require.Equal(t, true, v.get(sharedRole)["use_csr_sans"])
		consul.Store(uint32(vault.ConsulReplaced))
		c.signs(t, root)
		c.finds(t, false, "")
		c.stop()

		consul.Store(uint32(vault.ConsulUnknown))
		v.post(sharedRole, consulsRole)
		c = rehearse(name, policy)

		// Consul writes its role back. Concord leaves it alone, and lets no request choose its names.
		v.post(sharedRole, consulsRole)
		c.finds(t, true, "its role leaf-cert has been changed")
		require.Equal(t, true, v.get(sharedRole)["use_csr_sans"])
		resp := c.keeper.Certify(t.Context(), &wire.SignLeaf{Signing: &wire.Signing{Subject: "web",
			Request: requestFor(t, Service{TrustDomain(a.ID), "default", "dc1", "db"}.URI())}})
		require.Contains(t, resp.Err, "other names")

		// A check that Vault refuses does not cost the token, although no other login would succeed.
		v.post("sys/policies/acl/"+name, object{"policy": `path "other" { capabilities = ["read"] }`})
		c.finds(t, true, "auth/approle/login")

		v.post("sys/policies/acl/"+name, object{"policy": signsIntermediate})
		c.finds(t, false, "")
		c.signs(t, root)
		require.Equal(t, true, v.get(sharedRole)["use_csr_sans"])
		c.stop()
	}
}

func requestFor(t *testing.T, uri *url.URL) string {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{uri}}, key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}
