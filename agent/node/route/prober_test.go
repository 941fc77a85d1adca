package route

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/tick"
)

// gossip tells a prober the states of the servers, with a letter for each: alive, suspect or failed.
func gossip(p *Prober, states string) []Server {
	list := slices.Clone(servers)
	for i := range list {
		list[i].Live = states[i] != 'f'
	}
	p.Update(list)
	p.Suspect(func(name string) bool { return states[name[1]-'0'] == 's' })
	return list
}

func TestFailedServersAreProbedOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	p := NewProber()
	list := gossip(p, "asf")
	require.Equal(t, tick.Never, p.NextDeadline(), "a live server is enough")
	p.Failed(0, list[2].Addr)
	require.Empty(t, p.Due(0), "a failed probe is no reason for more")

	p.Failed(0, list[0].Addr)
	require.Equal(t, list[1:], p.Due(0))
	require.Empty(t, p.Due(time.Second), "they are under way")
	for _, s := range list[1:] {
		require.False(t, p.Probed(time.Second, s, false))
	}
	require.Equal(t, list[2:], p.Due(p.NextDeadline()), "requests still go to the suspect")
	p.Probed(avoidFor, list[2], false)
	require.Empty(t, p.Due(p.NextDeadline()))
	require.Equal(t, tick.Never, p.NextDeadline())
}

func TestServerThatRespondsStaysLive(t *testing.T) {
	t.Parallel()
	p := NewProber()
	live := func() (all []bool) {
		for _, s := range p.Servers() {
			all = append(all, s.Live)
		}
		return all
	}
	list := gossip(p, "ssf")
	require.Equal(t, list, p.Due(0))
	require.False(t, p.Probed(0, list[0], true))
	require.False(t, p.Probed(0, list[1], false))
	gossip(p, "fff")
	require.Equal(t, []bool{true, false, false}, live())
	require.False(t, p.AnyAlive())
	require.True(t, p.Probed(0, list[2], true))
	require.True(t, p.Probed(0, list[0], false))
	require.Equal(t, []bool{false, false, true}, live())

	gossip(p, "ffa")
	gossip(p, "fff")
	require.Equal(t, []bool{false, false, false}, live(), "an old response says nothing about a new failure")
	p.Update(list[:1])
	require.False(t, p.Probed(0, list[2], true), "it has left")
}
