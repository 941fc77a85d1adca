//go:build system && linux

package e2e

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// servePorts starts an instance with the ports "web", which is the default, and "admin". They answer with the port's
// name and the instance's ID.
func (m *envoyMesh) servePorts(id, name string, upstreams []any) {
	var ports []any
	for _, port := range []string{"web", "admin"} {
		app := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, port, " of ", id)
		}))
		app.Config.Protocols = new(http.Protocols)
		app.Config.Protocols.SetHTTP1(true)
		app.Config.Protocols.SetUnencryptedHTTP2(true)
		app.Start()
		m.t.Cleanup(app.Close)
		ports = append(ports, map[string]any{"Name": port, "Port": app.Listener.Addr().(*net.TCPAddr).Port,
			"Default": port == "web"})
	}
	m.client.Must("PUT", "/v1/agent/service/register", map[string]any{"ID": id, "Name": name, "Ports": ports,
		"Connect": map[string]any{"SidecarService": map[string]any{"Port": testcluster.FreePort(m.t),
			"Proxy": map[string]any{"Upstreams": upstreams},
			"Check": map[string]any{"CheckID": id + "-ttl", "TTL": "1h", "Status": "passing"}}}})
	if m.builtIn[id] {
		program(m.t, m.client, "connect", "proxy", "-sidecar-for", id)
		return
	}
	m.envoy(m.client, id, "-sidecar-for", id)
}

// Built-in proxies and Envoys reach each other's named ports, and intentions hold there.
func TestNamedPortsInTheMesh(t *testing.T) {
	t.Parallel()
	m := startMesh(t, need.Program(t, "envoy"))
	m.builtIn = map[string]bool{"api-1": true}
	urls := map[string][]string{} // by port, one for each kind of proxy
	for _, id := range []string{"api-1", "api-2"} {
		var upstreams []any
		for _, port := range []string{"", "web", "admin", "none"} {
			at := testcluster.FreePort(t)
			urls[port] = append(urls[port], fmt.Sprint("http://127.0.0.1:", at))
			upstreams = append(upstreams, map[string]any{"destination_name": "api", "destination_port": port,
				"local_bind_port": at})
		}
		m.servePorts(id, "api", upstreams)
	}
	reachesBoth := func(what, url, want string) {
		seen := map[string]bool{}
		testcluster.Eventually(t, what+" at "+url, func() string {
			status, text, err := get(url, nil)
			if status == http.StatusOK && err == nil {
				require.True(t, strings.HasPrefix(text, want+" of "), "%s: %s", what, text)
				seen[text] = true
			}
			if len(seen) != 2 {
				return fmt.Sprint(seen, status, text, err)
			}
			return ""
		})
	}
	for _, protocol := range []string{"tcp", "grpc", "http"} {
		m.write(`{"Kind":"service-defaults","Name":"api","Protocol":"` + protocol + `"}`)
		m.speaks("api-2", protocol)
		for i := range 2 {
			for port, want := range map[string]string{"": "web", "web": "web", "admin": "admin"} {
				reachesBoth(protocol+" to the port "+port, urls[port][i], want)
			}
			status, text, _ := get(urls["none"][i], nil)
			require.NotEqual(t, http.StatusOK, status, text)
		}
	}
	m.write(`{"Kind":"service-intentions","Name":"api","Sources":[{"Name":"api","Permissions":[
		{"Action":"deny","HTTP":{"PathPrefix":"/secret"}}, {"Action":"allow","HTTP":{"PathPrefix":"/"}}]}]}`)
	for _, url := range urls["admin"] {
		m.await("a denied path", url+"/secret", nil, "403")
		reachesBoth("an allowed path", url+"/open", "admin")
	}
	require.Contains(t, m.stats("api-2", "upstream_rq_200"), "cluster.local_app_admin.")
}

// speaks waits until an Envoy's named ports have the protocol.
func (m *envoyMesh) speaks(id, protocol string) {
	testcluster.Eventually(m.t, id+" speaks "+protocol, func() string {
		all := m.page(id, "/config_dump?resource=dynamic_listeners&mask=active_state")
		if strings.Contains(all, "http_connection_manager") != (protocol != "tcp") ||
			strings.Contains(all, `"codec_type": "HTTP2"`) != (protocol == "grpc") {
			return "it has the listeners before"
		}
		return ""
	})
}

// Transparent proxies of both kinds find named ports by their virtual addresses.
func TestTransparentNamedPorts(t *testing.T) {
	t.Parallel()
	need.Program(t, "envoy")
	runRedirected(t, "testdata/transparent_ports.sh")
}
