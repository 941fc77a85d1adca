package routecalls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"
)

// Fill writes the records that the calls expect. manage makes a request that must succeed, and keeps its response.
func (v Values) Fill(t testing.TB, manage func(request string)) {
	v["publicKey"], v["jwt"] = signedJWT(t)
	for _, prefix := range []string{"out-", "in-"} {
		for _, r := range records {
			if manage(strings.ReplaceAll(r.request, "%", prefix)); r.name != "" {
				v[r.name] = v["id"]
			}
		}
	}
	for _, request := range sharedRecords {
		manage(request)
	}
}

// records exist twice: % stands for "in-" and for "out-". $NAME is the ID of the first kind.
var records = []struct{ name, request string }{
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

// sharedRecords are those without a name that a rule could have.
var sharedRecords = []string{
	`PUT /v1/agent/check/register {"Name":"in-disk","TTL":"1h"}`,
	`PUT /v1/acl/auth-method {"Name":"ci","Type":"jwt",
		"Config":{"JWTValidationPubKeys":[$publicKey],"JWTSupportedAlgs":["ES256"]}}`,
	`PUT /v1/acl/binding-rule {"AuthMethod":"ci","BindType":"service","BindName":"in-web"}`,
}

// signedJWT returns a public key as a JSON string, and a token that it verifies.
func signedJWT(t testing.TB) (publicKey, jwt string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	require.NoError(t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	require.NoError(t, err)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"nbf":1,"exp":%d}`, time.Now().Add(time.Hour).Unix()))
	require.NoError(t, err)
	jwt, err = signed.CompactSerialize()
	require.NoError(t, err)
	return strconv.Quote(string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))), jwt
}
