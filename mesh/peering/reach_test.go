package peering

import (
	"fmt"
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

func TestAddressesThatWorkAreKept(t *testing.T) {
	t.Parallel()
	lan, wan := []string{"lan1", "lan2"}, []string{"wan1", "wan2"}
	l := &link{external: lan, conn: &wire{address: "lan1"}}
	require.Equal(t, []string{"wan1", "wan2", "lan2", "lan1"}, l.addressesAfter(&frame{Addresses: wan}),
		"an earlier release names only its WAN addresses, and any of its servers may lead next")
	require.Equal(t, []string{"lan1", "lan3"}, l.addressesAfter(&frame{Addresses: []string{"lan1", "lan3"}}))
	require.Equal(t, wan, l.addressesAfter(&frame{Addresses: wan, AllAddresses: true}))

	for i := range 100 {
		l.external = l.addressesAfter(&frame{Addresses: []string{fmt.Sprint("wan", i)}})
		require.Contains(t, l.external, "lan1")
		require.LessOrEqual(t, len(l.external), 1+maxKept)
	}
}
