//go:build system && linux

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"testing"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// Clients outside the mesh reach a service in it, and one outside of it, through gateways that are Envoys.
func TestGateways(t *testing.T) {
	program := need.Program(t, "envoy")
	t.Parallel()
	leadsInAndOut(t, program)
}

// The same without any Envoy.
func TestBuiltInGateways(t *testing.T) {
	t.Parallel()
	leadsInAndOut(t, "")
}

func leadsInAndOut(t *testing.T, envoy string) {
	m := startMesh(t, envoy)
	m.builtIn["api-1"] = true
	m.write(`{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`)
	m.serve("api-1", "api", "1", 0)
	m.leadOutside()
	m.gateway("ingress")
	m.gateway("api")

	plain, secure := testcluster.FreePort(t), testcluster.FreePort(t)
	m.write(fmt.Sprintf(`{"Kind":"ingress-gateway","Name":"ingress-gateway","Listeners":[
		{"Port":%d,"Protocol":"http","Services":[{"Name":"bank","Hosts":["*"]}]},
		{"Port":%d,"Protocol":"http","TLS":{"Enabled":true},"Services":[{"Name":"api","Hosts":["localhost"]}]}]}`,
		plain, secure))
	bank := fmt.Sprintf("http://127.0.0.1:%d", plain)
	m.await("into the mesh and out again", bank, nil, "200 bank")
	roots := x509.NewCertPool()
	for _, r := range testcluster.Get[struct{ Roots []struct{ RootCert string } }](m.client, "/v1/connect/ca/roots").Roots {
		roots.AppendCertsFromPEM([]byte(r.RootCert))
	}
	client := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	testcluster.Eventually(t, "a certificate for the host", func() string {
		status, text, err := getBy(client, fmt.Sprintf("https://localhost:%d/x", secure), nil)
		return map[bool]string{false: fmt.Sprint(status, text, err)}[text == "api-1 /x"]
	})

	routed := testcluster.FreePort(t)
	m.write(fmt.Sprintf(`{"Kind":"api-gateway","Name":"api-gateway",
		"Listeners":[{"Name":"l","Port":%d,"Protocol":"http"}]}`, routed))
	m.write(`{"Kind":"http-route","Name":"all","Parents":[{"Name":"api-gateway"}],"Rules":[{"Services":[{"Name":"bank"}]},
		{"Matches":[{"Path":{"Match":"prefix","Value":"/v1"}}],"Filters":{"URLRewrite":{"Path":"/"}},
		"Services":[{"Name":"api"}]}]}`)
	m.await("the longer path counts", fmt.Sprintf("http://127.0.0.1:%d/v1/x", routed), nil, "200 api-1 /x")
	m.await("the other rule", fmt.Sprintf("http://127.0.0.1:%d/x", routed), nil, "200 bank")

	m.write(`{"Kind":"service-intentions","Name":"bank","Sources":[{"Name":"ingress-gateway",
		"Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"/vault"}}]}]}`)
	m.await("the terminating gateway asks the intentions", bank+"/x/../vault", nil, "403")
	m.await("other paths", bank+"/x", nil, "200 bank")
	m.client.Must("DELETE", "/v1/config/ingress-gateway/ingress-gateway", nil)
	m.await("the port closes", bank, nil, "connection refused")
}
