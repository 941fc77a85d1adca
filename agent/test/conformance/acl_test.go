package conformance

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/sdk/testutil"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

const management = "4a1d7c1e-3b52-4f0e-9d3e-7a1e2b4c6d80"

// closedServer starts a server that denies everything without a token, as the tests of Consul's users do. It returns a
// function that makes clients with a token.
func closedServer(t *testing.T) func(token string) *api.Client {
	dir := t.TempDir()
	require.NoError(t, os.Symlink(testcluster.Program(t), filepath.Join(dir, "consul")))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	s, err := testutil.NewTestServerConfigT(t, func(c *testutil.TestServerConfig) {
		c.PrimaryDatacenter = "dc1"
		c.ACL.Enabled, c.ACL.DefaultPolicy, c.ACL.Tokens.InitialManagement = true, "deny", management
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Stop()) })
	s.WaitForLeader(t)
	return func(token string) *api.Client {
		c, err := api.NewClient(&api.Config{Address: s.HTTPAddr, Token: token})
		require.NoError(t, err)
		return c
	}
}

// TestACLs uses Consul's Go client for tokens, policies and roles.
func TestACLs(t *testing.T) {
	client := closedServer(t)
	root := client(management).ACL()
	policy, _, err := root.PolicyCreate(&api.ACLPolicy{Name: "a", Rules: `key_prefix "a/" { policy = "write" }`}, nil)
	require.NoError(t, err)
	role, _, err := root.RoleCreate(&api.ACLRole{Name: "r", Policies: []*api.ACLLink{{Name: "a"}}}, nil)
	require.NoError(t, err)
	require.Equal(t, policy.ID, role.Policies[0].ID)
	token, _, err := root.TokenCreate(&api.ACLToken{Description: "d", Roles: []*api.ACLLink{{ID: role.ID}},
		ExpirationTTL: time.Hour}, nil)
	require.NoError(t, err)
	require.WithinDuration(t, time.Now().Add(time.Hour), *token.ExpirationTime, time.Minute)

	mine := client(token.SecretID)
	_, err = mine.KV().Put(&api.KVPair{Key: "a/b", Value: []byte("1")}, nil)
	require.NoError(t, err)
	_, err = mine.KV().Put(&api.KVPair{Key: "b"}, nil)
	require.ErrorContains(t, err,
		"403 (Permission denied: token with AccessorID '"+token.AccessorID+"' lacks permission 'key:write'")
	self, _, err := mine.ACL().TokenReadSelf(nil)
	require.NoError(t, err)
	require.Equal(t, token.AccessorID, self.AccessorID)
	twin, _, err := root.TokenClone(token.AccessorID, "twin", nil)
	require.NoError(t, err)
	require.Equal(t, "twin", twin.Description)
	_, _, err = root.TokenRead("11111111-2222-4333-8444-555555555555", nil)
	require.ErrorContains(t, err, "403 (token does not exist: ACL not found)")

	policy.Rules = `key_prefix "a/" { policy = "read" }`
	_, _, err = root.PolicyUpdate(policy, nil)
	require.NoError(t, err)
	_, err = mine.KV().Put(&api.KVPair{Key: "a/b"}, nil)
	require.ErrorContains(t, err, "403")
	_, err = root.TokenDelete(token.AccessorID, nil)
	require.NoError(t, err)
	_, _, err = mine.KV().Get("a/b", nil)
	require.ErrorContains(t, err, "ACL not found")
	roles, _, err := root.RoleList(nil)
	require.NoError(t, err)
	require.Len(t, roles, 1)
	_, _, err = root.Bootstrap()
	require.ErrorContains(t, err, "ACL bootstrap no longer allowed")
}

// TestLogin uses Consul's Go client for auth methods, binding rules and logins.
func TestLogin(t *testing.T) {
	client := closedServer(t)
	root := client(management).ACL()
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	der, err := x509.MarshalPKIXPublicKey(public)
	require.NoError(t, err)
	method, _, err := root.AuthMethodCreate(&api.ACLAuthMethod{Name: "ci", Type: "jwt", MaxTokenTTL: time.Hour,
		Config: map[string]any{
			"JWTValidationPubKeys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))},
			"ClaimMappings":        map[string]string{"team": "team"},
		}}, nil)
	require.NoError(t, err)
	require.Equal(t, time.Hour, method.MaxTokenTTL)
	method.Description = "changed"
	_, _, err = root.AuthMethodUpdate(method, nil)
	require.NoError(t, err)
	rule, _, err := root.BindingRuleCreate(&api.ACLBindingRule{AuthMethod: "ci",
		BindType: api.BindingRuleBindTypeTemplatedPolicy,
		BindName: "builtin/service", BindVars: &api.ACLTemplatedPolicyVariables{Name: "${value.team}"}}, nil)
	require.NoError(t, err)

	part := base64.RawURLEncoding.EncodeToString
	proof := part([]byte(`{"alg":"EdDSA"}`)) + "." + part([]byte(`{"nbf":1,"exp":4000000000,"team":"shop"}`))
	proof += "." + part(ed25519.Sign(key, []byte(proof)))
	token, _, err := client("").ACL().Login(&api.ACLLoginParams{AuthMethod: "ci", BearerToken: proof,
		Meta: map[string]string{"a": "b"}}, nil)
	require.NoError(t, err)
	require.Equal(t, "shop", token.TemplatedPolicies[0].TemplateVariables.Name)
	require.Equal(t, "ci", token.AuthMethod)
	mine := client(token.SecretID)
	require.NoError(t, mine.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "shop"}))
	require.ErrorContains(t, mine.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "other"}), "403")

	list, _, err := root.BindingRuleList("ci", nil)
	require.NoError(t, err)
	require.Equal(t, rule.ID, list[0].ID)
	_, err = mine.ACL().Logout(nil)
	require.NoError(t, err)
	_, _, err = mine.ACL().TokenReadSelf(nil)
	require.ErrorContains(t, err, "403")
	_, err = root.AuthMethodDelete("ci", nil)
	require.NoError(t, err)
	gone, _, err := root.BindingRuleRead(rule.ID, nil)
	require.NoError(t, err)
	require.Nil(t, gone)
}
