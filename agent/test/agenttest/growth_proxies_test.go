package agenttest

import (
	"context"
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"concord/agent/mesh/xds"
)

// proxyReader is growthCase.follow with the secret of the proxy's token.
type proxyReader = func(ctx context.Context, e *estate, secret string, see func(string)) error

// The rules of that token. It may be any of the subjects, and reads every service.
const (
	proxyRules = `service_prefix "" { policy = "write" }, mesh = "read", `
	allNodes   = `node_prefix "" { policy = "read" }`
	someNodes  = `node_prefix "home" { policy = "read" }`
)

// proxyCases have each kind of proxy. Envoy and the built-in proxy get their configuration from the same state.
func proxyCases() []growthCase {
	sidecar := func(settings string) string {
		return `"Name":"front-proxy","Kind":"connect-proxy","Proxy":{"DestinationServiceName":"front",` + settings + `}`
	}
	callsWeb, transparent := sidecar(`"Upstreams":[{"DestinationName":"web","LocalBindPort":1}]`), sidecar(`"Mode":"transparent"`)

	api := atAgent("API gateway", allNodes, `"Name":"door","Kind":"api-gateway"`)
	api.setUp = append(api.setUp,
		namedRequest{"", `PUT /v1/config {"Kind":"api-gateway","Name":"door","Listeners":[{"Name":"l","Port":1,"Protocol":"tcp"}]}`},
		namedRequest{"", `PUT /v1/config {"Kind":"tcp-route","Name":"in","Parents":[{"Name":"door"}],"Services":[{"Name":"web"}]}`})
	api.tearDown = append(api.tearDown, "DELETE /v1/config/tcp-route/in", "DELETE /v1/config/api-gateway/door")

	dataplane := proxyCase("xDS/proxy-sidecar-without-an-agent", allNodes, overXDS(&core.Node{Id: "pod",
		Metadata: &structpb.Struct{Fields: map[string]*structpb.Value{"node_name": structpb.NewStringValue("pods")}}}))
	dataplane.setUp = append(dataplane.setUp, namedRequest{"", `PUT /v1/catalog/register {"Node":"pods","Address":"10.9.0.3",
		"Service":{"ID":"pod","Port":81,"Service":` + callsWeb[len(`"Name":`):] + `}}`})
	dataplane.tearDown = append(dataplane.tearDown, `PUT /v1/catalog/deregister {"Node":"pods"}`)

	proxyless := proxyCase("xDS/proxy-none", allNodes, overXDS(&core.Node{Id: "app", UserAgentName: "gRPC Go"}, "web"))
	proxyless.lingers = 5*time.Minute + time.Second // it has no registration that could end

	return []growthCase{
		atAgent("sidecar", allNodes, callsWeb),
		atAgent("sidecar that calls a peer", allNodes, sidecar(`"Upstreams":[{"DestinationName":"web",
			"DestinationPeer":"east","LocalBindPort":1,"MeshGateway":{"Mode":"local"}}]`)),
		atAgent("transparent sidecar", allNodes, transparent),
		atAgent("transparent sidecar that reads some nodes", someNodes, transparent),
		atAgent("ingress gateway", allNodes, `"Name":"entry","Kind":"ingress-gateway"`),
		atAgent("terminating gateway", allNodes, `"Name":"exit","Kind":"terminating-gateway"`),
		atAgent("mesh gateway", allNodes, `"Name":"border","Kind":"mesh-gateway"`),
		api, dataplane, proxyless}
}

// proxyCase gives a proxy a token of its own. The agent has the certificates already, because the CA's rate needs timers.
func proxyCase(name, nodes string, read proxyReader) growthCase {
	// With a shared secret, the retry of an earlier proxy could resolve the token before the measurement, or not.
	secret := fmt.Sprintf("%08x-2222-4333-8444-555555555555", crc32.ChecksumIEEE([]byte(name)))
	follow := func(ctx context.Context, e *estate, see func(string)) error { return read(ctx, e, secret, see) }
	c := growthCase{name: name, follow: follow, lingers: 2 * time.Second, rests: 50 * time.Millisecond,
		tearDown: []string{"DELETE /v1/acl/token/$proxyToken", "DELETE /v1/acl/policy/$proxyPolicy"},
		setUp: []namedRequest{
			{"proxyPolicy", fmt.Sprintf(`PUT /v1/acl/policy {"Name":"proxy","Rules":%q}`, proxyRules+nodes)},
			{"proxyToken", fmt.Sprintf(`PUT /v1/acl/token {"SecretID":%q,"Policies":[{"Name":"proxy"}]}`, secret)}}}
	for _, service := range []string{"front", "entry", "legacy", "door"} {
		c.setUp = append(c.setUp, namedRequest{"", "GET /v1/agent/connect/ca/leaf/" + service})
	}
	return c
}

// atAgent follows the state of a proxy that is registered with the agent.
func atAgent(kind, nodes, fields string) growthCase {
	id := "proxy-" + strings.ReplaceAll(kind, " ", "-") // The agent would go on following the last proxy with that ID.
	path := "/v1/agent/connect/state/" + id
	c := proxyCase("GET "+path, nodes, func(ctx context.Context, e *estate, secret string, see func(string)) error {
		for wait := ""; ; {
			req, err := http.NewRequestWithContext(ctx, "GET", e.URL(path+"?token="+secret+wait), nil)
			if err != nil {
				return err
			}
			resp, err := e.HTTP.Do(req)
			if err != nil {
				return err
			}
			if err := readAsItComes(resp, false, see); err != nil {
				return err
			}
			wait = waitAfter(resp.Header)
		}
	})
	c.setUp = append(c.setUp, namedRequest{"", `PUT /v1/agent/service/register {"ID":"` + id + `","Port":81,` + fields + `}`})
	c.tearDown = append([]string{"PUT /v1/agent/service/deregister/" + id}, c.tearDown...)
	return c
}

// overXDS follows some listeners, or all of them.
func overXDS(node *core.Node, names ...string) proxyReader {
	return func(ctx context.Context, e *estate, secret string, see func(string)) error {
		client := discovery.NewAggregatedDiscoveryServiceClient(e.GRPC())
		stream, err := client.StreamAggregatedResources(metadata.AppendToOutgoingContext(ctx, "x-consul-token", secret))
		var last *discovery.DiscoveryResponse
		for err == nil {
			// Recv reports why a Send has failed.
			_ = stream.Send(&discovery.DiscoveryRequest{Node: node, TypeUrl: xds.Listener, ResourceNames: names,
				VersionInfo: last.GetVersionInfo(), ResponseNonce: last.GetNonce()})
			if last, err = stream.Recv(); err == nil {
				see(envoyText(last))
			}
		}
		return err
	}
}
