package dnsapi

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// crowded is a network on which the first ports that are asked for are in use for UDP.
type crowded struct {
	network.Network
	taken int
}

func (c *crowded) ListenPacket(address string) (network.PacketConn, error) {
	if c.taken--; c.taken >= 0 {
		return nil, fmt.Errorf("listen udp %s: %w", address, syscall.EADDRINUSE)
	}
	return c.Network.ListenPacket(address)
}

func TestAnyPortIsOneThatIsFreeForUDPToo(t *testing.T) {
	t.Parallel()
	l, p, err := listenBoth(&crowded{network.Or(nil), 3}, "127.0.0.1:0")
	require.NoError(t, err)
	require.Equal(t, l.Addr().String(), p.LocalAddr().String())
	require.NoError(t, p.Close())
	require.NoError(t, l.Close())

	_, _, err = listenBoth(&crowded{network.Or(nil), portDraws}, "127.0.0.1:0")
	require.ErrorIs(t, err, syscall.EADDRINUSE)
}
