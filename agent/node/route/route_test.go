package route

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
	"concord/internal/tick"
	"concord/transport"
)

var servers = []Server{{"s0.dc2", "dc2", "10.2.0.0:8300", true, 58, "id0", "c"},
	{"s1.dc2", "dc2", "10.2.0.1:8300", true, 58, "id1", "c"}, {"s2.dc2", "dc2", "10.2.0.2:8300", true, 58, "id2", "c"}}

func anyServer(transport.Addr) bool { return true }

// The nearest server comes first. One that failed comes last for a while. Those at the same distance share the load.
func TestPickRemote(t *testing.T) {
	t.Parallel()
	near := func(name string) time.Duration {
		return map[string]time.Duration{"s0.dc2": 30 * time.Millisecond, "s1.dc2": 10 * time.Millisecond,
			"s2.dc2": 20 * time.Millisecond}[name]
	}
	d := NewRemote(prng.New(1))
	d.Update("dc1", servers)
	require.Equal(t, transport.Addr("10.2.0.1:8300"), d.Pick(0, "dc2", near, anyServer))
	d.Failed(0, "10.9.9.9:8300")
	require.Empty(t, d.failures)
	d.Failed(0, "10.2.0.1:8300")
	require.Equal(t, transport.Addr("10.2.0.2:8300"), d.Pick(0, "dc2", near, anyServer))
	require.Equal(t, transport.Addr("10.2.0.1:8300"), d.Pick(avoidFor, "dc2", near, anyServer), "it is tried again")
	require.Empty(t, d.Pick(0, "dc1", near, anyServer))

	picked := map[transport.Addr]bool{}
	for seed := range uint64(50) {
		d := NewRemote(prng.New(seed))
		d.Update("dc1", servers)
		picked[d.Pick(0, "dc2", func(string) time.Duration { return tick.Never }, anyServer)] = true
	}
	require.Len(t, picked, 3)
}

// A request that only some servers can read moves on if its server fails, though that is not the first of all.
func TestPickAmongReleases(t *testing.T) {
	t.Parallel()
	mixed := slices.Clone(servers)
	mixed[0].Level--
	l, newer := NewLocal(prng.New(1), 0), func(a transport.Addr) bool { return a != mixed[0].Addr }
	l.Update(0, mixed)
	l.Prefer(mixed[0].Addr)
	first := l.PickAmong(0, newer)
	l.Failed(first)
	second := l.PickAmong(0, newer)
	require.ElementsMatch(t, []transport.Addr{mixed[1].Addr, mixed[2].Addr}, []transport.Addr{first, second})
	require.Equal(t, mixed[0].Addr, l.Pick(0), "other requests stay where they are")

	r := NewRemote(prng.New(1))
	r.Update("dc1", mixed)
	r.Failed(0, mixed[1].Addr)
	r.Failed(0, mixed[2].Addr)
	require.Equal(t, mixed[1].Addr, r.Pick(0, "dc2", func(string) time.Duration { return 0 }, newer))
}

// On a lossy link, the only server in reach misses a probe now and then. All links then count as lost, and requests
// must not go on trying the dead ones once that server has responded again.
func TestAServerThatRespondsGoesBeforeLostOnes(t *testing.T) {
	t.Parallel()
	l := NewLocal(prng.New(1), 0)
	l.Update(0, servers)
	for _, s := range l.All() {
		l.Lost(s)
	}
	alive := l.Pick(0)
	l.Failed(alive)
	require.NotEqual(t, alive, l.Pick(0))
	l.Responded(alive)
	require.Equal(t, alive, l.Pick(0))
}
