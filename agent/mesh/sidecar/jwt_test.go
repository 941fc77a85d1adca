package sidecar

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// issuer makes tokens with a key of its own.
func issuer(t *testing.T, id string) (keys string, issue func(claims map[string]any) string) {
	key := jose.JSONWebKey{Key: []byte("a secret of " + id + " that is long enough for HMAC"), KeyID: id}
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key}})
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: key}, nil)
	require.NoError(t, err)
	return string(text), func(claims map[string]any) string {
		token, err := jwt.Signed(signer).Claims(map[string]any{"iss": "idp", "aud": "api"}).Claims(claims).Serialize()
		require.NoError(t, err)
		return token
	}
}

func TestTokens(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	keys, issue := issuer(t, "one")
	_, strange := issuer(t, "two")
	api := w.sidecar("api", server(t, func(w http.ResponseWriter, r *http.Request) {
		payload, _ := base64.RawURLEncoding.DecodeString(r.Header.Get("X-Payload"))
		fmt.Fprintf(w, "%q %s", r.Header.Get("Authorization"), payload)
	}), "http")
	api.JWTProviders = map[string]*entry.JWTProvider{"idp": {Head: entry.Head{Name: "idp"}, Issuer: "idp",
		Audiences:     []string{"api"},
		JSONWebKeySet: &entry.JSONWebKeySet{Local: &entry.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString([]byte(keys))}},
		Forwarding:    &entry.JWTForwarding{HeaderName: "X-Payload"}}}
	api.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Action: "allow", Precedence: 9},
		JWT: &entry.JWTRequirement{Providers: []*entry.JWTSource{{Name: "idp",
			VerifyClaims: []*entry.JWTClaim{{Path: []string{"user", "roles"}, Value: "admin"}}}}}}}
	callee := w.run(api)
	web := w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	w.run(web)
	admin := map[string]any{"user": map[string]any{"roles": []string{"x", "admin"}}}
	with := func(key string, value any) map[string]any {
		return map[string]any{"user": admin["user"], key: value}
	}
	for what, c := range map[string]struct {
		header string
		want   int
	}{
		"no token":       {"", 403},
		"no JWT":         {"Bearer x.y.z", 403},
		"valid":          {"Bearer " + issue(admin), 200},
		"another key":    {"Bearer " + strange(admin), 403},
		"another role":   {"Bearer " + issue(map[string]any{"user": map[string]any{"roles": "x"}}), 403},
		"another issuer": {"Bearer " + issue(with("iss", "other")), 403},
		"another target": {"Bearer " + issue(with("aud", "other")), 403},
		"too old":        {"Bearer " + issue(with("exp", time.Now().Add(-time.Hour).Unix())), 403},
	} {
		req, err := http.NewRequest("GET", "http://"+at, nil)
		require.NoError(t, err)
		req.Header.Set("Authorization", c.header)
		res, err := client("http").Do(req)
		require.NoError(t, err)
		text, _ := io.ReadAll(res.Body)
		res.Body.Close()
		require.Equal(t, c.want, res.StatusCode, "%s: %s", what, text)
		if c.want == 200 {
			require.Contains(t, string(text), `"" {"aud":"api"`, "the service gets the claims, and not the token")
		}
	}

	blind := *api
	blind.JWTProviders = nil
	require.NoError(t, callee.Set(&blind))
	code, _, _ := get(t, "http://"+at)
	require.Equal(t, 403, code, "without the provider, the proxy can check no token, so nobody gets through")

	free := *api
	free.Access.Intentions = []state.Intention{{Source: entry.Source{Name: "web", Precedence: 9,
		Permissions: []*entry.Permission{{Action: "allow", HTTP: &entry.HTTPPermission{PathExact: "/free"}}}}}}
	require.NoError(t, callee.Set(&free))
	req, err := http.NewRequest("GET", "http://"+at+"/free", nil)
	require.NoError(t, err)
	req.Header.Set("X-Payload", base64.RawURLEncoding.EncodeToString([]byte("forged")))
	res, err := client("http").Do(req)
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Equal(t, `"" `, string(text), "where no token is wanted, a client cannot write the claims itself")
}

// A provider may replace its keys. Tokens with unknown keys do not make the proxy ask for them all the time.
func TestFetchedKeys(t *testing.T) {
	t.Parallel()
	old, first := issuer(t, "one")
	next, second := issuer(t, "two")
	_, strange := issuer(t, "three")
	var asked, changed atomic.Int64
	idp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		if changed.Load() == 0 {
			io.WriteString(w, old)
		} else {
			io.WriteString(w, next)
		}
	}))
	defer idp.Close()
	p := &provider{JWTProvider: &entry.JWTProvider{JSONWebKeySet: &entry.JSONWebKeySet{
		Remote: &entry.RemoteJWKS{URI: idp.URL}}}}
	check := func(token string) error {
		r := httptest.NewRequest("GET", "/?access_token="+token, nil)
		return p.check(r, r.Clone(r.Context()), nil)
	}
	require.NoError(t, check(first(nil)))
	for range 5 {
		require.Error(t, check(strange(nil)))
	}
	require.Equal(t, int64(1), asked.Load())
	changed.Store(1)
	p.fetched = time.Now().Add(-keysPause)
	require.NoError(t, check(second(nil)))
	require.Error(t, check(first(nil)))
	require.Equal(t, int64(2), asked.Load())
	idp.Close()
	p.fetched = time.Now().Add(-time.Hour)
	require.NoError(t, check(second(nil)), "the keys go on to count while the provider does not answer")
}

// A provider may have keys of kinds that are not known here. The others still count.
func TestUnknownKeys(t *testing.T) {
	t.Parallel()
	text, issue := issuer(t, "one")
	strange := `{"kty":"AKP","alg":"ML-DSA-65","kid":"two","pub":"AA"}`
	for keys, works := range map[string]bool{
		strings.Replace(text, `[`, `[`+strange+`,`, 1): true,
		`{"keys":[` + strange + `]}`:                   false,
		`{"keys":[]}`:                                  false,
	} {
		p := &provider{JWTProvider: &entry.JWTProvider{JSONWebKeySet: &entry.JSONWebKeySet{
			Local: &entry.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString([]byte(keys))}}}}
		r := httptest.NewRequest("GET", "/?access_token="+issue(nil), nil)
		require.Equal(t, works, p.check(r, r.Clone(r.Context()), nil) == nil, keys)
	}
}

// A good token does not let a bad one through to the service.
func TestSeveralTokens(t *testing.T) {
	t.Parallel()
	keys, issue := issuer(t, "one")
	_, strange := issuer(t, "two")
	good, bad := issue(nil), strange(nil)
	set := &entry.JSONWebKeySet{Local: &entry.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString([]byte(keys))}}
	for _, c := range []struct {
		header []string
		query  string
		works  bool
		left   string // of the query
	}{
		{[]string{"Bearer " + good}, "", true, ""},
		{[]string{"Basic x"}, "?access_token=" + good, true, "access_token=" + good},
		{[]string{"Bearer " + good}, "?access_token=" + bad, false, ""},
		{[]string{"Bearer " + bad}, "?access_token=" + good, false, ""},
		{[]string{"Bearer " + good, "Bearer " + good}, "", false, ""},
		{nil, "?access_token=" + good + "&a=b&access_token=" + bad, false, ""},
		{nil, "?access_token=" + bad + "&access_token=" + good, false, ""},
	} {
		p := &provider{JWTProvider: &entry.JWTProvider{JSONWebKeySet: set}}
		r := httptest.NewRequest("GET", "/"+c.query, nil)
		r.Header["Authorization"] = c.header
		out := r.Clone(r.Context())
		err := p.check(r, out, nil)
		require.Equal(t, c.works, err == nil, "%v: %v", c, err)
		if c.works {
			require.NotContains(t, out.Header.Get("Authorization"), "Bearer")
			require.Equal(t, len(c.header) > 0 && c.header[0] == "Basic x", out.Header["Authorization"] != nil)
			require.Equal(t, c.left, out.URL.RawQuery)
		}
	}
}
