package checks

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// An address without a host means this machine, for every kind of check.
func TestChecksWithoutAHost(t *testing.T) {
	t.Parallel()
	portOf := func(a net.Addr) string { return strings.TrimPrefix(a.String(), "127.0.0.1") }
	rpc := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(rpc, health.NewServer())
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") == "application/grpc" {
			rpc.ServeHTTP(w, r)
		} else if to := r.FormValue("to"); to != "" {
			http.Redirect(w, r, to, http.StatusFound)
		}
	})
	plainServer, secureServer := httptest.NewUnstartedServer(handler), httptest.NewUnstartedServer(handler)
	plainServer.Config.Protocols, secureServer.EnableHTTP2 = new(http.Protocols), true
	plainServer.Config.Protocols.SetHTTP1(true)
	plainServer.Config.Protocols.SetUnencryptedHTTP2(true)
	plainServer.Start()
	defer plainServer.Close()
	secureServer.StartTLS()
	defer secureServer.Close()
	echo, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	defer echo.Close()
	go func() {
		if _, from, err := echo.ReadFrom(make([]byte, 1)); err == nil {
			_, _ = echo.WriteTo([]byte("here"), from)
		}
	}()
	plain, secure := portOf(plainServer.Listener.Addr()), portOf(secureServer.Listener.Addr())
	for _, def := range []check{
		{HTTP: "http://" + plain}, {HTTP: "https://" + secure, TLSSkipVerify: true},
		{HTTP: "http://" + plain + "/?to=/other"}, {HTTP: "http://" + plain + "/?to=http://127.0.0.1" + plain},
		{TCP: plain}, {TCP: secure, TCPUseTLS: true, TLSSkipVerify: true}, {UDP: portOf(echo.LocalAddr())},
		{GRPC: plain}, {GRPC: secure, GRPCUseTLS: true, TLSSkipVerify: true},
		{H2PING: plain}, {H2PING: secure, H2PingUseTLS: true, TLSSkipVerify: true},
	} {
		r := runOnce(t, def)
		require.Equal(t, "passing", r.status, "%+v: %s", def, r.output)
	}
	barred := runWith(t, Config{Barred: netip.Addr.IsLoopback}, check{HTTP: "http://" + plain})
	require.Contains(t, barred.output, errMetadata.Error())
}
