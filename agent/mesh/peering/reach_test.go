package peering

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// The LAN address of a peer may belong to another machine here, such as a server of this very cluster.
func TestAddressOfAnotherMachine(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	parsed, err := parse(east.token("west"))
	require.NoError(t, err)
	parsed.ServerAddresses = []string{silent.Addr().String(), west.address, east.address}
	require.Empty(t, west.establish("east", parsed.encode()))
	west.reaches("east", catalog.PeeringActive)
}

// West's gateway takes east's addresses in turn, and the first leads elsewhere.
func TestGatewayReachesOneOfTheAddresses(t *testing.T) {
	t.Parallel()
	east, west := newCluster(t, "east"), newCluster(t, "west")
	var asked atomic.Int32
	gateway := west.listen(func() *Keeper {
		if asked.Add(1)%2 == 1 {
			return west.now()
		}
		return east.now()
	})
	parsed, err := parse(east.token("west"))
	require.NoError(t, err)
	p := &catalog.Peering{PeerID: parsed.PeerID, Key: "key", PeerCAPems: parsed.CA, PeerServerName: parsed.ServerName,
		PeerServerAddresses: []string{west.address, west.address}} // so that dialling directly cannot help
	conn, _, err := west.now().call(t.Context(), p, &frame{}, []string{gateway})
	require.ErrorIs(t, err, errRefused, "east has responded, and knows no such key")
	require.Nil(t, conn)
}
