package swim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Only a suspect that has left two questions unanswered is proven gone at its failure.
func TestProveEarly(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		crashed   bool
		suspected time.Duration
		want      Proof
	}{
		"silent":            {true, 1100 * time.Millisecond, Unanswered},
		"suspected briefly": {true, 900 * time.Millisecond, Unproven},
		"alive":             {false, 2 * time.Second, Unproven},
	} {
		w := newNetwork(t, 1)
		w.cluster(5, Config{ProveEarly: func(*Update) bool { return true }})
		w.run(20 * time.Second)
		asker, victim := w.peers[0], w.peers[3]
		claim := func(s State) {
			m, _ := asker.Member(victim.name)
			m.State, m.From, m.Tags = s, w.peers[1].name, nil
			w.forge(asker, m.Update)
		}
		if test.crashed {
			w.crash(victim)
		}
		claim(StateSuspect)
		w.run(test.suspected)
		claim(StateDead)
		require.Equal(t, test.want, w.prove(asker, victim.name), name)
	}
}

// A member that nobody can probe refutes each suspicion. It is listed, and keeps the proof that it had.
func TestRefutingMemberIsListedUntilItResponds(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(5, Config{ProveEarly: func(*Update) bool { return true }})
	w.run(20 * time.Second)
	asker, victim := w.peers[0], w.peers[3]
	w.prove(asker, victim.name)
	w.run(time.Second)
	w.cut = func(_, to *peer) bool { return to == victim }
	refute := func() {
		m, _ := asker.Member(victim.name)
		for _, s := range []State{StateSuspect, StateAlive} {
			m.State, m.From = s, w.peers[1].name
			m.Incarnation++
			w.forge(asker, m.Update)
		}
	}
	for range 12 {
		refute()
		w.run(time.Second)
	}
	require.Len(t, asker.Unconfirmed(), 1)
	require.Equal(t, victim.name, asker.Unconfirmed()[0].Name)
	require.Equal(t, Confirmed, w.prove(asker, victim.name))
	w.cut = nil
	w.run(2 * time.Second)
	require.Empty(t, asker.Unconfirmed())
}
