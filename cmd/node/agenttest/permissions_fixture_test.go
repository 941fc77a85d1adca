package agenttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"
)

// newRouteFixture fills a production-like federation. role is the agent of dc1 to call: "server" or "client".
func newRouteFixture(w *World, role string) *routeFixture {
	metrics := serveHTTP(w, func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "some metrics") })
	p := startProduction(w, fmt.Sprintf(`encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
		acl { enable_key_list_policy = true }, ui_config { metrics_proxy { base_url = %q } }`, metrics))
	server, partner := p.primary.Servers[0], p.peer.Servers[0]
	agents := map[string]*Agent{"server": server, "client": p.primary.Clients[0], "secondary": p.secondary.Clients[0]}
	f := &routeFixture{w: w, agent: agents[role], others: agents, tokens: map[string]string{}}
	f.values = map[string]string{"agent": f.agent.Name, "gossip": server.lanAddr(),
		"invitation": partner.peeringToken("again")}
	partner.Put("/v1/catalog/register", `{"Node":"n","Address":"127.0.0.9","Service":{"Service":"far"}}`)
	partner.Put("/v1/config",
		`{"Kind":"exported-services","Name":"default","Services":[{"Name":"far","Consumers":[{"Peer":"dc1"}]}]}`)
	f.values["publicKey"], f.values["jwt"] = signedJWT(w)
	f.values["domain"] = get[struct{ TrustDomain string }](f.agent, "/v1/connect/ca/roots").TrustDomain
	for _, prefix := range []string{"out-", "in-"} {
		for _, r := range routeRecords {
			if f.manage(strings.ReplaceAll(r.request, "%", prefix)); r.name != "" {
				f.values[r.name] = f.values["id"]
			}
		}
	}
	for _, request := range sharedRouteRecords {
		f.manage(request)
	}
	return f
}

// routeRecords exist twice: % stands for "in-" and for "out-". $NAME is the ID of the first kind.
var routeRecords = []struct{ name, request string }{
	{"", `PUT /v1/catalog/register {"Node":"%node","Address":"127.0.0.9","NodeMeta":{"rack":"r1"},
		"Service":{"Service":"%web","Tags":["v1"],"Port":80},"Checks":[{"CheckID":"%host","Status":"passing"},
		{"CheckID":"%alive","ServiceID":"%web","Status":"passing"}]}`},
	{"", `PUT /v1/catalog/register {"Node":"%node","SkipNodeUpdate":true,"Service":{"Service":"%db","Port":81}}`},
	{"", `PUT /v1/catalog/register {"Node":"%node","SkipNodeUpdate":true,"Service":{"Service":"%web-proxy","Port":82,
		"Kind":"connect-proxy","Proxy":{"DestinationServiceName":"%web","Upstreams":[
		{"DestinationName":"in-db","LocalBindPort":1},{"DestinationName":"out-db","LocalBindPort":2}]}}}`},
	{"", `PUT /v1/catalog/register {"Node":"%node","SkipNodeUpdate":true,
		"Service":{"Service":"%ingress","Kind":"ingress-gateway","Port":83}}`},
	{"", `PUT /v1/catalog/register {"Node":"%node","SkipNodeUpdate":true,
		"Service":{"Service":"%mesh","Kind":"mesh-gateway","Port":84}}`},
	{"", `PUT /v1/config {"Kind":"ingress-gateway","Name":"%ingress","Listeners":[
		{"Port":1,"Services":[{"Name":"in-web"}]},{"Port":2,"Services":[{"Name":"out-web"}]}]}`},
	{"", `PUT /v1/config {"Kind":"service-defaults","Name":"%web","Protocol":"tcp"}`},
	{"intention", `POST /v1/connect/intentions {"SourceName":"%db","DestinationName":"%web","Action":"allow"}`},
	{"", `PUT /v1/connect/intentions/exact?source=%web&destination=%db {"Action":"allow"}`},
	{"", `PUT /v1/coordinate/update {"Node":"%node","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,"Height":1}}`},
	{"session", `PUT /v1/session/create {"Node":"%node","TTL":"1h","NodeChecks":["%host"]}`},
	{"", `PUT /v1/kv/%folder/key?acquire=$session a value`},
	{"", `PUT /v1/kv/%folder/mortal?ttl=1h a value`},
	{"query", `POST /v1/query {"Name":"%query","Service":{"Service":"in-web"}}`},
	{"", `PUT /v1/event/fire/%event`},
	{"", `PUT /v1/agent/service/register {"Name":"%local","Port":85,"Connect":{"SidecarService":{
		"Check":{"TTL":"1h"}}},"Check":{"CheckID":"%beat","TTL":"1h","Status":"passing"}}`},
}

// sharedRouteRecords are those without a name that a rule could have.
var sharedRouteRecords = []string{
	`PUT /v1/agent/check/register {"Name":"in-disk","TTL":"1h"}`,
	`PUT /v1/acl/auth-method {"Name":"ci","Type":"jwt",
		"Config":{"JWTValidationPubKeys":[$publicKey],"JWTSupportedAlgs":["ES256"]}}`,
	`PUT /v1/acl/binding-rule {"AuthMethod":"ci","BindType":"service","BindName":"in-web"}`,
}

// signedJWT returns a public key as a JSON string, and a token that it verifies.
func signedJWT(w *World) (publicKey, jwt string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(w, err)
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	require.NoError(w, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	require.NoError(w, err)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"nbf":1,"exp":%d}`, time.Now().Add(time.Hour).Unix()))
	require.NoError(w, err)
	jwt, err = signed.CompactSerialize()
	require.NoError(w, err)
	return strconv.Quote(string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))), jwt
}
