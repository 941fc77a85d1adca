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
