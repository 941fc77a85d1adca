package command

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/internal/test/freeport"
)

const (
	oneMethod = `{"Name":"ci","Type":"jwt","DisplayName":"CI","MaxTokenTTL":"1h0m0s",` +
		`"Config":{"b":1,"a":2},"CreateIndex":7,"ModifyIndex":8}`
	oneRule = `{"ID":"43cb72df-0000-4000-8000-000000000001","AuthMethod":"ci","Description":"d",` +
		`"BindType":"role","BindName":"r",` +
		`"Selector":"s","CreateIndex":7,"ModifyIndex":8}`
)

func TestAuthMethodsAndRules(t *testing.T) {
	t.Parallel()
	const method, rule = "/v1/acl/auth-method", "/v1/acl/binding-rule"
	const id = "43cb72df-0000-4000-8000-000000000001"
	const shownMethod = "Name:          ci\nType:          jwt\nDisplayName:   CI\nDescription:   \n" +
		"MaxTokenTTL:   1h0m0s\n"
	const shownRule = "AuthMethod:   ci\nDescription:  d\nBindType:     role\nBindName:     r\nSelector:     s\n"
	for args, c := range map[string]struct {
		answers map[string]string
		code    int
		out     string
		asked   string
	}{
		"acl auth-method read -name ci -meta": {map[string]string{"GET " + method + "/ci": oneMethod}, 0,
			shownMethod + "Create Index:  7\nModify Index:  8\nConfig:\n{\n  \"a\": 2,\n  \"b\": 1\n}\n", ""},
		"acl auth-method list": {map[string]string{"GET " + method + "s": "[" + oneMethod + "]"}, 0,
			"ci:\n   Type:         jwt\n   DisplayName:  CI\n   Description:  \n\n", ""},
		"acl auth-method read -name no":    {nil, 1, "Auth method not found with name \"no\"\n", ""},
		"acl auth-method list -format=xml": {nil, 1, "Unknown format: xml\n", ""},
		"acl auth-method delete -name ci": {map[string]string{"DELETE " + method + "/ci": "true"}, 0,
			"Auth method \"ci\" deleted successfully\n", ""},
		"acl auth-method create -name=a -type=jwt -config=@none": {nil, 1,
			"Error loading configuration file: Failed to read file: open none: no such file or directory\n", ""},
		"acl auth-method create -name=a -type=jwt -kubernetes-host=h": {nil, 1,
			"The flags -kubernetes-* are only for auth methods of the type kubernetes\n", ""},
		"acl auth-method create -name=ci -type=kubernetes -kubernetes-host=h -kubernetes-service-account-jwt=j": {
			map[string]string{"PUT " + method: oneMethod}, 0, shownMethod + "Config:\n{\n  \"a\": 2,\n  \"b\": 1\n}\n",
			"PUT " + method + ` {"Name":"ci","Type":"kubernetes","Config":{"Host":"h",` +
				`"ServiceAccountJWT":"j"},"CreateIndex":0,"ModifyIndex":0}`},
		"acl binding-rule read -id 43cb": {map[string]string{"GET " + rule + "s": "[" + oneRule + "]",
			"GET " + rule + "/" + id: oneRule}, 0,
			"ID:           " + id + "\n" + shownRule + "\n", ""},
		"acl binding-rule read -id 5": {map[string]string{"GET " + rule + "s": "[" + oneRule + "]"}, 1,
			"Error determining binding rule ID: No such rule ID with prefix: 5\n", ""},
		"acl binding-rule update -id " + id + " -selector x": { // what kind of rule it is stays as it was
			map[string]string{"GET " + rule + "/" + id: oneRule, "PUT " + rule + "/" + id: oneRule}, 0,
			"ID:           " + id + "\n" + shownRule + "\n", "PUT " + rule + "/" + id + " " + strings.Replace(oneRule, `"s"`,
				`"x"`, 1)},
		"acl binding-rule create -method=m -bind-name=x -bind-vars=colour=red": {nil, 1,
			"Unknown variable in -bind-vars: colour. The only one is name\n", ""},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			a := &agent{answers: c.answers}
			code, out, errs := run(t, a, "", strings.Fields(args)...)
			require.Equal(t, c.code, code, errs)
			require.Equal(t, c.out, out+errs)
			if c.asked != "" {
				_, want, _ := strings.Cut(c.asked, "{")
				_, got, _ := strings.Cut(a.asked[len(a.asked)-1], "{")
				require.JSONEq(t, "{"+want, "{"+got)
			}
		})
	}
}

// Only this user may read the secret of the new token, even if others could read the file before.
func TestLoginWritesASecret(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	proof, sink := filepath.Join(dir, "jwt"), filepath.Join(dir, "sink")
	require.NoError(t, os.WriteFile(proof, []byte(" proof\n"), 0o600))
	require.NoError(t, os.WriteFile(sink, []byte("old"), 0o644))
	a := &agent{answers: map[string]string{"POST /v1/acl/login": `{"SecretID":"s3cret"}`}}
	code, out, errs := run(t, a, "", "login", "-method=ci", "-bearer-token-file", proof, "-token-sink-file", sink,
		"-meta=a=b")
	require.Zero(t, code, errs)
	require.Empty(t, out)
	require.Equal(t, `POST /v1/acl/login {"AuthMethod":"ci","BearerToken":"proof","Meta":{"a":"b"}}`, a.asked[0])
	secret, err := os.ReadFile(sink)
	require.NoError(t, err)
	require.Equal(t, "s3cret", string(secret))
	info, err := os.Stat(sink)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 2)
}

// browserLogin is an agent, a provider and a browser. A person logs in as soon as the command asks where.
type browserLogin struct {
	t     *testing.T
	query string // what the provider says to the command
	body  map[string]string
}

func (b *browserLogin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.body = map[string]string{}
	if err := json.NewDecoder(r.Body).Decode(&b.body); err != nil {
		b.t.Error(err)
	}
	if r.URL.Path == "/v1/acl/oidc/callback" {
		_, _ = w.Write([]byte(`{"SecretID":"s3cret"}`))
		return
	}
	_, _ = w.Write([]byte(`{"AuthURL":"https://id.example/auth"}`))
	back := b.body["RedirectURI"] + "?" + b.query
	go func() {
		resp, err := http.Get(back)
		if err == nil {
			err = resp.Body.Close()
		}
		if err != nil {
			b.t.Error(err)
		}
	}()
}

func TestLoginWithABrowser(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]string{url.Values{"state": {"a"}, "code": {"b"}}.Encode(): "",
		"error=denied&error_description=you": "Error logging in: the OIDC provider rejected the login: denied you\n"} {
		b := &browserLogin{t: t, query: query}
		server := httptest.NewServer(b)
		ui := new(clitest.UI)
		c := Commands(ui)["login"]
		port, err := freeport.Find()
		require.NoError(t, err)
		sink := filepath.Join(t.TempDir(), "sink")
		code := c.Run([]string{"-http-addr", server.URL, "-method=sso", "-type=oidc", "-token-sink-file", sink,
			"-oidc-callback-listen-addr", fmt.Sprint("127.0.0.1:", port)})
		require.Equal(t, want, ui.Stderr())
		require.Contains(t, ui.Stdout(), "https://id.example/auth")
		if want == "" {
			require.Zero(t, code)
			require.Equal(t, "a b", b.body["State"]+" "+b.body["Code"])
			require.NotEmpty(t, b.body["ClientNonce"])
			require.FileExists(t, sink)
		}
		server.Close()
	}
}

func TestLoginLeavesNoTokenBehind(t *testing.T) {
	t.Parallel()
	const id = "43cb72df-0000-4000-8000-000000000001"
	dir := t.TempDir()
	proof := filepath.Join(dir, "jwt")
	require.NoError(t, os.WriteFile(proof, []byte("proof"), 0o600))
	a := &agent{answers: map[string]string{"POST /v1/acl/login": `{"AccessorID":"` + id + `","SecretID":"s3cret"}`,
		"POST /v1/acl/logout": "500!no disk", "DELETE /v1/acl/token/" + id: "true"}}
	login := func(sink string, want int) string {
		code, _, errs := run(t, a, "", "login", "-method=ci", "-bearer-token-file", proof, "-token-sink-file", sink)
		require.Equal(t, want, code, errs)
		require.NotContains(t, errs, "s3cret")
		return errs
	}
	login(filepath.Join(proof, "sink"), 1)
	require.Empty(t, a.asked)
	login(filepath.Join(dir, "a", "b", "sink"), 0)
	require.FileExists(t, filepath.Join(dir, "a", "b", "sink"))

	_, advice, _ := strings.Cut(login(filepath.Join(dir, "a"), 1), "Delete it with: ")
	require.Equal(t, "POST /v1/acl/logout", a.asked[len(a.asked)-1])
	words := strings.Fields(advice)
	code, _, errs := run(t, a, "", append(words[1:4], words[5:]...)...) // Each run has another -http-addr.
	require.Zero(t, code, errs)
}
