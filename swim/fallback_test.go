package swim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (w *network) streamsSent() (n uint64) {
	for _, p := range w.peers {
		n += p.Stats().StreamsSent
	}
	return n
}

func (w *network) all(ok func(*peer) bool) func() bool {
	return func() bool {
		for _, p := range w.peers {
			if p.up && !ok(p) {
				return false
			}
		}
		return true
	}
}

// respondents are the members that acknowledge one of two queries. Gossip misses a member now and then.
func (w *network) respondents(asker *peer) map[string]bool {
	for range 2 {
		w.do(asker, func(now time.Duration) {
			_, err := asker.Ask(now, Query{Name: "who", Ack: true})
			require.NoError(w.t, err)
		})
		w.run(asker.DefaultQueryTimeout())
	}
	names := map[string]bool{}
	for _, r := range asker.replies {
		if !r.Done {
			names[r.From] = true
		}
	}
	return names
}

func (p *peer) udpWarnings() (n int) {
	for _, notice := range p.notices {
		if strings.Contains(notice.Text, "over TCP but not over UDP") {
			n++
		}
	}
	return n
}

// Joins, events, queries, departures and failures spread where datagrams have never arrived.
func TestWithoutUDP(t *testing.T) {
	t.Parallel()
	odd := func(p *peer) bool { return p.name[len(p.name)-1]%2 == 1 }
	one := func(p *peer) bool { return p.name == nodeName(3) }
	for name, c := range map[string]struct {
		cfg     Config
		members int
		dropped func(from, to *peer) bool
	}{
		"all":        {LAN(), 8, func(_, _ *peer) bool { return true }},
		"all of 70":  {LAN(), 70, func(_, _ *peer) bool { return true }},
		"all in WAN": {WAN(), 6, func(_, _ *peer) bool { return true }},
		"half":       {LAN(), 8, func(a, b *peer) bool { return odd(a) || odd(b) }},
		"one":        {LAN(), 8, func(a, b *peer) bool { return one(a) || one(b) }},
		"one of 70":  {LAN(), 70, func(a, b *peer) bool { return one(a) || one(b) }},
		"inbound":    {LAN(), 8, func(_, b *peer) bool { return one(b) }},
		"outbound":   {LAN(), 8, func(a, _ *peer) bool { return one(a) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newNetwork(t, 1)
			w.noUDP = c.dropped
			w.cluster(c.members, c.cfg)
			period := c.cfg.ProbeInterval
			t.Log("joins", w.until(15*period, "joins", w.agree(0)))
			w.run(30 * period)

			lacking, other := w.peers[3], w.peers[0]
			for _, p := range []*peer{lacking, other} {
				w.do(p, func(now time.Duration) { require.NoError(t, p.FireEvent(now, "deploy", nil, false)) })
			}
			t.Log("events", w.until(10*period, "events", w.all(func(p *peer) bool { return len(p.fired) == 2 })))

			if c.members < 10 {
				require.Len(t, w.respondents(other), c.members)
			}

			leaver := w.peers[1]
			w.do(leaver, leaver.Leave)
			w.until(c.cfg.LeaveTimeout, "leaving", func() bool { return leaver.left })
			w.crash(leaver)
			t.Log("departure", w.until(10*period, "departure", w.agree(StateLeft)))
			require.True(t, w.all(func(p *peer) bool { return p.Stats().Suspicions == 0 })())

			w.crash(other)
			t.Log("failure", w.until(60*period, "failure", w.all(func(p *peer) bool { return p.count(EventFailed) == 1 })))
			require.Equal(t, 1, lacking.udpWarnings())
			require.True(t, w.all(func(p *peer) bool { return p.udpWarnings() <= 1 })())
		})
	}
}

// Once datagrams arrive again, news takes no streams.
func TestUDPReturns(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.loss = 100
	w.cluster(6, Config{Without: Guards})
	w.run(time.Minute)
	w.loss = 0
	w.run(20 * time.Second)
	before := w.streamsSent()
	w.do(w.peers[0], func(now time.Duration) { require.NoError(t, w.peers[0].FireEvent(now, "deploy", nil, false)) })
	w.run(time.Minute)
	require.True(t, w.all(func(p *peer) bool { return len(p.fired) == 1 })())
	require.Equal(t, before, w.streamsSent())
}

// Neither a broken link nor missing datagrams fail a member, even together.
func TestBrokenLinkWithoutUDP(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.loss = 100
	w.cluster(6, Config{})
	w.run(30 * time.Second)
	w.cut = between(w.peers[0], w.peers[3])
	w.run(time.Minute)
	require.True(t, w.all(func(p *peer) bool { return p.Stats().Suspicions == 0 })())
}
