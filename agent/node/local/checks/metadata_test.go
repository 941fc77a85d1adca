package checks

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/local"
)

// HTTP checks do not connect to the metadata services of clouds, in whatever form the address is written.
func TestMetadata(t *testing.T) {
	t.Parallel()
	for address, refused := range map[string]bool{
		"169.254.169.254": true, "[::ffff:169.254.169.254]": true, "[fd00:ec2::254]": true, "100.100.100.200": true,
		"[fe80::1%25eth0]": false, "127.0.0.1": false, "10.0.0.1": false,
	} {
		addr, err := net.ResolveTCPAddr("tcp", address+":80")
		if err != nil { // a zone that is not there
			continue
		}
		err = dialer(&Config{}).Allow(addr.AddrPort().Addr())
		require.Equal(t, refused, err != nil, "%s: %v", address, err)
	}
	require.Nil(t, dialer(&Config{Metadata: true}).Allow)
}

// The check does not follow a name to such an address either. Here the address of a real server counts as one, so that
// the test asks no cloud.
func TestMetadataByName(t *testing.T) {
	t.Parallel()
	srv := httptest.NewServer(http.NotFoundHandler())
	defer srv.Close()
	_, port, err := net.SplitHostPort(srv.Listener.Addr().String())
	require.NoError(t, err)
	r := runWith(t, Config{Barred: netip.Addr.IsLoopback}, local.CheckDefinition{HTTP: "http://localhost:" + port})
	require.Equal(t, "critical", r.status)
	require.Contains(t, r.output, errMetadata.Error())
}
