//go:build system && linux

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// logsIn exchanges proofs for tokens at each agent. The servers fetch the keys, and a token ends at all agents at once.
func logsIn(t *testing.T, c *testcluster.Cluster) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "1"}}})
	}))
	t.Cleanup(keys.Close)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key},
		new(jose.SignerOptions).WithHeader("kid", "1"))
	require.NoError(t, err)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"iat":%d,"team":"shop"}`, time.Now().Unix()))
	require.NoError(t, err)
	proof, err := signed.CompactSerialize()
	require.NoError(t, err)

	dir := t.TempDir()
	bearer := filepath.Join(dir, "jwt")
	require.NoError(t, os.WriteFile(bearer, []byte(proof), 0o600))
	config := fmt.Sprintf(`{"JWKSURL": %q, "ClaimMappings": {"team": "team"}}`, keys.URL)
	for _, args := range [][]string{
		{"acl", "auth-method", "create", "-token", management, "-name=ci", "-type=jwt", "-max-token-ttl=1h", "-config",
			config},
		{"acl", "binding-rule", "create", "-token", management, "-method=ci", "-bind-name=${value.team}-api",
			"-selector=value.team == shop"},
	} {
		out, code := c.Client.Run(args...)
		require.Zero(t, code, out)
	}
	secrets := map[string]string{}
	for _, p := range c.All() {
		sink := filepath.Join(dir, p.Name)
		out, code := p.Run("login", "-method=ci", "-bearer-token-file", bearer, "-token-sink-file", sink, "-meta=at="+p.Name)
		require.Equal(t, "0", fmt.Sprint(out, code))
		secret, err := os.ReadFile(sink)
		require.NoError(t, err)
		secrets[p.Name] = string(secret)
		own := testcluster.Get[struct{ Description string }](p, with(string(secret), "/v1/acl/token/self"))
		require.Equal(t, `token created via login: {"at":"`+p.Name+`"}`, own.Description)
		register := map[string]any{"Node": "n", "Address": "10.0.0.1", "SkipNodeUpdate": true,
			"Service": map[string]string{"Service": "x"}}
		status, _, _, err := p.Try("PUT", with(string(secret), "/v1/catalog/register"), register)
		require.NoError(t, err)
		require.Equal(t, 403, status)
	}
	out, code := c.Client.Run("logout", "-token", secrets["server1"])
	require.Equal(t, "0", fmt.Sprint(out, code))
	out, code = c.Client.Run("acl", "auth-method", "delete", "-token", management, "-name=ci")
	require.Zero(t, code, out)
	for _, p := range c.All() {
		for of, secret := range secrets {
			status, _, _, err := p.Try("GET", with(secret, "/v1/kv/a"), nil)
			require.NoError(t, err)
			require.Equal(t, 403, status, "the token of %s at %s", of, p.Name)
		}
	}
}
