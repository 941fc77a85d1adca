package daemon

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/url"
	"testing"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	grpcmeta "google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"concord/agent/mesh/xds"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// provider signs proofs of identity, and is the auth method "pods" of a server.
type provider struct {
	key *ecdsa.PrivateKey
}

func newProvider(t *testing.T, do func(catalog.Command)) *provider {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	require.NoError(t, err)
	settings, err := json.Marshal(map[string]any{"ClaimMappings": map[string]string{"service": "service"},
		"JWTValidationPubKeys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))}})
	require.NoError(t, err)
	do(&catalog.WriteAuthMethod{Method: catalog.AuthMethod{Name: "pods", Type: "jwt",
		Config: catalog.Settings(settings)}})
	do(&catalog.WriteBindingRule{Create: true, Rule: catalog.BindingRule{ID: management, AuthMethod: "pods",
		BindType: "service", BindName: "${value.service}"}})
	return &provider{key}
}

func (p *provider) proof(t *testing.T, service string) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: p.key}, nil)
	require.NoError(t, err)
	text, err := json.Marshal(map[string]any{"iat": time.Now().Unix(), "service": service})
	require.NoError(t, err)
	signed, err := signer.Sign(text)
	require.NoError(t, err)
	out, err := signed.CompactSerialize()
	require.NoError(t, err)
	return out
}

// requestFor asks for the certificate of a SPIFFE ID.
func requestFor(t *testing.T, id string) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	uri, err := url.Parse(id)
	require.NoError(t, err)
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{URIs: []*url.URL{uri}}, key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

// Consul's dataplane runs beside a service on a node without an agent. It makes these calls in this order.
func TestDataplane(t *testing.T) {
	t.Parallel()
	a := start(t, "server", func(c *Config) {
		withACLs(c)
		c.Node.Server, c.Node.Bootstrap, c.Connect.Enabled = true, true, true
		c.GRPC = GRPCListener{Addrs: []string{freeAddr(t)}}
	})
	admin := a.As(management)
	require.Eventually(t, func() bool { return admin.Accessor(within(t)) != "" }, soon, 10*time.Millisecond)
	do := func(cmd catalog.Command) {
		resp := admin.Do(within(t), &wire.Request{Command: wire.AppendCommand(nil, cmd)})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.Empty(t, resp.Result.Err)
	}
	pods := newProvider(t, do)
	registered := &catalog.ProxyConfig{DestinationServiceName: "web",
		Config: map[string]any{"envoy_stats_flush_interval": "9s"}}
	do(&catalog.Register{Node: "pod-1", Address: "10.0.0.1", Service: &catalog.NodeService{ID: "web-1-proxy",
		Kind: catalog.KindProxy, Service: "web-sidecar-proxy", Port: 20000, Mesh: catalog.Mesh{Proxy: registered.Proxy()}}})

	conn, err := grpc.NewClient(a.cfg.GRPC.Addrs[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	acls, plane, authority := pbacl.NewACLServiceClient(conn), pbdataplane.NewDataplaneServiceClient(conn),
		pbconnectca.NewConnectCAServiceClient(conn)
	_, err = acls.Login(within(t), &pbacl.LoginRequest{AuthMethod: "pods", BearerToken: "x"})
	require.Equal(t, codes.Unauthenticated, grpcstatus.Code(err), "%v", err)
	login, err := acls.Login(within(t), &pbacl.LoginRequest{AuthMethod: "pods", BearerToken: pods.proof(t, "web"),
		Meta: map[string]string{"pod": "web-1"}})
	require.NoError(t, err)
	with := func(secret string) context.Context {
		return grpcmeta.AppendToOutgoingContext(within(t), "x-consul-token", secret)
	}
	ctx := with(login.Token.SecretId)

	features, err := plane.GetSupportedDataplaneFeatures(ctx, &pbdataplane.GetSupportedDataplaneFeaturesRequest{})
	require.NoError(t, err)
	require.Len(t, features.SupportedDataplaneFeatures, 4)
	servers, err := pbserverdiscovery.NewServerDiscoveryServiceClient(conn).WatchServers(ctx,
		&pbserverdiscovery.WatchServersRequest{})
	require.NoError(t, err)
	var list *pbserverdiscovery.WatchServersResponse
	for len(list.GetServers()) == 0 { // a new leader has yet to register itself
		list, err = servers.Recv()
		require.NoError(t, err)
	}
	require.Equal(t, "127.0.0.1", list.Servers[0].Address)

	wanted := &pbdataplane.GetEnvoyBootstrapParamsRequest{ProxyId: "web-1-proxy",
		NodeSpec: &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeName{NodeName: "pod-1"}}
	params, err := plane.GetEnvoyBootstrapParams(ctx, wanted)
	require.NoError(t, err)
	require.Equal(t, "web dc1 pod-1", params.Identity+" "+params.Datacenter+" "+params.NodeName)
	require.Equal(t, map[string]any{"envoy_stats_flush_interval": "9s"}, params.Config.AsMap())

	first, err := clusters(t, conn, ctx, "pod-1", "web-1-proxy")
	require.NoError(t, err)
	require.Equal(t, "local_app", first.Resources[0].Name)
	question, err := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA).Pack()
	require.NoError(t, err)
	_, err = pbdns.NewDNSServiceClient(conn).Query(ctx, &pbdns.QueryRequest{Msg: question,
		Protocol: pbdns.Protocol_PROTOCOL_UDP})
	require.NoError(t, err)

	roots, err := authority.WatchRoots(ctx, &pbconnectca.WatchRootsRequest{})
	require.NoError(t, err)
	trusted, err := roots.Recv()
	require.NoError(t, err)
	sign := func(path string) (string, error) {
		out, err := authority.Sign(ctx, &pbconnectca.SignRequest{Csr: requestFor(t, "spiffe://"+path)})
		return out.GetCertPem(), err
	}
	cert, err := sign(trusted.TrustDomain + "/ns/default/dc/dc1/svc/web")
	require.NoError(t, err)
	requireSigned(t, cert, trusted)
	for path, want := range map[string]codes.Code{
		trusted.TrustDomain + "/ns/default/dc/dc1/svc/db":       codes.PermissionDenied,
		trusted.TrustDomain + "/ns/default/dc/dc2/svc/web":      codes.InvalidArgument,
		"other.consul/ns/default/dc/dc1/svc/web":                codes.InvalidArgument,
		trusted.TrustDomain + "/agent/client/dc/dc1/id/anybody": codes.InvalidArgument,
	} {
		_, err := sign(path)
		require.Equal(t, want, grpcstatus.Code(err), "%s: %v", path, err)
	}

	none := "20000000-0000-4000-8000-000000000002" // a token without any permission
	do(&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: none, SecretID: none}})
	servers, err = pbserverdiscovery.NewServerDiscoveryServiceClient(conn).WatchServers(with(none),
		&pbserverdiscovery.WatchServersRequest{})
	require.NoError(t, err)
	list, err = servers.Recv()
	require.NoError(t, err)
	require.Len(t, list.Servers, 1)
	other, err := acls.Login(within(t), &pbacl.LoginRequest{AuthMethod: "pods", BearerToken: pods.proof(t, "db")})
	require.NoError(t, err)
	for what, c := range map[string]struct{ secret, proxy string }{
		"the token of another service":          {other.Token.SecretId, "web-1-proxy"},
		"a token without permissions":           {none, "web-1-proxy"},
		"no token":                              {"", "web-1-proxy"},
		"no token, and nobody knows such an ID": {"", "unknown"},
	} {
		_, err := clusters(t, conn, with(c.secret), "pod-1", c.proxy)
		require.Equal(t, codes.PermissionDenied, grpcstatus.Code(err), "%s: %v", what, err)
	}
	for range 2 { // the second time there is nothing to do
		_, err = acls.Logout(within(t), &pbacl.LogoutRequest{Token: login.Token.SecretId})
		require.NoError(t, err)
	}
	_, err = acls.Logout(within(t), &pbacl.LogoutRequest{Token: management})
	require.Equal(t, codes.PermissionDenied, grpcstatus.Code(err), "%v", err)
	for _, secret := range []string{login.Token.SecretId, ""} {
		_, err = plane.GetSupportedDataplaneFeatures(with(secret), &pbdataplane.GetSupportedDataplaneFeaturesRequest{})
		require.Equal(t, codes.Unauthenticated, grpcstatus.Code(err), "%v", err)
	}
	_, err = plane.GetEnvoyBootstrapParams(with(login.Token.SecretId), wanted)
	require.Equal(t, codes.Unauthenticated, grpcstatus.Code(err), "%v", err)
}

// As in Consul, a dataplane needs no permission on its node, and the case of its ID does not matter.
func TestDataplaneWithoutNodeRead(t *testing.T) {
	t.Parallel()
	a := start(t, "server", func(c *Config) {
		withACLs(c)
		c.Node.Server, c.Node.Bootstrap, c.Connect.Enabled = true, true, true
		c.GRPC = GRPCListener{Addrs: []string{freeAddr(t)}}
	})
	admin := a.As(management)
	require.Eventually(t, func() bool { return admin.Accessor(within(t)) != "" }, soon, 10*time.Millisecond)
	const token, nodeID = "20000000-0000-4000-8000-000000000003", "20000000-0000-4000-8000-000000000004"
	const allServices = "20000000-0000-4000-8000-000000000005"
	rules, wide := acl.NewRules(), acl.NewRules()
	wide.AddPrefix(acl.Service, "", acl.Rule{Policy: acl.MayRead})
	rules.AddPrefix(acl.Service, "web", acl.Rule{Policy: acl.MayWrite})
	proxy := func(id, of string) catalog.Command {
		return &catalog.Register{ID: nodeID, Node: "pod", Address: "10.0.0.1", Service: &catalog.NodeService{ID: id,
			Kind: catalog.KindProxy, Service: of + "-sidecar-proxy", Port: 20000,
			Mesh: catalog.Mesh{Proxy: (&catalog.ProxyConfig{DestinationServiceName: of}).Proxy()}}}
	}
	for _, cmd := range []catalog.Command{proxy("Web-1", "web"), proxy("db-1", "db"),
		&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: allServices, Name: "all", Compiled: wide}},
		&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: allServices, SecretID: allServices,
			Grants: catalog.Grants{Policies: []catalog.Link{{ID: allServices}}}}},
		&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: token, Name: "web", Compiled: rules}},
		&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: token, SecretID: token,
			Grants: catalog.Grants{Policies: []catalog.Link{{ID: token}}}}}} {
		require.NoError(t, admin.Do(within(t), &wire.Request{Command: wire.AppendCommand(nil, cmd)}).Failure(nil))
	}
	conn, err := grpc.NewClient(a.cfg.GRPC.Addrs[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	ctx, plane := grpcmeta.AppendToOutgoingContext(within(t), "x-consul-token", token), pbdataplane.NewDataplaneServiceClient(conn)

	params, err := plane.GetEnvoyBootstrapParams(ctx, &pbdataplane.GetEnvoyBootstrapParamsRequest{ProxyId: "wEB-1",
		NodeSpec: &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeId{NodeId: nodeID}})
	require.NoError(t, err)
	require.Equal(t, "web pod", params.Identity+" "+params.NodeName)
	first, err := clusters(t, conn, ctx, "pod", "wEB-1")
	require.NoError(t, err)
	require.Equal(t, "local_app", first.Resources[0].Name)
	refusal := func(secret, node, id string) string {
		_, err := plane.GetEnvoyBootstrapParams(grpcmeta.AppendToOutgoingContext(within(t), "x-consul-token", secret),
			&pbdataplane.GetEnvoyBootstrapParamsRequest{ProxyId: id,
				NodeSpec: &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeName{NodeName: node}})
		require.Error(t, err)
		return err.Error()
	}
	for secret, want := range map[string]string{token: "PermissionDenied.*service:read", "": "PermissionDenied.*service:read",
		allServices: "NotFound.*Service not found"} {
		missing := refusal(secret, "pod", "web-2")
		require.Regexp(t, want, missing)
		require.Equal(t, missing, refusal(secret, "other", "web-1"), "it must not learn which nodes exist")
		if secret != allServices {
			require.Equal(t, missing, refusal(secret, "pod", "db-1"), "it must not learn which proxies exist")
		}
	}
	require.Regexp(t, "NotFound.*Service not found", refusal(management, "pod", "web-2"))
	require.Regexp(t, "NotFound.*node not found", refusal(management, "other", "web-1"))
	_, err = clusters(t, conn, ctx, "pod", "db-1")
	require.Equal(t, codes.PermissionDenied, grpcstatus.Code(err), "%v", err)

	resp := a.As(token).Do(ctx, &wire.Request{Read: &wire.Read{Query: &catalog.NodeServicesQuery{Node: "pod", Instance: "web-1"}}})
	found := resp.Answer.Value.(*catalog.NodeServices)
	require.Equal(t, &catalog.Node{Node: "pod"}, found.Node, "the rest of the node stays hidden")
	require.Len(t, found.Services, 1)
}

// clusters asks for configuration as an Envoy does that a dataplane has started.
func clusters(t *testing.T, conn *grpc.ClientConn, ctx context.Context, node, id string) (
	*discovery.DeltaDiscoveryResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := discovery.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	require.NoError(t, err)
	where, err := structpb.NewStruct(map[string]any{"node_name": node})
	require.NoError(t, err)
	require.NoError(t, stream.Send(&discovery.DeltaDiscoveryRequest{TypeUrl: xds.Cluster,
		Node: &core.Node{Id: id, Metadata: where}}))
	return stream.Recv()
}

// requireSigned checks that a certificate leads to the active root.
func requireSigned(t *testing.T, cert string, trusted *pbconnectca.WatchRootsResponse) {
	block, _ := pem.Decode([]byte(cert))
	require.NotNil(t, block)
	leaf, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	for _, r := range trusted.Roots {
		require.Equal(t, r.Active, r.Id == trusted.ActiveRootId)
		require.True(t, pool.AppendCertsFromPEM([]byte(r.RootCert)))
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: pool, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	require.NoError(t, err)
	require.Equal(t, "/ns/default/dc/dc1/svc/web", leaf.URIs[0].Path)
}
