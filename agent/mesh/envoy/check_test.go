package envoy

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/authority"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
	"concord/internal/test/cost"
	"concord/internal/test/need"
)

// written is an entry as a client writes it.
func written(t testing.TB, text string) entry.Entry {
	t.Helper()
	e, err := entrytext.JSON([]byte(text))
	require.NoError(t, err, text)
	require.NoError(t, entry.Finish(e), text)
	return e
}

func of(kind, fields string) string { return `{"Kind":"` + kind + `","Name":"a",` + fields + `}` }

// extending is a service whose proxies have an extension.
func extending(name, arguments string) string {
	return of("service-defaults", `"EnvoyExtensions":[{"Name":"`+name+`","Arguments":{`+arguments+`}}]`)
}

// requiringFunction is a service whose callers must reach a function at AWS.
func requiringFunction(arn string) string {
	return strings.Replace(extending(lambdaExtension, `"ARN":"`+arn+`"`), `"Arguments"`, `"Required":true,"Arguments"`, 1)
}

// patching is a service whose proxy gets a patch for what it has for its calls.
func patching(kind, op, path, value string) string {
	return extending("builtin/property-override", fmt.Sprintf(`"Patches":[{"Op":%q,"Path":%q,"Value":%s,`+
		`"ResourceFilter":{"ResourceType":%q,"TrafficDirection":"outbound"}}]`, op, path, value, kind))
}

// logTo is a list of access logs with one file.
func logTo(path string) string {
	return `[{"name":"f","typed_config":{"@type":"type.googleapis.com/envoy.extensions.access_loggers.file.v3.` +
		`FileAccessLog","path":"` + path + `"}}]`
}

func routing(destination string) string {
	return of("service-router", `"Routes":[{},{"Match":{"HTTP":{"PathPrefix":"/old"}},"Destination":{`+destination+`}}]`)
}

func denying(path string) string {
	return of("service-intentions", `"Sources":[{"Name":"b","Permissions":[{"Action":"deny","HTTP":{`+path+`}}]}]`)
}

// Proxies would refuse these, or not do what their author wants. The error names the field.
func TestRefusedEntries(t *testing.T) {
	t.Parallel()
	const patches = `"Patches":[{"Op":"add","Path":"/a","Value":1,"ResourceFilter":{"ResourceType":"cluster",` +
		`"TrafficDirection":"outbound"}}]`
	for _, c := range []struct{ text, want string }{
		{routing(`"RequestHeaders":{"Set":{"x":"1",":path":"/"}}`), `Routes[1].Destination.RequestHeaders.Set[":path"]: `},
		{routing(`"RequestHeaders":{"Remove":["a","Host"]}`), `Routes[1].Destination.RequestHeaders.Remove[1]: `},
		{routing(`"ResponseHeaders":{"Add":{"Host":"a"}}`), `Routes[1].Destination.ResponseHeaders.Add["Host"]: `},
		{routing(`"RequestHeaders":{"Set":{"content-length":"5"}}`), `RequestHeaders.Set["content-length"]: `},
		{routing(`"ResponseHeaders":{"Add":{"Transfer-Encoding":"x"}}`), `it controls message framing`},
		{routing(`"ResponseHeaders":{"Add":{"a b":"a"}}`), `it is not a valid header name`},
		{routing(`"RequestHeaders":{"Add":{"a":"%PROTOCAL%"}}`), `Envoy has no operator %PROTOCAL%. Do you mean PROTOCOL?`},
		{routing(`"RequestHeaders":{"Add":{"a":"%REQ%"}}`), `write it like %REQ(user-agent?x-client):20%`},
		{routing(`"RequestHeaders":{"Add":{"a":"%PROTOCOL(a)%"}}`), `write it like %PROTOCOL%`},
		{routing(`"RequestHeaders":{"Add":{"a":"%REQ(a?b?c)%"}}`), `write it like %REQ(user-agent?x-client):20%`},
		{of("service-router", `"Routes":[{"Match":{"HTTP":{"PathRegex":"("}}}]`), `Routes[0].Match.HTTP.PathRegex: `},
		{of("service-splitter", `"Splits":[{"Weight":60,"ServiceSubset":"v"},{"Weight":40,"ResponseHeaders":{"Set":`+
			`{":status":"1"}}}]`), `Splits[1].ResponseHeaders.Set[":status"]: `},
		{of("service-splitter", `"Splits":[{"Weight":150},{"Weight":-50,"ServiceSubset":"v"}]`), `Splits[0].Weight: `},
		{of("http-route", `"Rules":[{"Services":[{"Name":"a","Filters":{"Headers":[{"Set":{":path":"/"}}]}}]}]`),
			`Rules[0].Services[0].Filters.Headers[0].Set[":path"]: `},
		{of("http-route", `"Hostnames":["a.com","A.com"],"Rules":[{"Services":[{"Name":"a"}]}]`), `Hostnames[0]: `},
		{of("ingress-gateway", `"Listeners":[{"Port":8080,"Protocol":"http","Services":[{"Name":"a","Hosts":["a.com"]},`+
			`{"Name":"b","Hosts":["b.com","A.com"]}]}]`), `the domain "A.com"`},
		{of("api-gateway", `"Listeners":[{"Name":"a","Port":8080,"Protocol":"http","Hostname":"a.com"},`+
			`{"Name":"b","Port":8080,"Protocol":"http","Hostname":"A.com"}]`), `Listeners[0].Hostname: `},
		{of("service-intentions", `"Sources":[{"Name":"b","Permissions":[{"Action":"deny","HTTP":{"Header":[{"Name":"a\nb",`+
			`"Present":true}]}}]}]`), `Sources[0].Permissions[0].HTTP.Header[0].Name: `},
		{of("service-intentions", `"Sources":[{"Name":"b","Action":"allow"},{"Name":"B","Action":"deny"}]`),
			`"b" and "B" are the same service`},
		{denying(`"PathExact":"/a?b"`), `write "/a"`},
		{denying(`"PathExact":"/b/./c"`), `Sources[0].Permissions[0].HTTP.PathExact: `},
		{denying(`"PathPrefix":"/a/../b"`), `write "/b"`},
		{of("jwt-provider", `"JSONWebKeySet":{"Remote":{"URI":"https://a:99999/k"}}`), `JSONWebKeySet.Remote.URI: `},
		{of("jwt-provider", `"JSONWebKeySet":{"Local":{"JWKS":"e30="}}`), `JSONWebKeySet.Local.JWKS: `},
		{of("jwt-provider", `"JSONWebKeySet":{"Remote":{"URI":"https://a/","JWKSCluster":{"DiscoveryType":"EDS"}}}`),
			`JSONWebKeySet.Remote.JWKSCluster`},
		{of("file-system-certificate", `"PrivateKey":"/k"`), `value length must be at least 1`},
		{`{"Kind":"proxy-defaults","Config":{"envoy_dns_discovery_type":"x","envoy_local_cluster_json":"{"}}`,
			`Config["envoy_local_cluster_json"]: `},
		{`{"Kind":"proxy-defaults","AccessLogs":{"Enabled":true,"TextFormat":"%FOO%"}}`, `AccessLogs.TextFormat: `},
		{`{"Kind":"proxy-defaults","AccessLogs":{"Enabled":true,"TextFormat":"%ENVIRONMENT()%"}}`,
			`AccessLogs.TextFormat: `},
		{of("service-defaults", `"Destination":{"Addresses":["a.com","A.com"],"Port":443}`), `Destination.Addresses`},

		{extending("builtin/ext-authz", `"Config":{"GrpcServise":{}}`), `EnvoyExtensions[0].Arguments["Config"]` +
			`["GrpcServise"]: proxies would refuse it: the extension builtin/ext-authz of a: it has no argument ` +
			`Config.GrpcServise`},
		{extending("builtin/ext-authz", ``), `it has neither a GrpcService nor an HttpService`},
		{extending("builtin/lua", `"Listener":"inbound"`), `it needs the argument Script`},
		{extending("builtin/lua", `"Script":"x","ProxyType":"proxy"`), `there is no ProxyType proxy`},
		{extending("builtin/lua", `"Script":"x","Listener":"in"`), `there is no ListenerType in`},
		{of("service-defaults", `"Protocol":"tcp","EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"Script":"x"}}]`),
			`no listener matches it`},
		{extending("builtin/wasm", `"Protocol":"http"`), `it has no code`},
		{extending("builtin/aws/lambda", `"Region":"r"`), `it needs the argument ARN`},
		{requiringFunction("a:b:c:d"), `"a:b:c:d" is not the ARN of a function`},
		{requiringFunction("some-arn"), `the function's region or target cannot be determined`},
		{extending("builtin/otel-access-logging", `"Config":{}`), `it has no GrpcService`},
		{extending("builtin/property-override", `"Patches":[{"Path":"/a"}]`), `there is no ResourceType ""`},
		{extending("builtin/property-override", patches), `Cluster has no field "a"`},
		{`{"Kind":"mesh","TLS":{"Incoming":{"TLSMaxVersion":"TLSv1_2"},"Outgoing":{"TLSMinVersion":"TLSv1_3"}}}`,
			`one side wants at least TLSv1_3, and the other one has at most TLSv1_2`},
		{`{"Kind":"mesh","TLS":{"Incoming":{"TLSMaxVersion":"TLSv1_1"}}}`, `at most TLSv1_1`},
		{`{"Kind":"mesh","TLS":{"Incoming":{"TLSMaxVersion":"TLSv1_2","CipherSuites":["TLS_RSA_WITH_AES_128_CBC_SHA"]},` +
			`"Outgoing":{"CipherSuites":["TLS_RSA_WITH_AES_256_CBC_SHA"]}}}`, `no CipherSuites in common`},
		{patching("listener", "remove", "/filter_chains", "null"), `only Envoy can validate this listener patch`},
		{patching("listener", "add", "/enableReusePort", "false"), `only Envoy can validate`},
		{patching("listener", "add", "/address/socket_address/address", `"192.0.2.1"`), `only Envoy can validate`},
		{patching("listener", "add", "/access_log", logTo("/no/such/folder/log")), `lacks /no/such/folder/log`},
		{patching("cluster", "add", "/transport_socket", `{"name":"tls","typed_config":{"@type":"type.googleapis.com/`+
			`envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext","common_tls_context":{"validation_context":{`+
			`"trusted_ca":{"filename":"/ca.pem"}}}}}`), `lacks /ca.pem`},
		{patching("cluster", "add", "/name", `"a"`), `a patch cannot change a name`},
		{patching("cluster", "add", "/type", `"STRICT_DNS"`), `the eds_cluster_config is for the type EDS only`},
	} {
		require.ErrorContains(t, Check(written(t, c.text)), c.want, c.text)
	}
}

// goodEntries together use all kinds, and much of what is close to the rules.
var goodEntries = []string{
	extending("builtin/lua", `"Script":"x = 1","Comment":"no such argument"`),
	denying(`"PathPrefix":"/a/."`), denying(`"PathExact":"/.a/..b/c%3Fd%41"`),
	routing(`"RequestHeaders":{"Set":{"Host":"api.example.com","a":"100%","b":"%REQ(x-a?x-b):5% %%","c":"a%20b",` +
		`"d":"` + allOperators(true) + `"}},` +
		`"PrefixRewrite":"/new","RetryOn":["5xx"],"RequestTimeout":"3s"`),
	of("service-splitter", `"Splits":[{"Weight":100,"RequestHeaders":{"Set":{"host":"b"}}},`+
		`{"Weight":0,"ServiceSubset":"v"}]`),
	of("service-resolver", `"LoadBalancer":{"Policy":"ring_hash","RingHashConfig":{"MinimumRingSize":9},"HashPolicies":`+
		`[{"SourceIP":true}]}`),
	of("service-resolver", `"LoadBalancer":{"Policy":"least_request","LeastRequestConfig":{}}`),
	of("http-route", `"Hostnames":["a.com"],"Rules":[{"Filters":{"Headers":[{"Set":{"Host":"c"}}]},"Services":`+
		`[{"Name":"a"},{"Name":"b"}]}]`),
	of("ingress-gateway", `"Listeners":[{"Port":8080,"Protocol":"http","Services":[{"Name":"a","Hosts":["a.com","A.com:8080",`+
		`"A.com","b.com:8080","b.com"]}]}]`),
	of("ingress-gateway", `"TLS":{"Enabled":true},"Listeners":[{"Port":8080,"Protocol":"http","Services":[{"Name":"*",`+
		`"RequestHeaders":{"Add":{"Host":"b.com"}}}]},{"Port":8081,"Protocol":"tcp","Services":[{"Name":"a"}]}]`),
	of("api-gateway", `"Listeners":[{"Name":"a","Port":8080,"Protocol":"http"},`+
		`{"Name":"b","Port":8081,"Protocol":"tcp"}]`),
	of("terminating-gateway", `"Services":[{"Name":"a"},{"Name":"b"}]`),
	of("service-intentions", `"JWT":{"Providers":[{"Name":"p","VerifyClaims":[{"Path":["a"],"Value":"b"}]}]},"Sources":`+
		`[{"Name":"b","Permissions":[{"Action":"allow","HTTP":{"PathRegex":"/a+"}}]},{"Name":"*","Action":"deny"}]`),
	of("jwt-provider", `"Issuer":"i","JSONWebKeySet":{"Remote":{"URI":"https://a.com/keys"}}`),
	`{"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_2"}}}`,
	`{"Kind":"mesh","TLS":{"Outgoing":{"TLSMinVersion":"TLSv1_3"}}}`,
	`{"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_0","TLSMaxVersion":"TLSv1_1"},` +
		`"Outgoing":{"TLSMinVersion":"TLSv1_0"}}}`,
	of("service-defaults", `"Destination":{"Addresses":["a.com","10.0.0.1"],"Port":443}`),
	of("service-defaults", `"Protocol":"http","RateLimits":{"InstanceLevel":{"RequestsPerSecond":9}},"UpstreamConfig":`+
		`{"Defaults":{"Limits":{"MaxConnections":9}}},"EnvoyExtensions":[`+
		`{"Name":"builtin/lua","Arguments":{"ProxyType":"connect-proxy","Listener":"inbound","Script":"x = 1"}},`+
		`{"Name":"builtin/ext-authz","Arguments":{"Config":{"GrpcService":{"Target":{"Service":{"Name":"b","Namespace":`+
		`"default"}}}}}},`+
		`{"Name":"builtin/otel-access-logging","Arguments":{"Config":{"Body":"50%","GrpcService":{"Target":{"URI":`+
		`"127.0.0.1:9"}}}}},`+
		`{"Name":"builtin/aws/lambda","Arguments":{"ARN":"arn:aws:lambda:us-west-2:111111111111:function:f"}}]`),
	`{"Kind":"proxy-defaults","Config":{"protocol":"http"},"AccessLogs":{"Enabled":true,"JSONFormat":"{\"a\":` +
		`\"100% %PROTOCOL%\",\"b\":{\"c\":[1]}}"},"EnvoyExtensions":[{"Name":"builtin/wasm","Arguments":{"Protocol":"tcp",` +
		`"PluginConfig":{"VmConfig":{"Code":{"Local":{"Filename":"/dev/null"}}}}}}]}`,
}

// allOperators are all that Envoy has; headers: all for values of headers.
func allOperators(headers bool) string {
	all := ""
	for _, name := range slices.Sorted(maps.Keys(operators)) {
		if w := operators[name]; w.inHeader || !headers {
			all += "%" + name + w.example + "%"
		}
	}
	return all
}

// The owner of a service writes headers into the Envoys of others, which know secrets. So no value of a header can tell
// any, neither in a new entry nor in one that an earlier release has stored.
func TestHeadersTellNoSecret(t *testing.T) {
	t.Parallel()
	const value = "%ENVIRONMENT(CONSUL_HTTP_TOKEN)%"
	changed := func(to string) string { return `{"Set":{"a":"` + to + `"},"Add":{"b":"` + to + `"}}` }
	for _, text := range []string{
		routing(`"RequestHeaders":HERE`), routing(`"ResponseHeaders":HERE`),
		of("service-splitter", `"Splits":[{"Weight":100,"RequestHeaders":HERE}]`),
		of("service-splitter", `"Splits":[{"Weight":100,"ResponseHeaders":HERE}]`),
		of("http-route", `"Rules":[{"Filters":{"Headers":[HERE]},"Services":[{"Name":"a"}]}]`),
		of("http-route", `"Rules":[{"ResponseFilters":{"Headers":[HERE]},"Services":[{"Name":"a"}]}]`),
		of("http-route", `"Rules":[{"Services":[{"Name":"a","Filters":{"Headers":[HERE]}},{"Name":"b"}]}]`),
		of("http-route", `"Rules":[{"Services":[{"Name":"a","ResponseFilters":{"Headers":[HERE]}},{"Name":"b"}]}]`),
		of("ingress-gateway", `"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"a","RequestHeaders":HERE}]}]`),
		of("ingress-gateway", `"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"a","ResponseHeaders":HERE}]}]`),
	} {
		e := written(t, strings.ReplaceAll(text, "HERE", changed(value)))
		require.ErrorContains(t, Check(e), `["a"]: proxies would refuse it`, text)
		found := 0
		for _, p := range trials(e) {
			all, problems := Build(p)
			require.Contains(t, fmt.Sprint(problems), "is not allowed in a header")
			for _, m := range all[TypeURL(&route.RouteConfiguration{})] {
				sent := protojson.Format(m)
				found += strings.Count(sent, `"%`+value+`%"`) // the percent signs are doubled
				require.NotRegexp(t, `[^%]%ENV`, sent)
			}
		}
		require.NotZero(t, found, text)
	}
	for name, w := range operators {
		for _, secret := range []string{"ENVIRONMENT", "METADATA", "STATE", "SESSION"} {
			require.False(t, strings.Contains(name, secret) && w.inHeader, name)
		}
	}
}

// The owner of a service writes its extensions, too, and chooses who gets what they tell. An Envoy knows its own key.
func TestExtensionsTellNoSecret(t *testing.T) {
	t.Parallel()
	const value, server = "%ENVIRONMENT(AWS_SECRET_ACCESS_KEY)%", `"Target":{"URI":"127.0.0.1:9"}`
	for _, text := range []string{
		extending("builtin/otel-access-logging", `"Config":{"Body":"HERE","GrpcService":{`+server+`}}`),
		extending("builtin/otel-access-logging", `"Config":{"Attributes":{"a":"HERE"},"GrpcService":{`+server+`}}`),
		extending("builtin/otel-access-logging", `"Config":{"GrpcService":{`+server+
			`,"InitialMetadata":[{"Key":"a","Value":"HERE"}]}}`),
		extending("builtin/ext-authz", `"Config":{"GrpcService":{`+server+
			`,"InitialMetadata":[{"Key":"a","Value":"HERE"}]}}`),
		strings.Replace(extending("builtin/ext-authz", `"Config":{"HttpService":{`+server+
			`,"AuthorizationRequest":{"HeadersToAdd":[{"Key":"a","Value":"HERE"}]}}}`), `"E`, `"Protocol":"http","E`, 1),
		patching("route", "add", "/request_headers_to_add", `[{"header":{"key":"a","value":"HERE"}}]`),
	} {
		require.NoError(t, Check(written(t, strings.ReplaceAll(text, "HERE", "%ENVIRONMENT(POD_NAME)% 100%"))), text)
		e := written(t, strings.ReplaceAll(text, "HERE", value))
		require.ErrorContains(t, Check(e), "the variable could be a secret", text)
		b := &builder{Proxy: trials(e)[0], out: Resources{}}
		b.build()
		found := 0
		for _, byName := range b.out {
			for _, m := range byName {
				sent, err := Encode(m)
				require.NoError(t, err)
				found += strings.Count(string(sent), "%"+value+"%")
				require.NotRegexp(t, `[^%]%ENV`, string(sent))
			}
		}
		require.NotZero(t, found, text)
	}
}

// The acceptance tests of Terraform's provider write such an entry.
func TestOptionalFunctionNeedsNoValidARN(t *testing.T) {
	t.Parallel()
	e := written(t, extending(lambdaExtension, `"ARN":"some-arn"`))
	require.NoError(t, Check(e))
	var problems []string
	for _, p := range trials(e) {
		b := &builder{Proxy: p, out: Resources{}}
		b.build()
		problems = append(problems, b.problems...)
	}
	require.Contains(t, strings.Join(problems, "\n"), "region or target cannot be determined", "proxies log it")
}

// configurationOf is all that the proxies of an entry's trials get, as JSON without blanks.
func configurationOf(t *testing.T, text string) (all string) {
	e := written(t, text)
	require.NoError(t, Check(e))
	for _, p := range trials(e) {
		b := &builder{Proxy: p, out: Resources{}, strict: true}
		b.build()
		for _, byName := range b.out {
			for _, m := range byName {
				all += strings.Join(strings.Fields(protojson.Format(m)), "")
			}
		}
	}
	return all
}

func TestKeysAreFetchedWithSNI(t *testing.T) {
	t.Parallel()
	require.Contains(t, configurationOf(t, of("jwt-provider",
		`"JSONWebKeySet":{"Remote":{"URI":"https://idp.example/keys","UseSNI":true}}`)), `"sni":"idp.example"`)
}

func TestSDSClusterIsInherited(t *testing.T) {
	t.Parallel()
	got := configurationOf(t, of("ingress-gateway", `"TLS":{"SDS":{"ClusterName":"vault"}},"Listeners":[{"Port":1,`+
		`"Protocol":"http","TLS":{"SDS":{"CertResource":"all"}},"Services":[{"Name":"b","TLS":{"SDS":{}}},`+
		`{"Name":"c","Hosts":["c.example"],"TLS":{"SDS":{"CertResource":"own"}}}]}]`))
	for _, certificate := range []string{"all", "own"} {
		require.Regexp(t, `"name":"`+certificate+`","sdsConfig":[^\]]*"clusterName":"vault"`, got)
	}
}

// A real Envoy takes what the check lets through, the tables of routes included.
func TestAcceptedEntries(t *testing.T) {
	t.Parallel()
	var all []*state.Proxy
	for _, text := range append(goodEntries, `{"Kind":"proxy-defaults","AccessLogs":{"Enabled":true,"TextFormat":"`+
		allOperators(false)+`"}}`) {
		e := written(t, text)
		require.NoError(t, Check(e), text)
		all = append(all, trials(e)...)
	}
	if program := need.Optional(t, "envoy"); program != "" {
		envoyTakes(t, program, all)
	}
}

// A write waits for the check, so it should take no more than a few milliseconds.
func BenchmarkCheck(b *testing.B) {
	for i, text := range goodEntries {
		e := written(b, text)
		b.Run(fmt.Sprint(i, "-", e.ID().Kind), func(b *testing.B) {
			for b.Loop() {
				require.NoError(b, Check(e))
			}
		})
	}
}

// Percent signs stand for themselves, unless Envoy knows an operator there.
func TestPercentSigns(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "", "a": "a", "100%": "100%%", "100%%": "100%%", "%%%": "%%%%",
		"50% or 60%": "50%% or 60%%", "%20a%20": "%%20a%%20", "%PROTOCOL%": "%PROTOCOL%", "%REQ(a)%%": "%REQ(a)%%%",
		"%START_TIME(%Y/%m)%": "%START_TIME(%Y/%m)%", "%protocol%": "%%protocol%%",
		"/caf%C3%A9": "/caf%%C3%%A9"} {
		got, err := formatted(text, inLog)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, text := range []string{"%FOO%", "%ENVIRONMENT()%", "%ENVIRONMENT%", "%CEL(1+)%", "%GRPC_STATUS(X)%",
		"%COMMON_DURATION()%", "%FILTER_STATE()%", "%FILTER_STATE(a:FIELD)%", "%DYNAMIC_METADATA()%", "%REQ(a?b?c)%",
		"%REQ(a b)%", "%REQUESTED_SERVER_NAME(X)%", "%PATH(X)%", "%START_TIME(%n)%", "%START_TIME(%En)%",
		"%PROTOCOL:5%", "%FOO(%ENVIRONMENT(HOME)%", "%COALESCE({})%"} {
		got, err := formatted(text, inLog)
		require.Error(t, err, text)
		require.Equal(t, strings.ReplaceAll(text, "%", "%%"), got, "it is a text until the entry is written again")
	}
}

// An access log may have expressions. Only the Envoy can tell whether they are right.
func TestExpressionsInAccessLogs(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"%CEL(request.path == '/a')%", "%CEL(size(request.path)):9%",
		`%COALESCE({\"operators\":[\"PROTOCOL\"]})%`} {
		e := written(t, `{"Kind":"proxy-defaults","AccessLogs":{"Enabled":true,"TextFormat":"`+text+`"}}`)
		require.NoError(t, Check(e))
		logs, err := AccessLogs(trials(e)[0])
		require.NoError(t, err)
		require.Contains(t, string(logs[0]), `"`+text+`\n"`)
	}
}

// Whatever was accepted as an entry is checked without a panic, and in a bounded time.
func FuzzCheck(f *testing.F) {
	for _, text := range goodEntries {
		f.Add(text)
	}
	f.Add(extending("builtin/property-override", `"Patches":[{"Op":"add","Path":"/filter_chains","Value":[{}]}]`))
	f.Fuzz(func(t *testing.T, text string) {
		e, err := entrytext.JSON([]byte(text))
		if err != nil || entry.Finish(e) != nil {
			return
		}
		before, err := entry.Text(e)
		require.NoError(t, err)
		cost.Below(t, func() { Check(e) })
		after, err := entry.Text(e)
		require.NoError(t, err)
		require.Equal(t, before, after, "the search for the field puts all back")
	})
}

// envoyTakes asks a real Envoy whether it can work with all resources of some proxies at once, the tables of routes
// included.
func envoyTakes(t *testing.T, program string, proxies []*state.Proxy) {
	certificate, key := selfSigned()
	leaf := &authority.Leaf{}
	require.NoError(t, json.Unmarshal(certificate, &leaf.CertPEM))
	require.NoError(t, json.Unmarshal(key, &leaf.PrivateKeyPEM))
	clusters, listeners := []json.RawMessage{json.RawMessage(localAgent)}, []json.RawMessage{}
	encode := func(m proto.Message) json.RawMessage {
		text, err := protojson.Marshal(m)
		require.NoError(t, err)
		return text
	}
	names := map[string]bool{}
	listen := func(l *listener.Listener) {
		l.Name, l.Address = fmt.Sprint(len(listeners)), address("127.0.0.1", 30000+len(listeners))
		listeners = append(listeners, encode(l))
	}
	for i, p := range proxies {
		p.Leaf, p.Roots = leaf, []*catalog.Root{{RootCert: leaf.CertPEM}}
		if p.Terminating != nil {
			for _, s := range p.Terminating.Services {
				s.Leaf = leaf
			}
		}
		b := &builder{Proxy: p, out: Resources{}}
		b.build()
		for _, m := range b.out[TypeURL(&cluster.Cluster{})] {
			c := m.(*cluster.Cluster)
			if names[c.Name] {
				c.Name = fmt.Sprint(c.Name, i)
			}
			names[c.Name] = true
			clusters = append(clusters, encode(c))
		}
		for _, m := range b.out[TypeURL(&listener.Listener{})] {
			listen(m.(*listener.Listener))
		}
		for _, m := range b.out[TypeURL(&route.RouteConfiguration{})] {
			r := m.(*route.RouteConfiguration)
			r.ValidateClusters = wrapperspb.Bool(false)
			listen(&listener.Listener{FilterChains: []*listener.FilterChain{chain(b.requests(&httpOptions{prefix: "x", routes: r}))}})
		}
	}
	text, err := json.Marshal(map[string]any{"node": map[string]string{"id": "a", "cluster": "b"},
		"static_resources": map[string]any{"clusters": clusters, "listeners": listeners}, "layered_runtime": longExpressions,
		"dynamic_resources": map[string]any{"ads_config": map[string]any{"api_type": "DELTA_GRPC",
			"transport_api_version": "V3",
			"grpc_services":         map[string]any{"envoy_grpc": map[string]any{"cluster_name": "local_agent"}}}}})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "envoy.json")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	out, err := exec.Command(program, "--mode", "validate", "-l", "error", "-c", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
