package runner

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/gossip"
	"concord/swim"
	"concord/transport"
	"concord/transport/memory"
)

// site is a network in memory, whose members set no ID.
type site struct {
	*memory.Network
	t *testing.T
}

func host(number int) netip.AddrPort {
	return netip.MustParseAddrPort(fmt.Sprintf("10.0.0.%d:1", number))
}

func (s site) endpoint(number int) transport.Endpoint {
	return s.Endpoint(transport.Addr(host(number).String()))
}

// starter starts a member over an endpoint.
type starter func(site, swim.Config, transport.Endpoint) *node

// maxEvents ends a test in which claims chase each other. Messages take no time here, so no timeout would.
const maxEvents = 100

func (s site) start(cfg swim.Config, e transport.Endpoint) *node {
	n := &node{changed: make(chan struct{}, 1)}
	var err error
	n.Runner, err = Start(gossip.Config{Swim: cfg}, Options{Transport: e, OnOutput: func(o *gossip.Output) {
		if n.take(o); len(n.events) > maxEvents {
			s.t.Errorf("the view of %s flips without end", cfg.Name)
			s.Isolate(e.Address())
		}
	}})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { n.Close() })
	return n
}

// startReleased starts a member as concord.3 does: its ID stays empty.
func (s site) startReleased(cfg swim.Config, e transport.Endpoint) *node {
	n := s.start(cfg, e)
	cfg.Addr, cfg.Wall, cfg.Without = n.Addr(), time.Now, swim.Guards
	pool, err := gossip.New(gossip.Config{Swim: cfg}, nil, 0)
	require.NoError(s.t, err)
	s.call(n, func(_ time.Duration, p *gossip.Pool) { *p = *pool })
	return n
}

func (s site) call(n *node, f func(time.Duration, *gossip.Pool)) {
	require.NoError(s.t, n.Call(s.t.Context(), f))
}

// pool starts a, b and c at the hosts 1, 2 and 3, and lets them settle.
func (s site) pool(start starter) (a, b, c *node) {
	a = start(s, swim.Config{Name: "a"}, s.endpoint(1))
	b = start(s, swim.Config{Name: "b"}, s.endpoint(2))
	c = start(s, swim.Config{Name: "c"}, s.endpoint(3))
	b.join(s.t, a.Addr())
	c.join(s.t, a.Addr())
	time.Sleep(20 * time.Second)
	return a, b, c
}

func (s site) member(at *node, name string) (m swim.Member) {
	s.call(at, func(_ time.Duration, p *gossip.Pool) { m, _ = p.Member(name) })
	return m
}

// holdsName demands that the observer lists the holder as b, and that this stays so without an event.
func (s site) holdsName(holder, observer *node) {
	s.t.Helper()
	m := s.member(observer, "b")
	require.Equal(s.t, holder.Addr(), m.Addr)
	require.Equal(s.t, swim.StateAlive, m.State)
	events := func() int {
		observer.mu.Lock()
		defer observer.mu.Unlock()
		return len(observer.events)
	}
	before := events()
	time.Sleep(time.Minute)
	require.Equal(s.t, before, events())
	holder.await(s.t, "that it may run on", func() bool { return holder.stop == nil })
}

func (s site) joins(n, to *node) {
	s.t.Helper()
	n.join(s.t, to.Addr())
	require.NoError(s.t, s.firstJoin(n))
}

// firstJoin waits for the result of a member's first join.
func (s site) firstJoin(n *node) (err error) {
	n.await(s.t, "the result of its join", func() bool {
		if len(n.joined) > 0 {
			err = n.joined[0].Err
		}
		return len(n.joined) > 0
	})
	return err
}

func onSite(t *testing.T, name string, test func(*testing.T, site)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) { test(t, site{memory.New(), t}) })
	})
}

func TestSecondMemberOfANameIsStopped(t *testing.T) {
	t.Parallel()
	for _, through := range []int{1, 2} {
		onSite(t, fmt.Sprint("it joins host ", through), func(t *testing.T, s site) {
			_, b, c := s.pool(site.start)
			twin := s.start(swim.Config{Name: "b"}, s.endpoint(9))
			twin.join(t, host(through))
			var taken *swim.SameNameError
			twin.await(t, "its stop", func() bool { return errors.As(twin.stop, &taken) })
			require.Equal(t, b.Addr(), taken.Addr)
			require.ErrorAs(t, s.firstJoin(twin), &taken)
			s.holdsName(b, c) // The twin still runs, like a program that ignores Output.Stop.

			twin.Close()
			s.joins(s.start(swim.Config{Name: "d"}, s.endpoint(9)), c)
		})
	}
	onSite(t, "two pools merge", func(t *testing.T, s site) {
		a, b, c := s.pool(site.start)
		twin, other := s.start(swim.Config{Name: "b"}, s.endpoint(9)), s.start(swim.Config{Name: "d"}, s.endpoint(8))
		s.joins(twin, other)
		s.joins(other, a)
		twin.await(t, "its stop", func() bool { return twin.stop != nil })
		time.Sleep(time.Minute)
		s.holdsName(b, c)
	})
}

// A member ends, and starts again at once under its name. The pool may be upgraded or downgraded meanwhile.
func TestRestartWithoutAnID(t *testing.T) {
	t.Parallel()
	releases := map[string]struct{ pool, restarted starter }{
		"one release": {site.start, site.start},
		"upgrade":     {site.startReleased, site.start},
		"downgrade":   {site.start, site.startReleased},
	}
	for release, start := range releases {
		for _, end := range []string{"crashed", "left", "lost its host"} {
			for _, at := range []int{2, 8, 9} {
				onSite(t, fmt.Sprintf("%s, %s, at host %d", release, end, at), func(t *testing.T, s site) {
					a, b, c := s.pool(start.pool)
					if heal := s.end(b, end); at == 2 {
						heal()
					}
					began := time.Now()
					b = start.restarted(s, swim.Config{Name: "b"}, s.endpoint(at))
					s.joins(b, a)
					require.LessOrEqual(t, time.Since(began), 1100*time.Millisecond, "two pings of the old address")
					time.Sleep(2 * time.Second)
					s.holdsName(b, c)
				})
			}
		}
	}
}

// end ends a member. A lost host stays silent until heal is called.
func (s site) end(n *node, how string) (heal func()) {
	heal = func() {}
	switch how {
	case "left":
		s.call(n, func(now time.Duration, p *gossip.Pool) { p.Leave(now) })
		n.await(s.t, "left", func() bool { return n.left })
	case "lost its host":
		heal = s.Isolate(transport.Addr(n.Addr().String()))
	}
	n.Close()
	return heal
}

func TestRestartInPlaceIsNoEvent(t *testing.T) {
	t.Parallel()
	onSite(t, "crashed", func(t *testing.T, s site) {
		a, b, c := s.pool(site.start)
		b.Close()
		s.joins(s.start(swim.Config{Name: "b"}, s.endpoint(2)), a)
		time.Sleep(time.Minute)
		c.await(t, "three joins and nothing else", func() bool { return len(c.events) == 3 })
	})
}

// A seed joins nobody after its restart: the others join it.
func TestMovedMemberIsJoined(t *testing.T) {
	t.Parallel()
	for at := 4; at < 10; at++ { // The address decides whether the new ID is the greater one.
		onSite(t, fmt.Sprint("at host ", at), func(t *testing.T, s site) {
			a, b, c := s.pool(site.start)
			s.end(b, "lost its host")
			b = s.start(swim.Config{Name: "b"}, s.endpoint(at))
			s.joins(a, b)
			time.Sleep(15 * time.Second)
			s.holdsName(b, c)
		})
	}
}

// aliased is an endpoint that is also reached at another address, like a host with two.
type aliased struct {
	transport.Endpoint
	alias transport.Addr
}

func (a aliased) Send(e transport.Envelope) {
	if e.To == a.alias {
		e.To = a.Address()
	}
	a.Endpoint.Send(e)
}

func TestOldAddressLeadsToTheRestartedMember(t *testing.T) {
	t.Parallel()
	onSite(t, "crashed", func(t *testing.T, s site) {
		a, b, c := s.pool(site.start)
		b.Close()
		b = s.start(swim.Config{Name: "b"}, aliased{s.endpoint(9), transport.Addr(host(2).String())})
		s.joins(b, a)
		time.Sleep(2 * time.Second)
		s.holdsName(b, c)
	})
}

func TestFormerNameLeaves(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"d", "e", "f", "g", "h"} { // The name decides whether the new ID is the greater one.
		onSite(t, name, func(t *testing.T, s site) {
			a, b, c := s.pool(site.start)
			cfg := swim.Config{Name: name, Former: swim.Former{Name: "b", Addr: b.Addr()},
				Incarnation: s.member(b, "b").Incarnation}
			b.Close()
			s.joins(s.start(cfg, s.endpoint(2)), a)
			c.awaitEvent(t, "member-leave b")
		})
	}
}
