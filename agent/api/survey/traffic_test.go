package survey

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/acl/policy"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
	"concord/store"
	"concord/store/memstore"
)

// snapshot is a state that tests write to.
type snapshot struct {
	db    *memstore.Store
	index uint64
}

func (s *snapshot) Read(q catalog.Query) (any, error) {
	answer, err := catalog.Run(s.db, q)
	return answer.Value, err
}

// write applies commands, and config entries in JSON.
func (s *snapshot) write(t *testing.T, records ...any) {
	for _, r := range records {
		if text, ok := r.(string); ok {
			e, err := entrytext.JSON([]byte(text))
			require.NoError(t, err, text)
			require.NoError(t, entry.Finish(e), text)
			stored, err := catalog.NewConfigEntry(e)
			require.NoError(t, err)
			r = &catalog.WriteConfigEntry{Entry: *stored}
		}
		b := s.db.NewBatch()
		s.index++
		result, _, err := catalog.Apply(b, s.index, r.(catalog.Command), nil)
		require.NoError(t, err)
		require.Empty(t, result.Err)
		require.NoError(t, b.Commit(store.NoSync))
	}
}

func (s *snapshot) traffic(t *testing.T, defaultAllow bool) (lines []string) {
	found, err := Traffic(s, defaultAllow)
	require.NoError(t, err)
	for _, f := range found {
		lines = append(lines, f.Records...)
	}
	return lines
}

func of(kind, name, fields string) string {
	return fmt.Sprintf(`{"Kind":%q,"Name":%q,%s}`, kind, name, fields)
}

func instance(s catalog.NodeService, checks ...*catalog.HealthCheck) *catalog.Register {
	s.ID, s.Weights = s.Service, &catalog.Weights{Passing: 1, Warning: 1}
	return &catalog.Register{Node: "n1", Address: "127.0.0.1", Service: &s, Checks: checks}
}

func sidecar(t *testing.T, service, fields string) *catalog.Register {
	c := catalog.ProxyConfig{DestinationServiceName: service, LocalServicePort: 80}
	require.NoError(t, json.Unmarshal([]byte("{"+fields+"}"), &c))
	return instance(catalog.NodeService{Kind: catalog.KindProxy, Service: service + "-proxy", Port: 21000,
		Mesh: catalog.Mesh{Proxy: c.Proxy()}})
}

func checked(kind, status, output string) *catalog.Register {
	return instance(catalog.NodeService{Service: "db"},
		&catalog.HealthCheck{CheckID: "c", ServiceID: "db", Type: kind, Status: status, Output: output})
}

type list = []any

// difference has records with which calls may stop, the one line about them, and the remedy of that line.
type difference struct {
	records list
	want    string
	remedy  list
}

func (d difference) check(t *testing.T, defaultAllow bool) {
	t.Run(d.want, func(t *testing.T) {
		t.Parallel()
		s := &snapshot{db: memstore.Open(memstore.NewDisk())}
		s.write(t, d.records...)
		lines := s.traffic(t, defaultAllow)
		require.Len(t, lines, 1)
		require.Contains(t, lines[0], d.want)
		s.write(t, d.remedy...)
		require.Empty(t, s.traffic(t, defaultAllow))
	})
}

func TestTrafficOfTokensAndIntentions(t *testing.T) {
	t.Parallel()
	remote := func(fields string) string {
		return of("jwt-provider", "idp", `"JSONWebKeySet":{"Remote":{`+fields+`}}`)
	}
	const https, web, jwt = `"URI":"https://idp/keys"`, `"Sources":[{"Name":"web","Action":"allow"}]`,
		`"JWT":{"Providers":[{"Name":"idp"}]}`
	trusted := remote(https + `,"JWKSCluster":{"TLSCertificates":{"TrustedCA":{"Filename":"/ca.pem"}}}`)
	http, intentions := of("service-defaults", "db", `"Protocol":"http"`), "service-intentions"
	for _, d := range []difference{
		{list{remote(https)}, `"jwt-provider/idp": proxies verify its server`, list{trusted}},
		{list{remote(https + `,"JWKSCluster":{"TLSCertificates":{"CaCertificateProviderInstance":{"InstanceName":"a"}}}`)},
			"CaCertificateProviderInstance is not supported", list{trusted}},
		{list{remote(`"URI":"http://idp/","RequestTimeoutMs":500`)}, "RequestTimeoutMs below 1000",
			list{remote(`"URI":"http://idp/","RequestTimeoutMs":2000`)}},
		{list{of(intentions, "*", web), of(intentions, "db", `"Sources":[{"Name":"*","Action":"deny"}]`)},
			"* => db decides in place of web => *",
			list{of(intentions, "db", `"Sources":[{"Name":"*","Action":"deny"},{"Name":"web","Action":"allow"}]`)}},
		{list{trusted, of(intentions, "db", web+","+jwt)}, `/db": it requires a JWT, so TCP`, list{http}},
		{list{trusted, sidecar(t, "db", ""), of(intentions, "*", web+","+jwt)}, `/*": it requires a JWT, so TCP`, list{http}},
		{list{sidecar(t, "Web", ""), of(intentions, "db", `"Sources":[{"Name":"web","Action":"deny"}]`)},
			"also applies to the service Web", list{&catalog.Deregister{Node: "n1"}, sidecar(t, "shop", "")}},
	} {
		d.check(t, false)
	}
	difference{list{trusted, http, of(intentions, "db", web+","+jwt)}, "under default allow",
		list{of(intentions, "db", web)}}.check(t, true)
}

func TestTrafficOfExtensions(t *testing.T) {
	t.Parallel()
	const script = `"EnvoyExtensions":[{"Name":"builtin/lua","Required":true,"Arguments":{"Script":"x"}}]`
	const authz = `"EnvoyExtensions":[{"Name":"builtin/ext-authz","Required":true,"Arguments":{"Config":` +
		`{"HttpService":{"Target":{"Service":{"Name":"authz"}}}}}}]`
	plugin := func(protocol string) string {
		return `{"Name":"builtin/wasm","Required":true,"Arguments":{"Protocol":"` + protocol +
			`","PluginConfig":{"VmConfig":{"Code":{"Local":{"Filename":"/p.wasm"}}}}}}`
	}
	plugins := `"EnvoyExtensions":[` + plugin("http") + "," + plugin("tcp") + "]"
	const calls = `"Upstreams":[{"DestinationName":"authz","LocalBindPort":9000}]`
	const udp = `"Config":{"envoy_public_listener_json":"{\"name\":\"mine\",\"address\":{\"socketAddress\":` +
		`{\"protocol\":\"UDP\",\"address\":\"0.0.0.0\",\"portValue\":1}}}"}`
	defaults := func(fields string) string { return of("service-defaults", "db", fields) }
	global := func(fields string) string { return of("proxy-defaults", "global", fields) }
	http := defaults(`"Protocol":"http"`)
	const outbound = `"EnvoyExtensions":[{"Name":"builtin/lua","Required":true,"Arguments":{"Script":"x",` +
		`"ProxyType":"api-gateway","Listener":"outbound"}}]`
	gateway := func(protocol string) string {
		return of("api-gateway", "db", `"Listeners":[{"Name":"a","Port":80,"Protocol":"`+protocol+`"}]`)
	}
	for _, d := range []difference{
		{list{defaults(script)}, `"db": it would close listeners (the extension builtin/lua of db: no listener matches it)`,
			list{defaults(`"Protocol":"http",` + script)}},
		{list{global(authz), sidecar(t, "db", calls)}, "builtin/ext-authz of db-proxy: no listener", list{http}},
		{list{global(authz), http, sidecar(t, "db", "")}, "is not an upstream", list{sidecar(t, "db", `"Mode":"transparent"`)}},
		// The registration has the copies that Consul's agent has merged into it.
		{list{defaults(`"EnvoyExtensions":[` + plugin("http") + "]"), sidecar(t, "db", plugins)}, "builtin/wasm of db-proxy",
			list{defaults(`"Protocol":"tcp"`), global(plugins), of("service-defaults", "api", `"Protocol":"http"`)}},
		{list{sidecar(t, "db", udp)}, `"mine" is skipped`, list{sidecar(t, "db", "")}},
		{list{gateway("tcp"), defaults(outbound), instance(catalog.NodeService{Kind: catalog.KindAPIGateway, Service: "db"})},
			"builtin/lua of db: no listener", list{gateway("http")}},
		{list{global(strings.Replace(script, `"Required":true`, `"EnvoyVersion":"< 1.20"`, 1))},
			"whatever ConsulVersion and EnvoyVersion say", list{global(script)}},
	} {
		d.check(t, false)
	}
}

func TestTrafficOfGateways(t *testing.T) {
	t.Parallel()
	terminating := func(services string) string { return of("terminating-gateway", "out", `"Services":[`+services+`]`) }
	route := func(rule string) string {
		return of("http-route", "r", `"Parents":[{"Kind":"api-gateway","Name":"in"}],"Rules":[{`+rule+`}]`)
	}
	db, plain := terminating(`{"Name":"db"}`), route(`"Services":[{"Name":"a","Filters":{"URLRewrite":{"Path":"/a"}}}]`)
	at := func(port int) *catalog.Register { return instance(catalog.NodeService{Service: "db", Port: port}) }
	federating := instance(catalog.NodeService{Kind: catalog.KindMeshGateway, Service: "wan", Port: 8443,
		Meta: map[string]string{catalog.MetaFederation: "1"}})
	for _, d := range []difference{
		{list{terminating(`{"Name":"*"},{"Name":"db","CAFile":"/ca.pem"}`)}, "the settings of db apply",
			list{terminating(`{"Name":"*"}`)}},
		{list{db, of("service-defaults", "db", `"EnvoyExtensions":[{"Name":"builtin/aws/lambda","Arguments":{"ARN":"a"}}]`)},
			"the Lambda function db", list{terminating("")}},
		{list{db, checked("tcp", "critical", "")}, "db has none", list{checked("tcp", "passing", "")}},
		{list{db, at(19000)}, "Envoy's admin API", list{at(19001)}},
		{list{route(`"Services":[{"Name":"a","Filters":{"TimeoutFilter":{"RequestTimeout":"1s"}}}]`)}, "its service a has",
			list{plain}},
		{list{route(`"Services":[{"Name":"a"},{"Name":"b","Filters":{"URLRewrite":{"Path":"/b"}}}]`)}, "its service b has",
			list{plain}},
		{list{at(80), of("service-resolver", "db", `"Redirect":{"Service":"db","Peer":"east"}`)}, "goes to the peer",
			list{of("service-resolver", "db", `"Redirect":{"Service":"db"}`)}},
		{list{federating}, `"wan": the servers of other datacenters dial it`, list{&catalog.Deregister{Node: "n1"}}},
	} {
		d.check(t, false)
	}
}

func TestTrafficOfDiscovery(t *testing.T) {
	t.Parallel()
	const id = "11111111-2222-3333-4444-555555555555"
	query := func(token string, update bool) *catalog.WriteQuery {
		return &catalog.WriteQuery{Update: update, Query: catalog.PreparedQuery{ID: id, Name: "q", Token: token,
			Service: catalog.ServiceQuery{Service: "db",
				Failover: catalog.QueryFailoverOptions{Targets: []catalog.QueryFailoverTarget{{Peer: "east"}}}}}}
	}
	rules := func(text string, create bool) *catalog.WritePolicy {
		compiled, err := policy.Parse(text)
		require.NoError(t, err)
		return &catalog.WritePolicy{Create: create, Policy: catalog.Policy{ID: id, Name: "p", Rules: text, Compiled: compiled}}
	}
	const all = `service_prefix "" { policy = "write" } `
	for _, d := range []difference{
		{list{checked("udp", "passing", "")}, `"n1/c": a UDP check`, list{checked("tcp", "passing", "")}},
		{list{checked("alias", "passing", "No checks found.")}, "an alias check",
			list{checked("alias", "passing", "All checks passing.")}},
		{list{checked("http", "passing", "HTTP GET http://169.254.1.1:80/up: 200 OK Output: ")}, "enable_metadata_checks",
			list{checked("http", "passing", "HTTP GET http://10.0.0.1:80/up: 200 OK Output: ")}},
		{list{query("secret", false)}, `"q for db": its failover`, list{query("", true)}},
		{list{instance(catalog.NodeService{Service: "Web"}), rules(all+`service "web" { policy = "deny" }`, true)},
			`the service "Web"`, list{rules(all, false)}},
	} {
		d.check(t, false)
	}
}

// withRoot is a state whose mesh has a root.
type withRoot struct {
	State
	certificates int
}

func (s withRoot) Read(q catalog.Query) (any, error) {
	if _, ok := q.(*catalog.AuthorityQuery); ok {
		chain := strings.Repeat("-----BEGIN CERTIFICATE-----\n", s.certificates)
		return &catalog.Authority{Roots: []*catalog.Root{{Active: true, RootCert: chain}}}, nil
	}
	return s.State.Read(q)
}

func TestTrafficOfNativeServices(t *testing.T) {
	t.Parallel()
	s := &snapshot{db: memstore.Open(memstore.NewDisk())}
	s.write(t, sidecar(t, "web", ""),
		instance(catalog.NodeService{Service: "db", Mesh: catalog.Mesh{Connect: catalog.Connect{Native: true}}}))
	found, err := Traffic(withRoot{s, 2}, false)
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Contains(t, found[0].String(), "1 Service:\n"+`  "db": it no longer gets the chain`)
	found, err = Traffic(withRoot{s, 1}, false)
	require.NoError(t, err)
	require.Empty(t, found)
}

func TestTrafficOfAPIGateways(t *testing.T) {
	t.Parallel()
	gateway := func(tls string) string {
		return of("api-gateway", "edge", `"TLS":{`+tls+`},"Listeners":[{"Name":"l","Port":1,"Protocol":"http"}]`)
	}
	host := func(version string) *catalog.Register {
		r := instance(catalog.NodeService{Kind: catalog.KindAPIGateway, Service: "edge"})
		r.NodeMeta = map[string]string{"consul-version": version}
		return r
	}
	const tuned = `"Enabled":true,"TLSMinVersion":"TLSv1_2"`
	difference{list{gateway(`"Enabled":true`)}, "these listeners encrypt: l", list{gateway(tuned)}}.check(t, false)
	difference{list{gateway(tuned), host("1.22.7")}, "its listener l closes on n1", list{host("2.0.3")}}.check(t, false)
}
