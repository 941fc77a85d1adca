package swim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A node must have been there for as long as failed members are remembered. Only then does a missing name say anything
// about its member. The same holds after a sleep in which the node forgot all members.
func TestAbsence(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(3, Config{ReconnectTimeout: 10 * time.Minute, TombstoneTimeout: 10 * time.Minute})
	p, pruned := w.peers[0], w.peers[2]
	absence := func(name string) (a Absence) {
		w.do(p, func(now time.Duration) { a = p.Absence(now, name) })
		return a
	}
	check := func() {
		t.Helper()
		require.Equal(t, Unmet, absence("other"))
		w.run(50 * time.Second)
		require.Equal(t, Unmet, absence("other"))
		w.run(20 * time.Second)
		require.Equal(t, Unheard, absence("other"))
		w.run(8 * time.Minute)
		require.Equal(t, Unheard, absence("other"))
		w.run(2 * time.Minute)
		require.Equal(t, Forgotten, absence("other"))
	}
	check()
	p.up = false
	w.run(20 * time.Minute)
	p.up = true
	w.drain(p)
	check()

	w.crash(pruned)
	w.run(time.Minute)
	w.do(p, func(now time.Duration) { require.NoError(t, p.ForceLeave(now, pruned.name, true)) })
	w.run(time.Minute)
	_, known := p.Member(pruned.name)
	require.False(t, known)
	require.Equal(t, Forgotten, absence(pruned.name))
}

// A member without room for others cannot tell which of them are gone.
func TestAbsenceWithoutRoom(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{MaxMembers: 3, ReconnectTimeout: time.Minute, TombstoneTimeout: time.Minute})
	for i := range 2 {
		heard(n, 0, aliveClaim(i+2, 1))
	}
	n.identity.born = -time.Hour
	require.Equal(t, Unmet, n.Absence(0, "other"))
}
