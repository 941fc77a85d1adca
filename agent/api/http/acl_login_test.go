package httpapi

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/test/cost"
)

// methodServer has an auth method "m" with a rule, and refuses every proof.
type methodServer struct {
	fake
	code  wire.Code // of the answer to a proof
	proof *wire.Proof
	wrote catalog.Command
}

const (
	someRule   = "11111111-2222-4333-8444-555555555555"
	somePublic = `-----BEGIN PUBLIC KEY-----\n` +
		`MCowBQYDK2VwAyEAO2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik=\n-----END PUBLIC KEY-----\n`
)

func (s *methodServer) As(string) endpoint.Agent { return s }

func (s *methodServer) Do(_ context.Context, req *wire.Request) *wire.Response {
	if req.Command != nil {
		s.wrote, _ = wire.DecodeCommand(req.Command)
		switch c := s.wrote.(type) {
		case *catalog.WriteAuthMethod:
			return wroteRecord([]*catalog.AuthMethod{&c.Method})
		case *catalog.WriteBindingRule:
			return wroteRecord([]*catalog.BindingRule{&c.Rule})
		}
		return written
	}
	if p, ok := req.Procedure.(*wire.Login); ok {
		s.proof = p.Proof
	}
	if req.Procedure != nil {
		return &wire.Response{Code: s.code, Err: "the proof is bad"}
	}
	m := &catalog.AuthMethod{Name: "m", Type: "jwt",
		Config: `{"JWTValidationPubKeys": ["` + somePublic + `"], "ClaimMappings": {"a": "a"}}`}
	if _, ok := req.Read.Query.(*catalog.AuthMethodsQuery); ok {
		return answer([]*catalog.AuthMethod{m})
	}
	return answer([]*catalog.BindingRule{{ID: someRule, AuthMethod: "m", BindType: "role", BindName: "r"}})
}

func wroteRecord(list any) *wire.Response {
	return &wire.Response{Result: &catalog.Result{OK: true, Record: &catalog.Answer{Value: list}}}
}

func tryLogin(t testing.TB, s *methodServer, method, path, body string) (int, string) {
	w := serveFor(t.Context(), Config{Config: endpoint.Config{ACLs: true}}, s, method, path, body)
	return w.Code, w.Body.String()
}

// What is wrong with a proof is an error of 500, as in Consul. What is wrong with the permissions is 403.
func TestProofsThatAreRefused(t *testing.T) {
	t.Parallel()
	for code, want := range map[wire.Code]int{wire.Refused: 500, wire.Denied: 403, wire.Busy: 429, wire.NoLeader: 500} {
		s := &methodServer{code: code}
		status, _ := tryLogin(t, s, http.MethodPost, "/v1/acl/login", `{"AuthMethod":"m","BearerToken":"x","Meta":{"a":"b"}}`)
		require.Equal(t, want, status)
		require.Equal(t, "x", s.proof.Bearer)
		require.NotEqual(t, s.proof.AccessorID, s.proof.SecretID)
	}
	s := &methodServer{}
	long := strings.Repeat("x", maxProof)
	for body, want := range map[string]int{`{"AuthMethod":"m","BearerToken":"` + long + `"}`: 413,
		`{"Meta":{"a":"b",` + strings.TrimSuffix(manyPairs(), ",") + `}}`: 400} {
		status, text := tryLogin(t, s, http.MethodPost, "/v1/acl/login", body)
		require.Equal(t, want, status, text)
	}
	require.Nil(t, s.proof)
}

func manyPairs() string {
	var b strings.Builder
	for i := range maxMeta {
		b.WriteString(`"` + strings.Repeat("k", i+2) + `":"v",`)
	}
	return b.String()
}

// A rule that is changed keeps its auth method, and its names are checked against the claims of that.
func TestRulesAreChecked(t *testing.T) {
	t.Parallel()
	s := &methodServer{}
	status, text := tryLogin(t, s, http.MethodPut, "/v1/acl/binding-rule/"+someRule,
		`{"BindType":"service","BindName":"${value.a}"}`)
	require.Equal(t, 200, status, text)
	require.Equal(t, "m", s.wrote.(*catalog.WriteBindingRule).Rule.AuthMethod)
	status, text = tryLogin(t, s, http.MethodPut, "/v1/acl/binding-rule/"+someRule,
		`{"BindType":"service","BindName":"${value.b}"}`)
	require.Equal(t, 500, status)
	require.Contains(t, text, "unknown variable accessed: value.b")
}

// Strangers can send any body to log in, and administrators any settings. Nothing of that is expensive.
func FuzzLoginBodies(f *testing.F) {
	f.Add(uint8(0), `{"AuthMethod":"m","BearerToken":"a.b.c","Meta":{"a":"b"}}`)
	f.Add(uint8(1), `{"AuthMethod":"m","RedirectURI":"http://a","ClientNonce":"n"}`)
	f.Add(uint8(2), `{"AuthMethod":"m","State":"s","Code":"c","ClientNonce":"n"}`)
	f.Add(uint8(3), `{"Name":"m","Type":"jwt","MaxTokenTTL":"1h","Config":{"JWTValidationPubKeys":["`+somePublic+`"]}}`)
	f.Add(uint8(4),
		`{"AuthMethod":"m","BindType":"service","BindName":"a-${value.a}","Selector":"value.a matches \"(a|b)*\""}`)
	routes := []string{"POST /v1/acl/login", "POST /v1/acl/oidc/auth-url", "POST /v1/acl/oidc/callback",
		"PUT /v1/acl/auth-method",
		"PUT /v1/acl/binding-rule"}
	f.Fuzz(func(t *testing.T, which uint8, body string) {
		method, path, _ := strings.Cut(routes[int(which)%len(routes)], " ")
		s := &methodServer{code: wire.Refused}
		cost.Below(t, func() {
			status, text := tryLogin(t, s, method, path, body)
			if status == 200 {
				require.True(t, json.Valid([]byte(text)), "%s", text)
			}
		})
	})
}

const maxProof = 64 << 10 // as in package endpoint

const maxMeta = 64 // as in package endpoint
