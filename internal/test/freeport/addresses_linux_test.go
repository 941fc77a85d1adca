//go:build system

package freeport

import (
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// Some agents listen on all addresses. The test needs a second loopback address, which the first tier does not have.
func TestPortInUseAtAnotherAddress(t *testing.T) {
	port, err := Find()
	require.NoError(t, err)
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.2", strconv.Itoa(port)))
	require.NoError(t, err)
	defer l.Close()
	require.False(t, free(port))
}
