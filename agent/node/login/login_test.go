package login

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/test/cost"
)

var now = time.Unix(1_800_000_000, 0).UTC()

// signer signs tokens.
type signer struct {
	algorithm jose.SignatureAlgorithm
	key       crypto.Signer
	id        string
}

func rsaSigner(t testing.TB) signer {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	return signer{jose.RS256, key, ""}
}

// pem is the public key as settings have it.
func (s signer) pem(t testing.TB) string {
	der, err := x509.MarshalPKIXPublicKey(s.key.Public())
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// sign makes a token of claims.
func (s signer) sign(t testing.TB, claims map[string]any) string {
	options := new(jose.SignerOptions).WithType("JWT")
	if s.id != "" {
		options = options.WithHeader("kid", s.id)
	}
	with, err := jose.NewSigner(jose.SigningKey{Algorithm: s.algorithm, Key: s.key}, options)
	require.NoError(t, err)
	payload, err := json.Marshal(claims)
	require.NoError(t, err)
	signed, err := with.Sign(payload)
	require.NoError(t, err)
	token, err := signed.CompactSerialize()
	require.NoError(t, err)
	return token
}

// method makes an auth method, whose settings must be valid.
func methodOf(t testing.TB, kind string, config map[string]any) *catalog.AuthMethod {
	text, err := json.Marshal(config)
	require.NoError(t, err)
	m := &catalog.AuthMethod{Name: "m", Type: kind, Config: catalog.Settings(text), MaxTokenTTL: catalog.TTL(time.Hour)}
	m.ModifyIndex = 7
	require.NoError(t, Check(m))
	return m
}

// attempt logs in with a token.
func attempt(t testing.TB, m *catalog.AuthMethod, token string, rules ...*catalog.BindingRule) (*catalog.Login, error) {
	v := Verifier{Datacenter: "dc1", Now: func() time.Time { return now }}
	return v.Login(context.Background(), m, rules, &Proof{AuthMethod: m.Name, Bearer: token,
		Meta: map[string]string{"job": "<7>"}})
}

func TestTimesAndAudiences(t *testing.T) {
	t.Parallel()
	s := rsaSigner(t)
	at := func(d time.Duration) int64 { return now.Add(d).Unix() }
	type claims = map[string]any
	for name, c := range map[string]struct {
		settings, claims map[string]any
		want             string
	}{
		"only a far end":    {nil, claims{"exp": at(time.Hour)}, "token not valid yet"},
		"from its issue on": {nil, claims{"iat": at(-time.Minute)}, ""},
		"no time":           {nil, claims{}, "no issue time, notbefore, or expiration time encoded in token"},
		"expired":           {nil, claims{"iat": at(-time.Hour), "exp": at(-2 * time.Minute)}, "token is expired"},
		"clocks differ":     {nil, claims{"iat": at(-time.Hour), "exp": at(-59 * time.Second)}, ""},
		"exact clocks": {claims{"ClockSkewLeeway": -1}, claims{"iat": at(-time.Hour), "exp": at(-2 * time.Second)},
			"token is expired"},
		"more leeway": {claims{"ClockSkewLeeway": time.Hour}, claims{"iat": at(-time.Hour),
			"exp": at(-50 * time.Minute)}, ""},
		"leeway in seconds":  {claims{"ClockSkewLeeway": 300}, claims{"iat": at(299 * time.Second)}, ""},
		"beyond the seconds": {claims{"ClockSkewLeeway": "300"}, claims{"iat": at(301 * time.Second)}, "not valid yet"},
		"leeway with a unit": {claims{"NotBeforeLeeway": "1h"}, claims{"exp": at(30 * time.Minute)}, ""},
		"half a second":      {claims{"ClockSkewLeeway": time.Second / 2}, claims{"iat": at(time.Second)}, "not valid yet"},
		"no end":             {nil, claims{"nbf": at(-200 * time.Second)}, ""},
		"no end, too old":    {nil, claims{"nbf": at(-220 * time.Second)}, "token is expired"},
		"no end, own leeway": {claims{"ExpirationLeeway": time.Hour}, claims{"nbf": at(-220 * time.Second)}, ""},
		"no end, none":       {claims{"ExpirationLeeway": -1}, claims{"nbf": at(-70 * time.Second)}, "token is expired"},
		"no begin":           {nil, claims{"exp": at(200 * time.Second)}, ""},
		"no begin, own":      {claims{"NotBeforeLeeway": time.Hour}, claims{"exp": at(30 * time.Minute)}, ""},
		"begins later":       {nil, claims{"nbf": at(2 * time.Minute), "exp": at(time.Hour)}, "token not valid yet"},
		"audience, none set": {nil, claims{"iat": at(0), "aud": "a"},
			"audience claim found in JWT but no audiences are bound"},
		"audience": {claims{"BoundAudiences": []string{"a", "b"}},
			claims{"iat": at(0), "aud": []string{"x", "b"}}, ""},
		"other audience": {claims{"BoundAudiences": []string{"a"}}, claims{"iat": at(0), "aud": "x"},
			"aud claim does not match any bound audience"},
		"audience is missing": {claims{"BoundAudiences": []string{"a"}}, claims{"iat": at(0)},
			"aud claim does not match any bound audience"},
		"issuer":       {claims{"BoundIssuer": "i"}, claims{"iat": at(0), "iss": "i"}, ""},
		"other issuer": {claims{"BoundIssuer": "i"}, claims{"iat": at(0), "iss": "j"}, "invalid issuer claim"},
	} {
		settings := claims{"JWTValidationPubKeys": []string{s.pem(t)}}
		for k, v := range c.settings {
			settings[k] = v
		}
		_, err := attempt(t, methodOf(t, "jwt", settings), s.sign(t, c.claims),
			&catalog.BindingRule{BindType: catalog.BindService, BindName: "a"})
		if c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

// Users may choose claims of their own. "EXP" does not take the place of "exp", and what comes twice is in doubt.
func TestClaimsInCapitals(t *testing.T) {
	t.Parallel()
	s := rsaSigner(t)
	m := methodOf(t, "jwt", map[string]any{"JWTValidationPubKeys": []string{s.pem(t)}, "BoundAudiences": []string{"a"},
		"BoundIssuer": "i", "ClaimMappings": map[string]string{"id": "id"}})
	for payload, want := range map[string]string{
		`"iss":"i","aud":"a","iat":1800000000,"id":12345678901234567891`:         "",
		`"iss":"i","aud":"a","iat":1700000000,"exp":1700000009,"EXP":1900000000`: "token is expired",
		`"iss":"i","aud":"b","AUD":"a","iat":1800000000`:                         "aud claim does not match",
		`"iss":"j","ISS":"i","aud":"a","iat":1800000000`:                         "invalid issuer claim",
		`"iss":"i","aud":"a","Iat":1800000000`:                                   "no issue time",
		`"iss":"i","aud":"a","iat":1800000000,"id":"x","id":"y"`:                 "duplicate key 'id'",
		`"iss":"i","aud":"a","iat":1800000000,"id":{"a":1,"a":2}`:                "duplicate key 'a'",
	} {
		with, err := jose.NewSigner(jose.SigningKey{Algorithm: s.algorithm, Key: s.key}, nil)
		require.NoError(t, err)
		signed, err := with.Sign([]byte("{" + payload + "}"))
		require.NoError(t, err)
		token, err := signed.CompactSerialize()
		require.NoError(t, err)
		l, err := attempt(t, m, token, &catalog.BindingRule{BindType: "service", BindName: "${value.id}"})
		if want != "" {
			require.ErrorContains(t, err, want, payload)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "12345678901234567891", l.Token.ServiceIdentities[0].ServiceName, "not that of a neighbour")
	}
}

func TestKeys(t *testing.T) {
	t.Parallel()
	one, other := rsaSigner(t), rsaSigner(t)
	curve, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	all := []signer{one, {jose.ES256, curve, ""}, {jose.EdDSA, edwards, ""}}
	var keys []string
	for _, s := range all {
		keys = append(keys, s.pem(t))
	}
	m := methodOf(t, "jwt", map[string]any{"JWTValidationPubKeys": keys})
	claims := map[string]any{"iat": now.Unix()}
	for _, s := range all {
		_, err := attempt(t, m, s.sign(t, claims))
		require.NoError(t, err, s.algorithm)
	}
	_, err = attempt(t, m, other.sign(t, claims))
	require.ErrorIs(t, err, errNoKey)

	// The public key is no secret. It must not count as one that is shared.
	with, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(one.pem(t))}, nil)
	require.NoError(t, err)
	signed, err := with.Sign([]byte(`{"iat":1800000000}`))
	require.NoError(t, err)
	forged, err := signed.CompactSerialize()
	require.NoError(t, err)
	_, err = attempt(t, m, forged)
	require.ErrorIs(t, err, errNoKey)
}

func TestBinding(t *testing.T) {
	t.Parallel()
	s := rsaSigner(t)
	m := methodOf(t, "jwt", map[string]any{"JWTValidationPubKeys": []string{s.pem(t)},
		"ClaimMappings":     map[string]string{"/user/name": "user", "level": "level", "/a~1b/1": "odd", "gone": "gone"},
		"ListClaimMappings": map[string]string{"groups": "groups", "one": "one"}})
	m.TokenLocality, m.TokenNameFormat = "global", "${auth_method_name} of ${value.user}"
	token := s.sign(t, map[string]any{"iat": now.Unix(), "user": map[string]any{"name": "Ann"}, "level": 3,
		"a/b": []any{"x", true}, "groups": []any{"dev", 7}, "one": "single"})
	rule := func(kind, name, selector string) *catalog.BindingRule {
		b := &catalog.BindingRule{AuthMethod: "m", BindType: kind, BindName: name, Selector: selector}
		if kind == catalog.BindTemplate {
			b.BindVars = &catalog.TemplateVariables{Name: "${value.user}-api"}
		}
		_, err := CheckRule(m, b)
		require.NoError(t, err)
		return b
	}
	l, err := attempt(t, m, token, rule("service", "web-${value.user}", `value.level == 3 and dev in list.groups`),
		rule("service", "no", `value.level == 4`), rule("service", "no", `list.one is empty`), rule("node", "n-${value.odd}",
			`"7" in list.groups`),
		rule("role", "R-${value.user}", ""), rule("policy", "p", "single in list.one"), rule("policy", "q",
			`value.gone != ""`), rule("role", "r-ann", ""), rule("policy", "p", ""), rule("service", "web-ann", ""),
		rule("node", "n-true", ""), rule("templated-policy", "builtin/service", ""),
		rule("templated-policy", "builtin/service", ""), &catalog.BindingRule{BindType: "role", BindName: "old",
			Selector: "value ==="})
	require.NoError(t, err)
	granted := l.Token.Grants
	require.Equal(t, []catalog.ServiceIdentity{{ServiceName: "web-ann"}}, granted.ServiceIdentities)
	require.Equal(t, []catalog.NodeIdentity{{NodeName: "n-true", Datacenter: "dc1"}}, granted.NodeIdentities)
	require.Len(t, granted.TemplatedPolicies, 1)
	require.Equal(t, "ann-api", granted.TemplatedPolicies[0].TemplateVariables.Name)
	require.Equal(t, []string{"R-Ann"}, l.Roles)
	require.Equal(t, []string{"p"}, l.Policies)
	require.False(t, l.Token.Local)
	require.Equal(t, now.Add(time.Hour), l.Token.ExpirationTime)
	require.Equal(t, `m of Ann: {"job":"<7>"}`, l.Token.Description)
	require.Equal(t, uint64(7), l.MethodIndex)

	_, err = attempt(t, m, token, &catalog.BindingRule{BindType: "service", BindName: "a b"})
	require.EqualError(t, err, `invalid bind name: "a b"`)
}

func TestSettingsThatAreRefused(t *testing.T) {
	t.Parallel()
	key := rsaSigner(t).pem(t)
	for want, m := range map[string]catalog.AuthMethod{
		"Type should be one of":                {Type: "aws-iam"},
		"error decoding config":                {Type: "jwt", Config: `[]`},
		"has invalid keys: Color":              {Type: "jwt", Config: `{"Color": 1}`},
		"error checking JWKSCACert: could not": {Type: "jwt", Config: `{"JWKSURL": "https://a", "JWKSCACert": "x"}`},
		"unless 'OIDCDiscoveryURL' is set":     {Type: "jwt", Config: `{"JWKSURL": "https://a", "OIDCDiscoveryCACert": "x"}`},
		"error parsing kubernetes ca cert": {Type: "kubernetes",
			Config: `{"Host": "h", "CACert": "x", "ServiceAccountJWT": "x"}`},
		"Config.ServiceAccountJWT is required": {Type: "kubernetes", Config: `{"Host": "https://a", "CACert": "x"}`},
		"'OIDCClientID' must be set":           {Type: "oidc", Config: `{"OIDCDiscoveryURL": "https://a"}`},
		"'AllowedRedirectURIs' must be set": {Type: "oidc",
			Config: `{"OIDCDiscoveryURL": "https://a", "OIDCClientID": "c"}`},
		"MaxTokenTTL must be set": {Type: "oidc",
			Config: `{"OIDCDiscoveryURL": "https://a", "OIDCClientID": "c", "AllowedRedirectURIs": "b"}`},
		"unknown variable accessed: value.a": {Type: "jwt", TokenNameFormat: "${value.a}",
			Config: catalog.Settings(`{"JWTValidationPubKeys": [` + quote(key) + `]}`)},
		"exactly one of 'JWTValidationPubKeys',": {Type: "jwt"},
	} {
		require.ErrorContains(t, Check(&m), want)
	}
}

func quote(text string) string {
	p, _ := json.Marshal(text)
	return string(p)
}

// Whatever a stranger sends, it is refused, and costs little.
func FuzzBearer(f *testing.F) {
	s := rsaSigner(f)
	settings, _ := json.Marshal(map[string]any{"JWTValidationPubKeys": []string{s.pem(f)},
		"ClaimMappings": map[string]string{"/a/b": "a"}})
	m := &catalog.AuthMethod{Name: "m", Type: "jwt", Config: catalog.Settings(settings)}
	good := rsaSigner(f).sign(f, map[string]any{"iat": now.Unix(), "a": map[string]any{"b": "c"}})
	f.Add(good)
	f.Add(good[:len(good)-4])
	f.Add("eyJhbGciOiJub25lIn0.e30.")
	f.Add("a.b.c")
	f.Fuzz(func(t *testing.T, token string) {
		cost.Below(t, func() {
			_, err := attempt(t, m, token)
			require.Error(t, err)
		})
	})
}

// The claims of a signed token are those of its user, who may choose some of them.
func FuzzClaims(f *testing.F) {
	f.Add(`{"iat":1800000000,"user":{"name":"a"},"groups":["x",1,null]}`, `"x" in list.groups`, "web-${value.user}")
	f.Add(`{"user":[[1]],"groups":{}}`, `value.user matches "(a|b)*c"`, "${value.user}${value.user}")
	f.Fuzz(func(t *testing.T, payload, selector, name string) {
		s := &jwtMethod{jwtSettings: &jwtSettings{claimSettings: claimSettings{
			ClaimMappings:     map[string]string{"/user/name": "user"},
			ListClaimMappings: map[string]string{"groups": "groups"}}}}
		all, err := readClaims([]byte(payload))
		if err != nil || len(payload) > 4096 {
			return
		}
		cost.Below(t, func() {
			_ = s.checkClaims([]byte(payload), now)
			id, err := s.identity(all)
			if err != nil {
				return
			}
			var l catalog.Login
			err = id.login(&l, []*catalog.BindingRule{{BindType: catalog.BindService, BindName: name, Selector: selector}},
				func(*catalog.BindingRule, error) {})
			require.True(t, err != nil || len(l.Token.ServiceIdentities) < 2)
		})
	})
}

func TestKubernetesHosts(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{"api": "https://api", "api:6443": "https://api:6443",
		"[fd00::1]:6443": "https://[fd00::1]:6443", "http://api/behind/proxy/": "http://api/behind/proxy",
		"api/path": "", "api:port": "", "https://": "", "https://a b": ""} {
		s := kubernetesSettings{Host: host, CACert: "x", ServiceAccountJWT: "x"}
		require.Equal(t, want, s.server(), host)
		if want == "" {
			require.EqualError(t, s.check(), "Config.Host must be a host, a host with a port, or a URL")
		}
	}
}

func TestTheDefaultFormatOfConsulKeepsTheDescription(t *testing.T) {
	t.Parallel()
	m := &catalog.AuthMethod{Name: "m", Type: "jwt", TokenNameFormat: "${auth_method_type}-${auth_method_name}"}
	text, err := describe(m, map[string]string{"pod": "a"}, nil)
	require.NoError(t, err)
	require.Equal(t, `token created via login: {"pod":"a"}`, text)
}
