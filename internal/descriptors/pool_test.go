package descriptors

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/sys/loopback/loopbacktest"
)

func join(pool *Pool, share int) (p *Part) {
	p = pool.Part(share, func() { p.Give() })
	return p
}

// fill opens up to n connections, as a listener does.
func fill(t *testing.T, p *Part, n int) {
	for ; n > 0 && p.used < p.Limit(); n-- {
		p.Take()
		p.Settle()
		require.LessOrEqual(t, p.of.used, p.of.size)
	}
}

func TestPartsBorrow(t *testing.T) {
	t.Parallel()
	pool := NewPool(100)
	a, b, c := join(pool, 10), join(pool, 20), join(pool, 30)
	used := func() []int { return []int{a.used, b.used, c.used} }
	fill(t, a, 1000)
	require.Equal(t, []int{100, 0, 0}, used(), "it borrows all that nobody uses")
	fill(t, b, 20)
	require.Equal(t, []int{80, 20, 0}, used(), "a share is guaranteed")
	fill(t, b, 1000)
	require.Equal(t, []int{45, 55, 0}, used(), "two borrow equally much")
	fill(t, c, 30)
	fill(t, a, 1000)
	fill(t, b, 1000)
	require.Equal(t, []int{30, 40, 30}, used())
	require.Equal(t, 7, join(nil, 7).Limit())
}

func TestListenerGivesBackWhatItBorrowed(t *testing.T) {
	t.Parallel()
	tcp := loopbacktest.Listen(t)
	pool := NewPool(6)
	l, owner := Bounded(tcp, pool, 2, 0, nil), join(pool, 4)
	defer l.Close()
	for i := range byte(8) {
		tcp.DialFrom(net.IPv4(127, 0, 25, 1+i))
		c, err := l.Accept()
		require.NoError(t, err)
		defer c.Close()
	}
	require.Len(t, l.all, 6)
	fill(t, owner, 1000)
	require.Equal(t, 4, owner.used)
	require.Len(t, l.all, 2)
}
