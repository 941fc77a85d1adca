//go:build system && linux

package netlab

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

// pair returns two hosts. At port 7 the second answers each line with the address that it came from.
func pair(t testing.TB) (n *Network, a, b *Host) {
	need.Root(t)
	if err := Available(); err != nil {
		need.Missing(t, "tun", "%v", err)
	}
	n = New()
	t.Cleanup(n.Close)
	a, err := n.AddHost(Address(1))
	require.NoError(t, err)
	b, err = n.AddHost(Address(2))
	require.NoError(t, err)
	var l net.Listener
	require.NoError(t, b.Do(func() (err error) { l, err = net.Listen("tcp", ":7"); return err }))
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for r := bufio.NewReaderSize(conn, 1<<16); ; {
					if _, err := r.ReadSlice('\n'); err == nil {
						fmt.Fprintln(conn, conn.RemoteAddr().(*net.TCPAddr).IP)
					} else if err != bufio.ErrBufferFull {
						return
					}
				}
			}()
		}
	}()
	return n, a, b
}

func dial(t testing.TB, from *Host) net.Conn {
	conn, err := from.Dial(t.Context(), "tcp", "10.77.0.2:7")
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// call sends a line of so many bytes, and returns the response, or "" after the timeout.
func call(conn net.Conn, size int, timeout time.Duration) (response string) {
	conn.SetDeadline(time.Now().Add(timeout))
	conn.Write(append(make([]byte, size), '\n'))
	fmt.Fscanln(conn, &response)
	return response
}

const never, briefly = time.Minute, 100 * time.Millisecond

func TestRulesDropUntilHealed(t *testing.T) {
	t.Parallel()
	n, a, b := pair(t)
	conn := dial(t, a)
	n.Drop(func(p Packet) bool { return p.UDP || p.Destination.Port() == 8 })
	require.Equal(t, "10.77.0.1", call(conn, 1, never), "other packets pass")
	n.Drop(func(p Packet) bool { return p.From == a && p.To == b && p.TCP && p.Destination.Port() == 7 })
	require.Empty(t, call(conn, 1, briefly))
	n.Heal()
	require.NotEmpty(t, call(conn, 1, never), "the connection has survived")
}

func TestForgottenConnectionsStayDead(t *testing.T) {
	t.Parallel()
	n, a, b := pair(t)
	old := dial(t, a)
	require.NotEmpty(t, call(old, 1, never))
	n.Forget(b)
	n.Heal()
	require.NotEmpty(t, call(dial(t, a), 1, never))
	require.Empty(t, call(old, 1, briefly))
}

func TestDelayBandwidthAndCounts(t *testing.T) {
	t.Parallel()
	_, a, b := pair(t)
	conn := dial(t, a)
	took := func(size int) time.Duration {
		begin := time.Now()
		require.NotEmpty(t, call(conn, size, never))
		return time.Since(begin)
	}
	a.SetDelay(20 * time.Millisecond)
	b.SetDelay(30 * time.Millisecond)
	require.GreaterOrEqual(t, took(1), 100*time.Millisecond)
	b.SetBandwidth(4)
	require.GreaterOrEqual(t, took(500_000+burst), time.Second)
	require.Greater(t, b.ReceivedFrom(a), 500_000+burst)
	require.Less(t, a.ReceivedFrom(b), 100_000, "only acknowledgements")
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	_, a, _ := pair(t)
	require.NoError(t, a.SetAddresses(Address(101), Address(1)))
	require.Equal(t, "10.77.0.101", call(dial(t, a), 1, never))
	require.NoError(t, a.SetAddresses(Address(9)))
	require.Equal(t, "10.77.0.9", call(dial(t, a), 1, never))
	var own []net.Addr
	require.NoError(t, a.Do(func() (err error) { own, err = net.InterfaceAddrs(); return err }))
	require.NotContains(t, fmt.Sprint(own), "10.77.0.1")
	_, err := a.Dial(t.Context(), "tcp", "localhost:7")
	require.ErrorContains(t, err, "ParseAddr")
}

func TestProcessesRunInsideAndEndWithTheNetwork(t *testing.T) {
	t.Parallel()
	pair(t)
	n := New()
	h, err := n.AddHost(Address(1))
	require.NoError(t, err)
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, h.Do(cmd.Start))
	theirs, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", cmd.Process.Pid))
	require.NoError(t, err)
	own, err := os.Readlink("/proc/self/ns/net")
	require.NoError(t, err)
	require.NotEqual(t, own, theirs)
	n.Close()
	require.ErrorContains(t, cmd.Wait(), "killed")
	_, err = h.tun.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrClosed)
}

// The router must be faster than what it measures. With delay, TCP's slow start and windows limit each connection.
func BenchmarkTransfer(b *testing.B) {
	const size = 50 << 20
	for _, roundTrip := range []time.Duration{0, 100 * time.Millisecond} {
		for _, connections := range []int{1, 8} {
			b.Run(fmt.Sprintf("%v/connections=%d", roundTrip, connections), func(b *testing.B) {
				_, from, to := pair(b)
				to.SetDelay(roundTrip / 2)
				b.SetBytes(size)
				for b.Loop() {
					b.StopTimer()
					conns := make([]net.Conn, connections)
					for i := range conns {
						conns[i] = dial(b, from)
					}
					b.StartTimer()
					var wg sync.WaitGroup
					for _, conn := range conns {
						wg.Go(func() { assert.NotEmpty(b, call(conn, size/connections, never)) })
					}
					wg.Wait()
				}
			})
		}
	}
}
