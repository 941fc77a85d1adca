package httpapi

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/level"
)

// What a proxy would refuse never gets to the servers. Editors hear of it, too. An old entry that has it can still be
// written again and deleted, and so can parts of it.
func TestWhatProxiesRefuse(t *testing.T) {
	t.Parallel()
	const permission = `"Permissions":[{"Action":"allow","HTTP":{"Header":[{"Name":"a\nb","Present":true}]}}]`
	old := &catalog.ConfigEntry{Kind: "service-intentions", Name: "web", Text: `{"Kind":"service-intentions",` +
		`"Name":"web","Sources":[{"Name":"old",` + permission + `},{"Name":"a","Action":"allow"}]}`}
	for _, c := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"PUT /v1/config", `{"Kind":"service-router","Name":"a","Routes":[{"Destination":{"RequestHeaders":{"Set":{":path":` +
			`"/"}}}}]}`, 400, `Routes[0].Destination.RequestHeaders.Set[":path"]: proxies would refuse it`},
		{"PUT /v1/config", `{"Kind":"service-router","Name":"a","Routes":[{"Match":{"HTTP":{"Methods":["PURGE"]}}}]}`, 200,
			`true`},
		{"PUT /v1/config", `{"Kind":"ingress-gateway","Name":"a","TLS":{"Enabled":true},"Listeners":[{"Port":1,"Protocol":"http",` +
			`"Services":[{"Name":"web","Hosts":["*"]}]}]}`, 200, `true`},
		{"PUT /v1/config", `{"Kind":"service-resolver","Name":"a","LoadBalancer":{"Policy":"least_request",` +
			`"LeastRequestConfig":{"ChoiceCount":1}}}`, 200, `true`},
		{"PUT /v1/config", old.Text, 200, `true`},
		{"POST /v1/internal/ui/proofread?language=entry", `{"Kind":"jwt-provider","Name":"a","JSONWebKeySet":{"Local":` +
			`{"JWKS":"e30="}}}`, 200, `JSONWebKeySet.Local.JWKS: proxies would refuse it`},
		{"PUT /v1/connect/intentions/exact?source=a&destination=web", `{` + permission + `}`, 400,
			`Permissions[0].HTTP.Header[0].Name: proxies would refuse it`},
		{"PUT /v1/connect/intentions/exact?source=old&destination=web", `{` + permission + `}`, 200, `true`},
		{"PUT /v1/connect/intentions/exact?source=b&destination=web", `{"Action":"deny"}`, 200, `true`},
		{"PUT /v1/connect/intentions/exact?source=OLD&destination=web", `{"Action":"deny"}`, 500, `the same service as`},
		{"DELETE /v1/connect/intentions/exact?source=old&destination=web", ``, 200, `true`},
		{"DELETE /v1/config/service-intentions/web", ``, 200, `{}`},
	} {
		f := &fake{respond: func(r *wire.Request) *wire.Response {
			if r.Read != nil {
				return &wire.Response{Answer: &catalog.Answer{Value: []*catalog.ConfigEntry{old}}}
			}
			require.Contains(t, []string{`true`, `{}`}, c.want, "it got through")
			return &wire.Response{Result: &catalog.Result{OK: true}}
		}}
		method, path, _ := strings.Cut(c.request, " ")
		w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, f, method, path, c.body)
		require.Equal(t, c.status, w.Code, "%s: %s", c.request, w.Body)
		require.Contains(t, w.Body.String(), c.want)
	}
}

// A write or deletion whose condition does not hold succeeds if the entry is already as the client wants it. An empty
// condition is none.
func TestConditionsOfEntries(t *testing.T) {
	t.Parallel()
	there, err := catalog.NewConfigEntry(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "web"},
		Protocol: "http"})
	require.NoError(t, err)
	for _, c := range []struct{ request, body, want string }{
		{"PUT /v1/config?cas=7", there.Text, "true"},
		{"PUT /v1/config?cas=7", `{"Kind":"service-defaults","Name":"web","Protocol":"grpc"}`, "false"},
		{"PUT /v1/config?cas=7", `{"Kind":"service-defaults","Name":"absent","Protocol":"http"}`, "false"},
		{"PUT /v1/config?cas=", there.Text, "true"},
		{"DELETE /v1/config/service-defaults/absent?cas=7", "", "true"},
		{"DELETE /v1/config/service-defaults/web?cas=7", "", "false"},
		{"DELETE /v1/config/service-defaults/web?cas=", "", "{}"},
	} {
		f := &fake{respond: func(r *wire.Request) *wire.Response {
			if r.Read == nil {
				cmd, err := wire.DecodeCommand(r.Command)
				require.NoError(t, err)
				w, _ := cmd.(*catalog.WriteConfigEntry)
				d, _ := cmd.(*catalog.DeleteConfigEntry)
				return &wire.Response{Result: &catalog.Result{OK: w != nil && !w.CAS || d != nil && !d.CAS}}
			}
			list := []*catalog.ConfigEntry{}
			if r.Read.Query.(*catalog.ConfigEntriesQuery).Name == there.Name {
				list = append(list, there)
			}
			return &wire.Response{Answer: &catalog.Answer{Value: list}}
		}}
		method, path, _ := strings.Cut(c.request, " ")
		w := serveFor(t.Context(), Config{}, f, method, path, c.body)
		require.Equal(t, 200, w.Code, "%s: %s", c.request, w.Body)
		require.Equal(t, c.want, strings.TrimSpace(w.Body.String()), c.request)
	}
}

// Only a change that needs AnyBehindTCP has it. Each attempt has a receipt of its own.
func TestProtocolBehindTCPListener(t *testing.T) {
	t.Parallel()
	const mismatch = `service "web" has protocol "http", which does not match defined listener protocol `
	const defaults = `{"Kind":"service-defaults","Name":"web","Protocol":"http"}`
	for _, c := range []struct {
		request, body, refusal string
		status, attempts       int
	}{
		{"PUT /v1/config", defaults, "", 200, 1},
		{"PUT /v1/config", defaults, mismatch + `"tcp"`, 200, 2},
		{"PUT /v1/config", defaults, mismatch + `"grpc"`, 500, 1},
		{"PUT /v1/config", `{"Kind":"ingress-gateway","Name":"in"}`, mismatch + `"tcp"`, 500, 1},
		{"DELETE /v1/config/service-defaults/web", "", mismatch + `"tcp"`, 200, 2},
	} {
		attempts := map[wire.WriteID]bool{}
		f := &fake{respond: func(r *wire.Request) *wire.Response {
			attempts[r.Write.ID] = true
			if wire.CommandKind(r.Command) > level.Oldest || c.refusal == "" {
				return &wire.Response{Result: &catalog.Result{OK: true}}
			}
			return &wire.Response{Result: &catalog.Result{Err: c.refusal}}
		}}
		method, path, _ := strings.Cut(c.request, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(c.body))
		r.Header.Set(call.KeyHeader, "key")
		New(Config{}, f, hclog.NewNullLogger()).ServeHTTP(w, r)
		require.Equal(t, c.status, w.Code, "%v: %s", c, w.Body)
		require.Len(t, attempts, c.attempts, c)
	}
}

// Official clients read the TTL of a cookie as a number, and send the entry back as they got it.
func TestEntriesAreShownAsClientsReadThem(t *testing.T) {
	t.Parallel()
	var stored catalog.ConfigEntry
	f := &fake{respond: func(r *wire.Request) *wire.Response {
		if r.Read != nil {
			return &wire.Response{Answer: &catalog.Answer{Value: []*catalog.ConfigEntry{&stored}}}
		}
		cmd, err := wire.DecodeCommand(r.Command)
		require.NoError(t, err)
		stored = cmd.(*catalog.WriteConfigEntry).Entry
		return &wire.Response{Result: &catalog.Result{OK: true}}
	}}
	body := `{"Kind":"service-resolver","Name":"web","ConnectTimeout":"3s","LoadBalancer":{"Policy":"maglev",` +
		`"HashPolicies":[{"Field":"cookie","FieldValue":"\"TTL\":\"1s\"","CookieConfig":{"TTL":"20ms"}}]},` +
		`"Meta":{"TTL":"1s"}}`
	for range 2 {
		require.Equal(t, 200, serveFor(t.Context(), Config{}, f, "PUT", "/v1/config", body).Code)
		require.Contains(t, stored.Text, `"CookieConfig":{"TTL":"20ms"}`, "earlier releases read it")
		body = serveFor(t.Context(), Config{}, f, "GET", "/v1/config/service-resolver/web", "").Body.String()
		require.Contains(t, body, `"CookieConfig":{"TTL":20000000}`)
		require.Contains(t, body, `"Meta":{"TTL":"1s"}`)
		require.Contains(t, body, `"FieldValue":"\"TTL\":\"1s\""`)
	}
}
