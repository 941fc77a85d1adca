package admission

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/budget/blocking"
)

const connLimit = 1 << 20

// remoteConn is a connection from an address.
type remoteConn struct {
	net.Conn
	from net.Addr
}

func (c remoteConn) RemoteAddr() net.Addr { return c.from }

func hostAddr(host byte, port int) net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, host), Port: port}
}

func connectFrom(b *blocking.Budget, from net.Addr) (*ConnMemory, net.Conn) {
	ours, theirs := net.Pipe()
	return NewConnMemory(b, remoteConn{ours, from}), theirs
}

func connectTo(b *blocking.Budget) (*ConnMemory, net.Conn) { return connectFrom(b, hostAddr(1, 1)) }

func TestAConnectionWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newConnBudget(connLimit)
		first, _ := connectTo(b)
		second, _ := connectTo(b)
		require.NoError(t, first.acquire(connAllowance+connLimit))
		require.NoError(t, second.acquire(connAllowance))
		taken := make(chan error, 1)
		go func() { taken <- second.acquire(connLimit) }()
		synctest.Wait()
		require.Empty(t, taken)
		first.Add(-connLimit)
		require.NoError(t, <-taken)
		require.NoError(t, first.Close())
		require.NoError(t, second.Close())
		synctest.Wait()
		require.Zero(t, b.Used())
	})
}

func TestTheLargestConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newConnBudget(connLimit)
		large, far := connectTo(b)
		small, _ := connectTo(b)
		require.NoError(t, large.acquire(connAllowance+connLimit-1))
		require.NoError(t, small.acquire(connAllowance+2))
		_, err := far.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		large.Add(-connLimit) // its calls end later
		require.ErrorIs(t, large.Close(), errConnEvicted)

		require.ErrorIs(t, small.acquire(2*connLimit), errConnEvicted, "that may be the one who asks")
		synctest.Wait()
		require.Zero(t, b.Used())
		require.Zero(t, b.Waiting())
	})
}

func TestAWaitingConnectionMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small, large := newConnBudget(connLimit), newConnBudget(3*connLimit)
		s, _ := connectTo(small)
		require.NoError(t, s.acquire(connAllowance+connLimit))
		taken := make(chan error, 1)
		go func() { taken <- s.acquire(connLimit) }()
		synctest.Wait()
		s.MoveTo(large)
		require.NoError(t, <-taken)
		synctest.Wait()
		require.Zero(t, small.Used())
		require.Equal(t, 2*connLimit, large.Used())
		require.ErrorIs(t, s.acquire(2*connLimit), errConnEvicted)
		synctest.Wait()
		require.Zero(t, large.Used())
	})
}

func TestAHostWithManyConnectionsIsOneHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, began := newConnBudget(connLimit), time.Now()
		for port := range 6 {
			m, _ := connectFrom(b, hostAddr(1, port))
			require.NoError(t, m.acquire(connAllowance+connLimit/8))
		}
		largest, _ := connectFrom(b, hostAddr(2, 1))
		require.NoError(t, largest.acquire(connAllowance+connLimit/4))
		require.NoError(t, largest.acquire(1))
		require.Equal(t, connGrace, time.Since(began))
		require.NoError(t, largest.Close())
		require.Equal(t, 5*connLimit/8, b.Used(), "one connection was enough")
	})
}

func TestNobodyIsClosedForBytesThatWereFreedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newConnBudget(connLimit)
		large, _ := connectTo(b)
		small, _ := connectTo(b)
		require.NoError(t, large.acquire(connAllowance+connLimit))
		time.AfterFunc(connGrace/2, func() { small.Add(-1) })
		require.NoError(t, small.acquire(connAllowance+1))
		time.Sleep(2 * connGrace)
		require.NoError(t, large.Close())
	})
}
