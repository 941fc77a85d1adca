package freeport

import (
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// Some agents listen on all addresses.
func TestPortInUseAtAnotherAddress(t *testing.T) {
	port, err := Find()
	require.NoError(t, err)
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.2", strconv.Itoa(port)))
	require.NoError(t, err)
	defer l.Close()
	require.False(t, free(port))
}
