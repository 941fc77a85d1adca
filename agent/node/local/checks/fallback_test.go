package checks

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// oneListener is a network that refuses all addresses but one.
type oneListener struct {
	switchboard
	address string
}

func (n oneListener) Dial(_ context.Context, _, address string, _ network.Options) (net.Conn, error) {
	if address != n.address {
		return nil, errors.New(address + " refused")
	}
	near, far := net.Pipe()
	return near, far.Close()
}

func TestTCPFallback(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{"127.0.0.1:1": "passing: TCP connect 127.0.0.1:1: Success",
		"127.0.0.7:1": "passing: TCP connect 127.0.0.7:1: Success", "": "critical: 127.0.0.7:1 refused"} {
		r := runWith(t, Config{Network: oneListener{address: address}}, check{TCP: "127.0.0.1:1", TCPFallback: "127.0.0.7:1"})
		require.Equal(t, want, r.status+": "+r.output)
	}
}
