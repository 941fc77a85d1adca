package network

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// routed is a host whose routes choose 10.9.9.9. bound is the error of connections from any other address.
type routed struct {
	Network
	bound error
}

type connFrom struct {
	net.Conn
	from netip.Addr
}

func (c connFrom) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.from, 1)) }

func (r routed) Dial(ctx context.Context, _, _ string, o Options) (net.Conn, error) {
	switch {
	case !o.From.IsValid():
		return connFrom{from: netip.MustParseAddr("10.9.9.9")}, nil
	case r.bound == context.DeadlineExceeded:
		<-ctx.Done()
		return nil, ctx.Err()
	case r.bound != nil:
		return nil, r.bound
	}
	return connFrom{from: o.From}, nil
}

func TestBound(t *testing.T) {
	t.Parallel()
	const routes = "10.9.9.9:1"
	for _, c := range []struct {
		from, to string
		err      error
		want     string
		takes    time.Duration
	}{
		{"10.0.0.1", "10.0.0.2:8300", nil, "10.0.0.1:1", 0},
		{"10.0.0.1", "gateway.example:8443", nil, "10.0.0.1:1", 0},
		{"fd00::1", "[fd00::2]:8300", nil, "[fd00::1]:1", 0},
		{"127.0.0.2", "127.0.0.3:8300", nil, "127.0.0.2:1", 0},
		{"0.0.0.0", "10.0.0.2:8300", nil, routes, 0},
		{"::", "10.0.0.2:8300", nil, routes, 0},
		{"127.0.0.1", "10.0.0.2:8300", nil, routes, 0},
		{"10.0.0.1", "127.0.0.1:8300", nil, routes, 0},
		{"10.0.0.1", "[fd00::2]:8300", nil, routes, 0},
		{"10.0.0.1", "192.0.2.1:8300", syscall.ENETUNREACH, routes, 0},
		{"10.0.0.1", "192.0.2.1:8300", context.DeadlineExceeded, routes, headStart},
		{"10.0.0.1", "10.0.0.2:8300", syscall.ECONNREFUSED, "", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun, detoured := time.Now(), false
			b := Bound{routed{bound: c.err}, netip.MustParseAddr(c.from), func(netip.Addr, string) { detoured = true }}
			conn, err := b.Dial(t.Context(), "tcp", c.to, Options{})
			require.Equal(t, c.takes, time.Since(begun), c)
			require.Equal(t, c.err != nil && c.want != "", detoured, c)
			if c.want == "" {
				require.ErrorIs(t, err, c.err)
				return
			}
			require.Equal(t, c.want, conn.LocalAddr().String(), c)
		})
	}
}
