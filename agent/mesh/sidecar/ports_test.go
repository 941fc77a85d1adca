package sidecar

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/state"
	"concord/catalog"
)

func TestAWrongPortIsNeverReached(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a.consul")
	named := func(name string) catalog.Port {
		app := server(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, name) })
		at, err := net.ResolveTCPAddr("tcp", app)
		require.NoError(t, err)
		return catalog.Port{Name: name, Port: at.Port, Default: name == "web"}
	}
	api, shop := w.sidecar("api", "127.0.0.1:1", "http"), w.sidecar("shop", "127.0.0.1:1", "http")
	ports := catalog.Ports{named("web"), named("Admin")}
	api.Registration.Config.LocalServicePorts, api.Registration.Config.LocalServicePort = ports, ports.Default()
	u, at := calls(w, shop, "http", "api", api)
	server, caller := w.run(api), w.run(shop)
	asks := func(port string) string {
		u.Port = port // the caller has connections to the port before
		require.NoError(t, caller.Set(shop))
		resp, err := http.Get("http://" + at)
		require.NoError(t, err)
		defer resp.Body.Close()
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode == http.StatusOK {
			return string(text)
		}
		return "refused"
	}
	for _, c := range [][2]string{{"", "web"}, {"none", "refused"}, {"web", "web"}, {"admin", "Admin"}} {
		require.Equal(t, c[1], asks(c[0]), c[0])
	}
	api.Registration.Config.LocalServicePorts = nil
	require.NoError(t, server.Set(api))
	require.Equal(t, "refused", asks("admin"), "over the connection that stands")
	require.Equal(t, "refused", asks("web"), "over a new one")

	earlier, err := tls.Listen("tcp", "127.0.0.1:0", server.who.server) // a proxy that knows no named ports
	require.NoError(t, err)
	defer earlier.Close()
	go func() {
		if c, err := earlier.Accept(); err == nil {
			io.Copy(io.Discard, c)
			c.Close()
		}
	}()
	to := newTarget("tcp")
	to.set(&reach{who: caller.who, service: "api", dc: "dc1", port: "admin", timeout: 4 * connectTimeout},
		balance.Settings{}, []state.Endpoint{})
	_, err = to.dial(t.Context(), earlier.Addr().String())
	require.ErrorIs(t, err, errPortIgnored)
}
