//go:build system

package envoy

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// One Envoy is several API gateways, which have the settings of Consul 2.0.
func TestAPIGatewaySettings(t *testing.T) {
	t.Parallel()
	v := newLive(t)
	helpers := v.helpers()
	resolver := func(name, rest string) entry.Entry {
		return written(t, `{"Kind":"service-resolver","Name":"`+name+`",`+rest+`}`)
	}
	e := entries{{"service-resolver", "moved"}: resolver("moved", `"Redirect":{"Service":"a","ServiceSubset":"v2"}`),
		{"service-resolver", "a"}:    resolver("a", `"Subsets":{"v2":{"Filter":"Service.Meta.v == 2"}}`),
		{"service-resolver", "down"}: resolver("down", `"Failover":{"*":{"Service":"b"}}`)}
	v.at["down"] = state.Endpoint{Address: "127.0.0.1", Port: 1}
	to := []*state.Upstream{v.service("echo", e), v.service("a", e), v.service("b", e), v.upstream("moved", e),
		v.upstream("down", e)}
	own := &v.all[0].Registration.Config // all sidecars share the cluster local_app of the first one
	own.Config["protocol"], own.LocalServicePort, to[0].Chain.Protocol = "grpc", helpers.Port, "grpc"
	v.all[1].Registration.Config.Config["max_request_headers_kb"] = 96

	const plain = `"Protocol":"http"`
	target, all := `{"Target":{"URI":"`+helpers.String()+`"}`, routeText("all", "", ruleText("/", "a", ""))
	authz := extensionText("ext-authz", `"HttpService":`+target+`,"PathPrefix":"/authz"}`)
	asks := routeText("r", "", ruleText("/", "a", ""), ruleText("/on", "a", `"ExtAuthz":{"Enabled":true}`),
		ruleText("/off", "a", `"ExtAuthz":{"Enabled":false}`))
	_, named := v.writtenGateway("named", to, gatewayText(plain+`,"MaxRequestHeadersKB":2`, ""),
		`{"Kind":"proxy-defaults","Config":{"envoy_server_header_name":"shop"}}`,
		routeText("r", "", ruleText("/", "a", ""), ruleText("/moved", "moved", ""), ruleText("/down", "down", ""),
			`{"Matches":[{"Headers":[{"Match":"exact","Name":"x-stay","Value":"1","Invert":true}]}],`+
				`"Services":[{"Name":"a","Weight":0},{"Name":"b"}]}`))
	_, nameless := v.writtenGateway("nameless", to, gatewayText(plain, ""), all, `{"Kind":"proxy-defaults","Config":{`+
		`"envoy_server_header_name":"shop","envoy_suppress_envoy_headers":true,"max_request_headers_kb":96}}`)
	_, grpc := v.writtenGateway("grpc", to, gatewayText(`"Protocol":"grpc"`, ""), routeText("r", "", ruleText("/", "echo", "")))
	_, usually := v.writtenGateway("usually", to, gatewayText(plain, ""), asks, extendedText("usually", authz))
	_, seldom := v.writtenGateway("seldom", to, gatewayText(plain, `,"ExtAuthz":{"Enabled":false}`), asks,
		extendedText("seldom", authz))
	const unpaid = `{"StatPrefix":"pay","Mode":"disabled"}`
	_, processed := v.writtenGateway("processed", to, gatewayText(plain, ""), extendedText("processed",
		extensionText("ext-proc", `"MessageTimeout":"20s","HttpService":`+target+`,"Path":"/decide"}`),
		extensionText("ext-proc", `"MessageTimeout":"20s","StatPrefix":"pay","GrpcService":`+target+
			`},"Processing":{"Request":{"BodyMode":"BUFFERED","MaxBodyBytes":8192}}`)),
		routeText("r", "", ruleText("/", "a", ""), ruleText("/free", "a", `"ExtProc":[`+unpaid+`]`),
			ruleText("/unseen", "a", `"ExtProc":[`+unpaid+`,{"Mode":"disabled"}]`), ruleText("/body", "a",
				`"ExtProc":[{"StatPrefix":"pay","Mode":"override","Overrides":{"Processing":{"Request":{"HeadersMode":"SKIP"}}}}]`)))
	const sds = `"ClusterName":"local_ext_proc_pay"` // it leads to the helpers
	certified := func(server string) string {
		return routeText("own", `"b.example"`, `{"Services":[{"Name":"b","TLS":{"SDS":{`+server+`"CertResource":"b"}}}]}`)
	}
	_, secure := v.writtenGateway("secure", to, gatewayText(plain, `,"TLS":{"SDS":{`+sds+`,"CertResource":"all"}}`), all,
		certified(""))
	_, mixed := v.writtenGateway("mixed", to, gatewayText(plain, ""), all, certified(sds+","))
	v.start()

	long := func(kb int) string { return "X-Long: " + strings.Repeat("x", kb<<10) }
	for _, r := range []struct {
		at, path, sent string
		status         int
		body, header   string
	}{
		{named, "/", "X-Stay: 1", 200, "a /", "Server: shop"},
		{named, "/", "X-Stay: 2", 200, "b /", ""},
		{named, "/", "", 200, "a /", ""},
		{named, "/moved", "", 200, "a /moved", ""},
		{named, "/down", "", 200, "b /down", ""},
		{named, "/", long(1), 200, "a /", ""},
		{named, "/", long(3), 431, "", ""},
		{nameless, "/", long(70), 200, "a /", "Server: "},
		{usually, "/", "", 403, "", "Server: envoy"},
		{usually, "/", "Authorization: good", 200, "a /", ""},
		{usually, "/on", "", 403, "", ""},
		{usually, "/off", "", 200, "a /off", ""},
		{usually, "/off/../on", "", 403, "", ""},
		{seldom, "/", "", 200, "a /", ""},
		{seldom, "/on", "", 403, "", ""},
		{seldom, "/on", "Authorization: good", 200, "a /on", ""},
		{processed, "/", "", 402, "", ""},
		{processed, "/free", "", 200, "a /free", "Got-X-Seen: yes"},
		{processed, "/unseen", "", 200, "a /unseen", "Got-X-Seen: "},
		{processed, "/body", "", 200, "a /body", ""},
		{secure, "/", "", 0, "", ""},
		{mixed, "/", "", 200, "a /", ""},
	} {
		c := v.plain(r.at)
		status, body := c.get(r.path, strings.FieldsFunc(r.sent, func(c rune) bool { return c == '\n' })...)
		require.Equal(t, r.status, status, "%s %s %.20s: %s", r.at, r.path, r.sent, body)
		if status == 200 {
			require.Equal(t, r.body, body, "%s %.20s", r.path, r.sent)
		}
		name, value, _ := strings.Cut(r.header, ": ")
		require.Equal(t, value, c.answer.Get(name), "%s %s", r.path, name)
	}

	for _, r := range []struct{ at, host, certificate, body string }{{secure, "a.example", "all.example", "a /"},
		{secure, "b.example", "b.example", "b /"}, {mixed, "b.example", "b.example", "b /"}} {
		c := &caller{live: v, host: r.host, dial: func() (net.Conn, error) {
			return tls.Dial("tcp", r.at, &tls.Config{ServerName: r.host, InsecureSkipVerify: true})
		}}
		_, body := c.get("/")
		require.Equal(t, r.body, body)
		require.Equal(t, []string{r.certificate}, c.conn.(*tls.Conn).ConnectionState().PeerCertificates[0].DNSNames)
	}
	c := v.plain(mixed)
	c.host = "b.example"
	_, body := c.get("/")
	require.Equal(t, "a /", body, "a route with a certificate takes nothing in plain text")

	const message = "\x00\x00\x00\x00\x02hi"
	client := &http.Client{Transport: &http.Transport{Protocols: withoutTLS()}}
	defer client.CloseIdleConnections()
	answer, err := client.Post("http://"+grpc+"/shop.Echo/Say", "application/grpc", strings.NewReader(message))
	require.NoError(t, err)
	defer answer.Body.Close()
	echoed, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	require.Equal(t, []string{message, "0"}, []string{string(echoed), answer.Trailer.Get("Grpc-Status")})
}
