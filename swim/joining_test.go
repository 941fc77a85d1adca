package swim

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEventDuringTheJoinIsRefused(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	a := w.add(0, Config{})
	w.fire(a, "earlier")
	b := w.add(1, Config{})
	w.join(b, a)
	w.run(time.Second)
	for i, begin := range []func(*peer){
		func(p *peer) { w.join(p, b) },
		func(p *peer) { w.do(p, p.Rejoin) },
	} {
		c := w.add(2+i, Config{Peers: a.Peers()})
		begin(c)
		require.ErrorIs(t, c.FireEvent(w.now, "early", nil, false), ErrJoining)
		_, err := c.Ask(w.now, Query{Name: "early"})
		require.ErrorIs(t, err, ErrJoining)
		w.ask(c, Query{Name: "own", Nodes: []string{c.name}})
		w.until(time.Second, "the join", func() bool { return len(c.joined) > 0 })

		c.Join(w.now, []netip.AddrPort{address(99)}) // which does not hold up a member of a pool
		w.fire(c, c.name)
		w.run(2 * time.Second)
		require.Contains(t, eventNames(b.fired), c.name)
	}
}

func TestPoolOfOneFiresWhileItRetries(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	p := w.add(0, Config{Peers: []Peer{{Name: "gone", Addr: address(8)}}})
	retry := func(now time.Duration) {
		seeds := []netip.AddrPort{p.addr, address(9)}
		p.AddSeeds(now, seeds)
		p.Join(now, seeds)
		p.Rejoin(now)
	}
	w.do(p, retry)
	w.run(5 * time.Second)
	w.fire(p, "between two tries")
	w.do(p, retry)
	w.fire(p, "during a retry")
	require.Len(t, p.fired, 2)
}
