package login

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// A client shows who it is by a signed JWT, with a proof key or without.
func TestAssertions(t *testing.T) {
	t.Parallel()
	key := rsaSigner(t)
	der, err := x509.MarshalPKCS8PrivateKey(key.key)
	require.NoError(t, err)
	private := map[string]any{"PemKey": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))}
	i := newIssuer(t, key)
	method := func(more map[string]any) *catalog.AuthMethod {
		config := map[string]any{"OIDCDiscoveryURL": i.URL, "OIDCDiscoveryCACert": certificateOf(i.Server),
			"OIDCClientID": "concord", "AllowedRedirectURIs": "http://localhost:8550/oidc/callback",
			"ClaimMappings": map[string]string{"team": "team"}, "JWKSURL": "", "OIDCClientUsePKCE": nil, // as the Go client
			"OIDCClientAssertion": map[string]any{"PrivateKey": private}}
		maps.Copy(config, more)
		text, err := json.Marshal(config)
		require.NoError(t, err)
		return &catalog.AuthMethod{Name: "m", Type: "oidc", MaxTokenTTL: catalog.TTL(time.Hour),
			Config: catalog.Settings(text)}
	}
	ids := map[string]bool{}
	for _, c := range []struct {
		more      map[string]any
		audience  string
		algorithm jose.SignatureAlgorithm
		pkce      bool
	}{{nil, i.URL, jose.RS256, true}, {map[string]any{"OIDCClientUsePKCE": false, "OIDCClientAssertion": map[string]any{
		"PrivateKey": private, "Audience": []string{"sso"}, "KeyAlgorithm": "PS256"}}, "sso", jose.PS256, false}} {
		var sent url.Values
		i.asserted = func(form url.Values) { sent = form }
		_, err := browser(t, &Verifier{Now: func() time.Time { return now }}, i, method(c.more))
		require.NoError(t, err)
		require.Equal(t, "urn:ietf:params:oauth:client-assertion-type:jwt-bearer", sent.Get("client_assertion_type"))
		require.Equal(t, c.pkce, sent.Has("code_verifier"))
		require.Equal(t, c.pkce, strings.Contains(i.codes["c0de"], "code_challenge"))
		token, err := jwt.ParseSigned(sent.Get("client_assertion"), []jose.SignatureAlgorithm{c.algorithm})
		require.NoError(t, err)
		var claims jwt.Claims
		require.NoError(t, token.Claims(key.key.Public(), &claims))
		expected := jwt.Expected{Issuer: "concord", Subject: "concord", AnyAudience: []string{c.audience}, Time: now}
		require.NoError(t, claims.Validate(expected))
		require.ErrorIs(t, claims.Validate(expected.WithTime(now.Add(time.Hour))), jwt.ErrExpired)
		ids[claims.ID] = true
	}
	require.Len(t, ids, 2)
	for want, more := range map[string]map[string]any{
		"only one of":                 {"OIDCClientSecret": "s"},
		"without 'OIDCClientUsePKCE'": {"OIDCClientAssertion": nil, "OIDCClientUsePKCE": false},
		"must be a private RSA key": {"OIDCClientAssertion": map[string]any{"PrivateKey": map[string]any{
			"PemKey": key.pem(t)}}},
		"must be one of": {"OIDCClientAssertion": map[string]any{"PrivateKey": private, "KeyAlgorithm": "HS256"}},
		"invalid keys":   {"JWKSURL": "https://a"},
	} {
		require.ErrorContains(t, Check(method(more)), want)
	}
}
