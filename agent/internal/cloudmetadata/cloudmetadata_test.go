package cloudmetadata

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// No test connects to such an address: the function alone says what would happen.
func TestRefuse(t *testing.T) {
	t.Parallel()
	for address, refused := range map[string]bool{
		"169.254.169.254": true, "169.254.170.2": true, "100.100.100.200": true, "100.100.100.201": false,
		"100.96.0.96": true, "100.80.80.80": true, "168.63.129.16": true, "192.0.0.192": true,
		"[fd00:ec2::254]": true, "[fd00:ec2::23]": true, "[fd20:ce::254]": true, "[fd00:42::42]": true,
		"[fd00:c1::a9fe:a9fe]": true, "[fd00:a9fe:a9fe::1]": true, "[fd00:100::100:200]": true,
		"[fe80::a9fe:a9fe]": true, "[fe80::a9fe:a9fe%eth0]": true, "[FE80:0::A9FE:A9FE%1]": true, "[fe80::1%eth0]": false,
		"[::ffff:169.254.169.254]": true, "[::ffff:a9fe:a9fe]": true, "[::169.254.169.254]": true,
		"[::ffff:0:169.254.169.254]": true, "[64:ff9b::a9fe:a9fe]": true, "[64:ff9b:1::a9fe:a9fe]": true,
		"[64:ff9b::7f00:1]": false, "[::ffff:10.0.0.1]": false,
		"127.0.0.1": false, "10.0.0.1": false, "[::1]": false, "[fd00::1]": false, "[::]": false,
	} {
		require.Equal(t, refused, Refuse(netip.MustParseAddrPort(address+":80").Addr()) != nil, address)
	}
	require.ErrorContains(t, Refuse(netip.MustParseAddr("169.254.169.254")), "cloud metadata service")
}
