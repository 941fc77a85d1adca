//go:build system && linux

package e2e

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// Services of two clusters talk through built-in proxies.
func TestPeeredSidecars(t *testing.T) {
	t.Parallel()
	peersTalk(t, "")
}

// Services of two clusters talk through Envoys, and through the mesh gateways of both.
func TestPeeredEnvoys(t *testing.T) {
	program := need.Program(t, "envoy")
	t.Parallel()
	peersTalk(t, program)
}

// peersTalk has web in the west (partner) call api in the east (dc1). The intentions of the east decide, and its root
// certificate changes. Without an Envoy, the built-in proxies serve.
func peersTalk(t *testing.T, envoy string) {
	meshes, port := productionMeshes(t, envoy, testcluster.ProductionOptions{}), testcluster.FreePort(t)
	east, west := meshes["dc1"], meshes["partner"]
	west.peer = "dc1"
	east.serve("api-1", "api", "1", 0)
	west.serve("web-1", "web", "1", port)
	east.write(`{"Kind":"service-intentions","Name":"*","Sources":[{"Name":"*","Peer":"partner","Action":"allow"}]}`)
	run := func(m *envoyMesh, args ...string) string {
		t.Helper()
		out, code := m.client.Run(args...)
		require.Zero(t, code, out)
		return strings.TrimSpace(out)
	}
	east.leadOutside()
	if envoy != "" {
		east.write(`{"Kind":"mesh","Peering":{"PeerThroughMeshGateways":true}}`)
		east.dc.AdmitGateways()
		east.startGateway()
		west.startGateway()
		east.client.WaitFor(t, "the gateway", "/v1/health/service/mesh-gateway", 1)
		token := run(east, "peering", "generate-token", "-name=partner")
		testcluster.Eventually(t, "the peering moves to the gateway", func() string {
			out, code := west.client.Run("peering", "establish", "-name=dc1", "-peering-token="+token)
			return map[bool]string{false: out}[code == 0] // the gateway may not listen yet
		})
	}
	run(east, "services", "export", "-name=api", "-consumer-peers=partner")
	api := fmt.Sprintf("http://127.0.0.1:%d/", port)
	west.await("traffic between clusters", api, nil, "200 api-1")
	callsOutside(t, west, east)
	if envoy != "" {
		require.NotZero(t, east.passed("server"), "the servers talk through the gateway, too")
		require.NotZero(t, east.passed("api"))
		west.write(`{"Kind":"proxy-defaults","Name":"global","MeshGateway":{"Mode":"local"}}`)
		testcluster.Eventually(t, "connections leave through the gateway of the west", func() string {
			west.await("traffic through both gateways", api, nil, "200 api-1")
			return map[bool]string{true: "they do not"}[west.passed("api") == 0]
		})
	}

	intentions := func(sources string) {
		east.write(`{"Kind":"service-intentions","Name":"api","Sources":[` + sources + `]}`)
	}
	intentions(`{"Name":"web","Peer":"partner","Action":"deny"}`)
	west.await("a deny cuts it", api, nil, "EOF")
	intentions(`{"Name":"*","Peer":"partner","Action":"deny"},{"Name":"web","Action":"deny"},
		{"Name":"web","Peer":"partner","Action":"allow"}`)
	west.await("only web of the west may call", api, nil, "200 api-1")
	east.write(`{"Kind":"service-defaults","Name":"api","Protocol":"http"}`)
	intentions(`{"Name":"web","Peer":"partner","Permissions":[{"Action":"deny","HTTP":{"PathPrefix":"/secret"}},
		{"Action":"allow","HTTP":{"PathPrefix":"/"}}]}`)
	west.await("a request is denied", api+"secret", nil, "403")
	west.await("others are not", api, nil, "200 api-1")

	followsChain(east, west, api)

	before := east.issuer("api-1")
	east.client.Must("PUT", "/v1/connect/ca/configuration", `{"Provider":"consul","ForceWithoutCrossSigning":true,
		"Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}}`)
	testcluster.Eventually(t, "a certificate that only the new root has signed", func() string {
		if now := east.issuer("api-1"); now == "" || now == before {
			return "it has that of " + now
		}
		return ""
	})
	west.await("the west trusts the new root", api, nil, "200 api-1")
	if envoy == "" {
		endsWithPeering(t, west, east)
	}
}

// followsChain has the entries of the east send calls for api to a service that is not exported. Its intentions decide.
func followsChain(east, west *envoyMesh, api string) {
	east.builtIn["next-1"] = true
	east.serve("next-1", "next", "1", 0)
	east.serve("next-2", "next", "2", 0)
	east.write(`{"Kind":"service-defaults","Name":"next","Protocol":"http"}`)
	east.write(`{"Kind":"service-resolver","Name":"next","DefaultSubset":"v1","Failover":{"v1":{"ServiceSubset":"v2"}},
		"Subsets":{"v1":{"Filter":"Service.Meta.version == 1"},"v2":{"Filter":"Service.Meta.version == 2"}}}`)
	east.write(`{"Kind":"service-router","Name":"api","Routes":[{"Match":{"HTTP":{"PathPrefix":"/v2/"}},
		"Destination":{"Service":"next","PrefixRewrite":"/"}}]}`)
	west.await("a route to a default subset", api+"v2/a", nil, "200 next-1 /a")
	west.await("other requests", api, nil, "200 api-1")
	east.client.Must("PUT", "/v1/agent/check/fail/next-1-ttl", nil)
	west.await("a failover", api+"v2/a", nil, "200 next-2 /a")
	east.write(`{"Kind":"service-splitter","Name":"api","Splits":[{"Weight":0},{"Weight":100,"Service":"next"}]}`)
	west.await("a split", api, nil, "200 next-2")
	east.write(`{"Kind":"service-intentions","Name":"next","Sources":[{"Name":"web","Peer":"partner","Action":"deny"}]}`)
	west.await("the target's intentions", api+"v2/a", nil, "403")
	east.client.Must("DELETE", "/v1/config/service-splitter/api", nil)
	west.await("the service's own instances", api, nil, "200 api-1")
}

// endsWithPeering checks that a connection to api ends when the peering does. Any program with a certificate of the
// other cluster could hold it.
func endsWithPeering(t *testing.T, west, east *envoyMesh) {
	leaf := testcluster.Get[struct{ CertPEM, PrivateKeyPEM string }](west.client, "/v1/agent/connect/ca/leaf/web")
	pair, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	require.NoError(t, err)
	proxy := testcluster.Get[struct{ Port int }](east.client, "/v1/agent/service/api-1-sidecar-proxy")
	c, err := tls.Dial("tcp", fmt.Sprint(east.client.Host, ":", proxy.Port), &tls.Config{InsecureSkipVerify: true,
		Certificates: []tls.Certificate{pair}})
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(c, "GET / HTTP/1.1\r\nHost: api\r\n\r\n")
	require.NoError(t, err)
	answer := bufio.NewReader(c)
	res, err := http.ReadResponse(answer, nil)
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, res.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, res.StatusCode)
	out, code := east.client.Run("peering", "delete", "-name=partner")
	require.Zero(t, code, out)
	_, err = answer.ReadByte()
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

// leadOutside starts a terminating gateway that leads to bank, which has no proxy.
func (m *envoyMesh) leadOutside() {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "bank") }))
	m.t.Cleanup(app.Close)
	m.client.Must("PUT", "/v1/catalog/register", map[string]any{"Node": "old", "Address": "127.0.0.1",
		"Service": map[string]any{"Service": "bank", "Port": app.Listener.Addr().(*net.TCPAddr).Port}})
	m.write(`{"Kind":"terminating-gateway","Name":"terminating-gateway","Services":[{"Name":"bank"}]}`)
	m.gateway("terminating", "bank")
}

// gateway starts one of a kind by the command that users have. Its name is that of the kind.
func (m *envoyMesh) gateway(kind string, terminates ...string) {
	at, agent := freeAddress(m.t), m.agentOf(kind, append(terminates, kind+"-gateway")...)
	if m.program != "" {
		m.envoy(agent, kind, "-gateway", kind, "-register", "-address", at)
		return
	}
	program(m.t, agent, "connect", "proxy", "-gateway", kind, "-listen", at)
}

// callsOutside has shop in the west call bank in the east.
func callsOutside(t *testing.T, west, east *envoyMesh) {
	out, code := east.client.Run("services", "export", "-name=bank", "-consumer-peers=partner")
	require.Zero(t, code, out)
	port := testcluster.FreePort(t)
	upstream := map[string]any{"DestinationName": "bank", "DestinationPeer": west.peer, "LocalBindPort": port}
	west.client.Must("PUT", "/v1/agent/service/register", map[string]any{"Name": "shop", "Port": 1,
		"Connect": map[string]any{"SidecarService": map[string]any{"Port": testcluster.FreePort(t),
			"Proxy": map[string]any{"Upstreams": []any{upstream}}}}})
	program(t, west.agentOf("shop", "shop"), "connect", "proxy", "-sidecar-for", "shop")
	west.await("a service outside the mesh", fmt.Sprintf("http://127.0.0.1:%d", port), nil, "200 bank")
}

// issuer is the key that has signed the certificate of a service; empty: its proxy does not answer.
func (m *envoyMesh) issuer(id string) string {
	proxy := testcluster.Get[struct{ Port int }](m.client, "/v1/agent/service/"+id+"-sidecar-proxy")
	var key string
	c, err := tls.Dial("tcp", fmt.Sprint(m.client.Host, ":", proxy.Port), &tls.Config{InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			key = fmt.Sprintf("%x", s.PeerCertificates[0].AuthorityKeyId)
			return nil
		}})
	if err == nil {
		c.Close()
	}
	return key
}
