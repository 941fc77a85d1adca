package balance

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func endpoints(weights ...int) (list []Endpoint) {
	for i, w := range weights {
		list = append(list, Endpoint{fmt.Sprintf("10.0.0.%d:80", i+1), w})
	}
	return list
}

// spread counts who gets connections that do not end.
func spread(p *Pool, n int, key func(int) uint64) map[string]int {
	got := map[string]int{}
	for i := range n {
		m := p.Pick(time.Now(), key(i), nil, false)
		got[m.Endpoint.Address]++
	}
	return got
}

func TestPolicies(t *testing.T) {
	t.Parallel()
	for policy, exact := range map[Policy]bool{RoundRobin: true, Random: false, LeastRequest: false, Hash: false} {
		var p Pool
		s := Usual
		s.Policy = policy
		p.Set(s, endpoints(1, 2, 1))
		got := spread(&p, 4000, func(i int) uint64 { return Key(fmt.Sprint(i)) })
		far := 250.0
		if exact {
			far = 0
		}
		require.InDelta(t, 1000, got["10.0.0.1:80"], far, "policy %d", policy)
		require.InDelta(t, 2000, got["10.0.0.2:80"], far, "policy %d", policy)
	}
}

// If an instance goes, only its keys go elsewhere.
func TestHashMovesLittle(t *testing.T) {
	t.Parallel()
	var p Pool
	s := Settings{Policy: Hash}
	p.Set(s, endpoints(1, 1, 1, 1))
	before := map[int]string{}
	for i := range 500 {
		before[i] = p.Pick(time.Now(), Key(fmt.Sprint(i)), nil, false).Endpoint.Address
	}
	p.Set(s, endpoints(1, 1, 1))
	for i, at := range before {
		now := p.Pick(time.Now(), Key(fmt.Sprint(i)), nil, false).Endpoint.Address
		require.True(t, now == at || at == "10.0.0.4:80", "key %d moved from %s to %s", i, at, now)
	}
}

func TestFailures(t *testing.T) {
	t.Parallel()
	var p Pool
	now := time.Now()
	p.Set(Usual, endpoints(1, 1, 1))
	use := func(at time.Time, o Outcome) string {
		m := p.Pick(at, 0, nil, false)
		m.Done(at, o)
		return m.Endpoint.Address
	}
	gone := use(now, Unreachable)
	for range 10 {
		require.NotEqual(t, gone, use(now, Served), "an instance that cannot be reached has a pause at once")
	}
	back := now.Add(unreachablePause)
	require.Contains(t, []string{use(back, Served), use(back, Served), use(back, Served)}, gone)

	for range 15 {
		use(back, Failed)
	}
	left := 0
	for _, m := range p.members {
		if !back.Before(m.until) {
			left++
		}
	}
	require.Equal(t, 2, left, "only one of three may be given up because it fails")

	p.Set(Usual, endpoints(1))
	m := p.Pick(back, 0, nil, true)
	require.NotNil(t, m, "the last one serves even if it was given up")
	require.Nil(t, p.Pick(back, 0, []*Member{m}, true))
	p.Set(Usual, nil)
	require.Nil(t, p.Pick(back, 0, nil, true))
}

// Outages have a limit of their own, and any other answer ends their row.
func TestOutages(t *testing.T) {
	t.Parallel()
	givenUp := func(enforcing int, outcomes ...Outcome) bool {
		var p Pool
		s, now := Usual, time.Now()
		s.Outages, s.EnforcingOutages = 2, enforcing
		p.Set(s, endpoints(1))
		for _, o := range outcomes {
			p.Pick(now, 0, nil, true).Done(now, o)
		}
		return p.Pick(now, 0, nil, false) == nil
	}
	require.True(t, givenUp(100, Out, Out))
	require.False(t, givenUp(100, Out, Failed, Out, Served, Out))
	require.False(t, givenUp(0, Out, Out))
	require.True(t, givenUp(0, Out, Failed, Out, Out, Out), "they are failures, too")
}
