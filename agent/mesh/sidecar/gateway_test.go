package sidecar

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// behind is a server with TLS that says its name.
func behind(t testing.TB, name string) []state.Endpoint {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, name) }))
	t.Cleanup(s.Close)
	return []state.Endpoint{{Address: "127.0.0.1", Port: s.Listener.Addr().(*net.TCPAddr).Port, Healthy: true}}
}

func meshGateway(t testing.TB) *state.Proxy {
	return &state.Proxy{Datacenter: "dc1", TrustDomain: domain, Registration: state.Registration{Service: "gateway",
		Kind: catalog.KindMeshGateway, Address: "127.0.0.1", Port: freePort(t)}, MeshGateway: &state.MeshGateway{}}
}

// A mesh gateway passes connections on to what they name, and cannot read them.
func TestMeshGateway(t *testing.T) {
	t.Parallel()
	s := meshGateway(t)
	at, one, old := fmt.Sprintf("127.0.0.1:%d", s.Registration.Port), behind(t, "api"), behind(t, "old")
	s.MeshGateway = &state.MeshGateway{Services: []*state.Served{{Name: "API", Endpoints: map[string][]state.Endpoint{
		"": one, "v1": old}, Resolver: &entry.ServiceResolver{Subsets: map[string]entry.Subset{"v1": {}}}}},
		Exported:    []*catalog.Exported{{Service: "api", Peers: []string{"west"}}},
		Datacenters: map[string][]state.Endpoint{"dc2": behind(t, "dc2")}, Servers: behind(t, "servers"),
		Imported: map[string][]state.Endpoint{"db.default.default.dc1.external.east": behind(t, "east")}}
	p := New(nil)
	require.NoError(t, p.Set(s))
	t.Cleanup(func() { p.Stop(0) })
	ask := func(name string) string {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
			DialTLSContext: func(context.Context, string, string) (net.Conn, error) {
				return tls.Dial("tcp", at, &tls.Config{ServerName: name, InsecureSkipVerify: true})
			}}}
		resp, err := client.Get("https://any")
		if err != nil {
			return "refused"
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return string(text)
	}
	for name, want := range map[string]string{
		"api.default.dc1.internal." + domain:           "api",
		"API.Default.dc1.internal." + domain:           "api",
		"v1.api.default.dc1.internal." + domain:        "old",
		"api.default.default.west.external." + domain:  "api",
		"api.default.default.other.external." + domain: "refused",
		"v2.api.default.dc2.internal." + domain:        "dc2",
		"dc2.internal." + domain:                       "refused",
		"server.dc1.peering." + domain:                 "servers",
		"db.default.default.dc1.external.east":         "east",
		"db.default.dc1.internal." + domain:            "refused",
		"192.0.2.1":                                    "refused", // that is no name
	} {
		require.Equal(t, want, ask(name), name)
	}
	_, err := says(dialTest(t, at), strings.Repeat("no TLS", 9))
	require.Error(t, err)

	next := *s
	next.MeshGateway = &state.MeshGateway{Datacenters: s.MeshGateway.Datacenters}
	require.NoError(t, p.Set(&next))
	require.Equal(t, "refused", ask("api.default.dc1.internal."+domain))
	require.Equal(t, "dc2", ask("api.default.dc2.internal."+domain))
	next.Registration.Config.Config = map[string]any{"envoy_gateway_no_default_bind": true}
	require.ErrorIs(t, p.Set(&next), state.ErrNowhere)
	_, err = net.Dial("tcp", at)
	require.Error(t, err)
	next.Registration.Config.Config = map[string]any{"envoy_gateway_bind_addresses": map[string]any{
		"all": map[string]any{"Address": "0.0.0.0", "Port": s.Registration.Port}}} // which covers its own address
	require.NoError(t, p.Set(&next))
	require.Equal(t, "dc2", ask("api.default.dc2.internal."+domain))
}

// A mesh gateway closes the connections of strangers, whatever they send, and goes on.
func FuzzGateway(f *testing.F) {
	s := meshGateway(f)
	p := New(nil)
	require.NoError(f, p.Set(s))
	f.Cleanup(func() { p.Stop(0) })
	for _, text := range []string{"", "GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01\x00\x05\x01\x00\x00\x01\x03"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, first []byte) {
		c := dialTest(t, fmt.Sprintf("127.0.0.1:%d", s.Registration.Port))
		c.Write(first)
		c.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, c) // ends only because the proxy closes the connection
	})
}
