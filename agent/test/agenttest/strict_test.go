package agenttest

import (
	"bufio"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const strictResponses = "http_config { strict_responses = true }"

// askFields makes a request with a value for the header X-Concord-Fields.
func (a *Agent) askFields(fields, request, body string) string {
	method, path, _ := strings.Cut(request, " ")
	r := a.Do(time.Minute, method, path, body, "X-Concord-Fields", fields)
	require.True(a.w, r.OK(), "%s: %s", request, r.Body)
	return r.Body
}

func TestStrictResponses(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, a := w.recording(Spec{ACL: true, Config: "connect { enabled = true }"})
		a.Put("/v1/kv/k", "v")
		a.Put("/v1/agent/service/register", `{"Name": "web", "Port": 80, "Check": {"TTL": "1h", "Status": "passing"},
			"Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"DestinationName": "db", "LocalBindPort": 1}]}}}}`)
		a.Put("/v1/agent/service/register", `{"Name": "db", "Port": 81, "Connect": {"SidecarService": {}}}`)
		a.Put("/v1/config", `{"Kind": "terminating-gateway", "Name": "gw", "Services": [{"Name": "web"}]}`)
		a.Must("POST", "/v1/query", `{"Name": "q", "Service": {"Service": "web"}}`)
		token := a.create("/v1/acl/token", `{"Name": "named"}`)
		a.as(token.SecretID, "GET /v1/catalog/services", "")
		time.Sleep(70 * time.Second) // until the use of the token is recorded
		own := "GET /v1/acl/token/" + token.AccessorID
		calls := []struct{ field, request, body string }{
			{`"ModifyTime"`, "GET /v1/kv/k", ""},
			{`"ModifyTime"`, "GET /v1/kv/k?pretty", ""},
			{`"ModifyTime"`, "GET /v1/kv/?recurse", ""},
			{`"ModifyTime"`, "GET /v1/kv/?recurse&pretty", ""},
			{`"ModifyTime"`, "GET /v1/kv/?recurse&since=0", ""},
			{`"ModifyTime"`, "PUT /v1/txn", `[{"KV": {"Verb": "get", "Key": "k"}}]`},
			{`"ModifyTime"`, "PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "other"}}]`},
			{`"StatusSince"`, "PUT /v1/txn",
				`[{"Check": {"Verb": "get", "Check": {"Node": "` + a.Name + `", "CheckID": "service:web"}}}]`},
			{`"StatusSince"`, "GET /v1/health/service/web", ""},
			{`"StatusSince"`, "GET /v1/health/service/web?cached", ""},
			{`"StatusSince"`, "GET /v1/health/connect/web", ""},
			{`"StatusSince"`, "GET /v1/health/checks/web", ""},
			{`"StatusSince"`, "GET /v1/health/state/any", ""},
			{`"StatusSince"`, "GET /v1/query/q/execute", ""},
			{`"StatusSince"`, "GET /v1/internal/ui/nodes", ""},
			{`"LastUsedTime"`, "GET /v1/acl/tokens", ""},
			{`"LastUsedTime"`, own, ""},
			{`"LastUsedTime"`, own + "?expanded", ""},
			{`"Name"`, own, ""},
			{`"DaysRemaining"`, "GET /v1/connect/ca/roots", ""},
			{`"DaysRemaining"`, "GET /v1/agent/connect/ca/roots", ""},
			{`"ConnectedWith`, "GET /v1/internal/ui/gateway-services-nodes/gw", ""},
			{`"ConnectedWith`, "GET /v1/internal/ui/service-topology/web?kind=", ""},
		}
		for _, at := range c.Agents() {
			for _, call := range calls {
				require.Contains(w, at.askFields("", call.request, call.body), call.field, call.request)
			}
			at.Config = append(at.Config, strictResponses)
			at.run("reload")
			for _, call := range calls {
				require.NotContains(w, at.askFields("", call.request, call.body), call.field, call.request)
				require.Contains(w, at.askFields("all", call.request, call.body), call.field, call.request)
			}
		}
		require.Contains(w, a.run("acl", "token", "list"), "Last Used Time:")
		require.NotContains(w, a.run("watch", "-type=key", "-key=k"), "ModifyTime", "its output is for other programs")
	})
}

// Clients that wait together, in parked queries or in streams, each get their own form. Watches get the strict one.
func TestStrictResponsesOfClientsThatWait(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{Config: strictResponses})
		a.Put("/v1/kv/k", "old")
		path := "/v1/kv/k?index=" + a.Must("GET", "/v1/kv/k", "").Index()
		forms, bodies := []string{"", "all"}, make([]string, 40)
		var waiting sync.WaitGroup
		for i := range bodies {
			waiting.Go(func() { bodies[i] = a.Do(time.Minute, "GET", path, "", "X-Concord-Fields", forms[i%2]).Body })
		}
		time.Sleep(5 * time.Second)
		a.Put("/v1/kv/k", "new")
		waiting.Wait()

		for _, fields := range forms {
			req, err := http.NewRequest("GET", a.URL("/v1/stream?read=/v1/kv/k"), nil)
			require.NoError(w, err)
			req.Header.Set("X-Concord-Fields", fields)
			resp, err := a.HTTP.Do(req)
			require.NoError(w, err)
			defer resp.Body.Close() // so that the next stream finds this one's feed
			lines := bufio.NewScanner(resp.Body)
			for lines.Scan() && !strings.HasPrefix(lines.Text(), "data:") {
			}
			bodies = append(bodies, lines.Text())
		}

		handled := make(chan string, 1)
		url := serveHTTP(w, func(_ http.ResponseWriter, r *http.Request) {
			line, _ := bufio.NewReader(r.Body).ReadString('\n')
			handled <- line
		})
		a.Config = append(a.Config,
			`watches = [{ type = "key", key = "k", handler_type = "http", http_handler_config { path = "`+url+`" } }]`)
		a.run("reload")
		for i, body := range append(bodies, <-handled) {
			require.Contains(w, body, `"bmV3"`, i)
			require.Equal(w, forms[i%2] == "all", strings.Contains(body, "ModifyTime"), i)
		}
	})
}
