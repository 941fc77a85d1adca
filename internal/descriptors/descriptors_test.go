package descriptors

import (
	"math"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShares(t *testing.T) {
	t.Parallel()
	for limit, want := range map[uint64]Shares{
		256: {Limit: 256, Store: 32, HTTP: 48, Server: 32, Gossip: 16, DNS: 16, GRPC: 8, Recursions: 16, Pool: 144},
		1024: {Limit: 1024, Store: 128, HTTP: 192, Server: 128, Gossip: 64, DNS: 64, GRPC: 32, Recursions: 64,
			Pool: 576},
		4096: {Limit: 4096, Store: 512, HTTP: 768, Server: 512, Gossip: 256, DNS: 256, GRPC: 128, Recursions: 256,
			Pool: 2304},
		65536: {Limit: 65536, Store: 1000, HTTP: 29744, Server: 8192, Gossip: 4096, DNS: 4096, GRPC: 2048,
			Recursions: 1024, Pool: 54320},
		math.MaxUint64: {Limit: 1 << 20, Store: 1000, HTTP: 29744, Server: 8192, Gossip: 4096, DNS: 4096, GRPC: 2048,
			Recursions: 1024, Pool: 914480},
	} {
		s := Divide(limit)
		require.Equal(t, want, s)
		require.GreaterOrEqual(t, s.Pool, s.HTTP+s.Server+2*s.Gossip+s.DNS+2*s.GRPC)
		others := 2*s.Store + s.Pool + s.Recursions
		require.Equal(t, s.Limit/8, s.Limit-others, "what the agent keeps for itself")
	}
	require.Positive(t, Own().HTTP)
}

// failing is a listener that accepts nothing at first, and is closed after one connection.
type failing struct {
	net.Listener
	errs []error
}

func (f *failing) Accept() (net.Conn, error) {
	if len(f.errs) == 0 {
		return nil, net.ErrClosed
	}
	err := f.errs[0]
	f.errs = f.errs[1:]
	if err != nil {
		return nil, err
	}
	c, _ := net.Pipe()
	return c, nil
}

func TestAcceptGoesOn(t *testing.T) {
	t.Parallel()
	l := &failing{errs: []error{syscall.EMFILE, syscall.ENOBUFS, nil}}
	var told []error
	c, err := Accept(l, func(err error) { told = append(told, err) })
	require.NoError(t, err)
	require.NotNil(t, c)
	require.Equal(t, []error{syscall.EMFILE, syscall.ENOBUFS}, told)
	_, err = Accept(l, nil)
	require.ErrorIs(t, err, net.ErrClosed)
}
