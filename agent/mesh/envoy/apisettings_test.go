package envoy

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	envoytls "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discovery3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

func withoutTLS() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

// helpers starts a program that is all servers which Envoys ask, and a service that speaks gRPC. Other
// requests go on to the usual program.
func (v *live) helpers() *net.TCPAddr {
	receive := func(r *http.Request) []byte {
		var head [5]byte
		io.ReadFull(r.Body, head[:])
		message := make([]byte, binary.BigEndian.Uint32(head[1:]))
		io.ReadFull(r.Body, message)
		return message
	}
	send := func(w http.ResponseWriter, message []byte) {
		w.Header().Set("Content-Type", "application/grpc")
		w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...))
		http.NewResponseController(w).Flush()
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: fmt.Sprint("127.0.0.1:", v.app)}))
	mux.HandleFunc("/authz/", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "good" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	mux.HandleFunc("/decide", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"requestHeaders":{"response":{"headerMutation":{"setHeaders":[`+
			`{"header":{"key":"x-seen","rawValue":"eWVz"}}]}}}}`)
	})
	mux.HandleFunc("/envoy.service.ext_proc.v3.ExternalProcessor/Process", func(w http.ResponseWriter, r *http.Request) {
		receive(r)
		send(w, []byte{7<<3 | 2, 5, 1<<3 | 2, 3, 1 << 3, 0x92, 3}) // an immediate response with the status 402
	})
	mux.HandleFunc("/envoy.service.secret.v3.SecretDiscoveryService/", func(w http.ResponseWriter, r *http.Request) {
		var wanted discovery3.DiscoveryRequest
		if proto.Unmarshal(receive(r), &wanted) != nil || len(wanted.ResourceNames) == 0 {
			return
		}
		name := wanted.ResourceNames[0]
		pair := v.certificate(name + ".example")
		secret := (&builder{}).pack(&envoytls.Secret{Name: name, Type: &envoytls.Secret_TlsCertificate{
			TlsCertificate: certificate(inline(string(pair.Cert)), inline(string(pair.Key)))[0]}})
		answer, _ := proto.Marshal(&discovery3.DiscoveryResponse{TypeUrl: secret.TypeUrl, Resources: []*anypb.Any{secret}})
		send(w, answer)
		io.Copy(io.Discard, r.Body)
	})
	mux.HandleFunc("/shop.Echo/Say", func(w http.ResponseWriter, r *http.Request) { send(w, receive(r)) })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(v.t, err)
	s := &http.Server{Handler: mux, Protocols: withoutTLS()}
	s.Protocols.SetHTTP1(true)
	go s.Serve(l)
	v.t.Cleanup(func() { s.Close() })
	return l.Addr().(*net.TCPAddr)
}

// writtenGateway adds an API gateway as entries say. The first one is its own, with PORT in place of its port.
func (v *live) writtenGateway(name string, to []*state.Upstream, texts ...string) (*state.Proxy, string) {
	g, at := v.proxy(catalog.KindAPIGateway, name)
	g.Upstreams, g.API = to, &state.API{HTTPRoutes: map[string]*entry.HTTPRoute{}, Bound: &entry.BoundAPIGateway{}}
	bound := entry.BoundListener{Name: "l"}
	for _, text := range texts {
		e := written(v.t, strings.ReplaceAll(text, "PORT", fmt.Sprint(g.Registration.Port)))
		require.NoError(v.t, Check(e))
		switch e := e.(type) {
		case *entry.APIGateway:
			g.API.Entry = e
		case *entry.HTTPRoute:
			g.API.HTTPRoutes[e.Name], bound.Routes = e, append(bound.Routes, entry.Reference{Name: e.Name})
		default:
			configure(g, e, catalog.ProxyConfig{})
		}
	}
	g.API.Bound.Listeners = []entry.BoundListener{bound}
	return g, at
}

func gatewayText(listener, rest string) string {
	return `{"Kind":"api-gateway","Name":"g","Listeners":[{"Name":"l","Port":PORT,` + listener + `}]` + rest + `}`
}

func routeText(name, hosts string, rules ...string) string {
	return `{"Kind":"http-route","Name":"` + name + `","Hostnames":[` + hosts + `],"Rules":[` + strings.Join(rules, ",") + `]}`
}

func ruleText(path, service, filters string) string {
	return `{"Matches":[{"Path":{"Match":"prefix","Value":"` + path + `"}}],"Services":[{"Name":"` + service +
		`"}],"Filters":{` + filters + `}}`
}

func extendedText(name string, extensions ...string) string {
	return `{"Kind":"service-defaults","Name":"` + name + `","EnvoyExtensions":[` + strings.Join(extensions, ",") + `]}`
}

func extensionText(name, config string) string {
	return `{"Name":"builtin/` + name + `","Required":true,"Arguments":{"ProxyType":"api-gateway","Config":{` + config + `}}}`
}

// The lowest limit of the routes counts, and else that of the gateway.
func TestAPIGatewayLimits(t *testing.T) {
	t.Parallel()
	v := newMesh(t)
	limited := func(name, limits string) string {
		return routeText(name, "", `{"Services":[{"Name":"a","Limits":{`+limits+`}}]}`)
	}
	g, _ := v.writtenGateway("g", []*state.Upstream{v.service("a", entries{})}, gatewayText(`"Protocol":"http"`,
		`,"Defaults":{"MaxConnections":1,"MaxPendingRequests":2,"MaxConcurrentRequests":0,"PassiveHealthCheck":{`+
			`"MaxFailures":3,"consecutive_5xx":4,"ConsecutiveGatewayFailure":5,"EnforcingConsecutiveGatewayFailure":6}}`),
		limited("r", `"MaxConnections":9`), limited("s", `"MaxConnections":7`),
		limited("t", `"MaxConnections":0,"MaxPendingRequests":0`))
	all, problems := Build(g)
	require.Empty(t, problems)
	require.Len(t, all[TypeURL(&cluster.Cluster{})], 1)
	for _, m := range all[TypeURL(&cluster.Cluster{})] {
		c := m.(*cluster.Cluster)
		l, o := c.CircuitBreakers.Thresholds[0], c.OutlierDetection
		require.Nil(t, l.MaxRequests)
		require.Equal(t, []uint32{7, 2, 4, 5, 6}, []uint32{l.MaxConnections.Value, l.MaxPendingRequests.Value,
			o.Consecutive_5Xx.Value, o.ConsecutiveGatewayFailure.Value, o.EnforcingConsecutiveGatewayFailure.Value})
	}
}

// A rule that relies on a server outside lets nothing pass at a gateway that does not ask one.
func TestRuleWithoutItsExtension(t *testing.T) {
	t.Parallel()
	v := newMesh(t)
	for _, filter := range []string{`"ExtAuthz":{"Enabled":true}`,
		`"ExtProc":[{"Mode":"override","Overrides":{"Processing":{"Request":{"BodyMode":"BUFFERED"}}}}]`} {
		g, _ := v.writtenGateway("g", []*state.Upstream{v.service("a", entries{})}, gatewayText(`"Protocol":"http"`, ""),
			routeText("r", "", ruleText("/", "a", filter)))
		all, problems := Build(g)
		require.Len(t, problems, 1)
		require.Contains(t, problems[0], "its requests get 503")
		routes := all[TypeURL(&route.RouteConfiguration{})][fmt.Sprint(g.Registration.Port)].(*route.RouteConfiguration)
		require.EqualValues(t, 503, routes.VirtualHosts[0].Routes[0].GetDirectResponse().GetStatus())
	}
}

func TestRefusedProcessors(t *testing.T) {
	t.Parallel()
	const grpc, web = `"GrpcService":{"Target":{"URI":"localhost:1"}}`, `"HttpService":{"Target":{"URI":"localhost:1"}}`
	one := func(config string) string { return extensionText("ext-proc", config) }
	for extensions, want := range map[string]string{
		one(""):               "either a GrpcService or an HttpService",
		one(grpc + "," + web): "either a GrpcService or an HttpService",
		one(`"GrpcService":{"Target":{"URI":"192.0.2.1:1"}}`):               "is not a loopback address",
		one(grpc + `,"FailureModeAlow":true`):                               "no argument",
		one(grpc + `,"RouteCacheAction":"KEEP"`):                            "DEFAULT, CLEAR or RETAIN",
		one(grpc + `,"Processing":{"Request":{"BodyMode":"SEND"}}`):         "BodyMode must be",
		one(web + `,"Processing":{"Request":{"BodyMode":"BUFFERED"}}`):      "headers only",
		one(grpc) + "," + one(grpc):                                         "the same StatPrefix",
		strings.Replace(one(grpc), "api-gateway", "terminating-gateway", 1): "connect-proxy or api-gateway",
		strings.Replace(one(grpc), "api-gateway", "", 1):                    "needs the argument ProxyType",
	} {
		require.ErrorContains(t, Check(written(t, extendedText("g", extensions))), want, extensions)
	}
	inMesh := one(`"GrpcService":{"Target":{"Service":{"Name":"judge"}}}`)
	require.NoError(t, Check(written(t, extendedText("g", inMesh))))
	require.NoError(t, Check(written(t, extendedText("g",
		strings.Replace(inMesh, `"api-gateway"`, `"connect-proxy","ListenerType":"any"`, 1)))))
}

// fromFiles has a TLS context find the agent's secrets in files, because no agent sends them.
func (v *live) fromFiles(socket *core.TransportSocket, all Resources) {
	context, err := socket.GetTypedConfig().UnmarshalNew()
	if err != nil {
		return
	}
	eachPart(context, func(part proto.Message) {
		if s, is := part.(*envoytls.SdsSecretConfig); is && s.SdsConfig.GetAds() != nil {
			secret, err := protojson.Marshal((&builder{}).pack(all[TypeURL(&envoytls.Secret{})][s.Name]))
			require.NoError(v.t, err)
			text, err := json.Marshal(map[string][]json.RawMessage{"resources": {secret}})
			require.NoError(v.t, err)
			path := filepath.Join(v.t.TempDir(), "secret.json")
			require.NoError(v.t, os.WriteFile(path, text, 0o600))
			s.SdsConfig.ConfigSourceSpecifier = &core.ConfigSource_PathConfigSource{
				PathConfigSource: &core.PathConfigSource{Path: path}}
		}
	})
	socket.ConfigType = (&builder{}).socket(context).ConfigType
}
