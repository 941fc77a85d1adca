package swim

import (
	"strings"
	"testing"
	"time"

	"concord/internal/prng"

	"github.com/stretchr/testify/require"
)

// A member can refute every claim about it: with the highest number there is, with the highest that others believe, and
// again and again.
func TestEveryIncarnationIsRefuted(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(5, Config{})
	w.run(20 * time.Second)
	victim := w.peers[3]
	truth := *victim.members.self.claim
	for _, state := range []State{StateSuspect, StateDead, StateLeft, StateAlive} {
		for range 3 {
			for _, incarnation := range []uint64{1<<64 - 1, 1 << 62, 1<<62 - 1, LatestIncarnation(time.Unix(0, int64(w.now)))} {
				u := truth
				u.State, u.Incarnation, u.Tags = state, incarnation, map[string]string{"forged": "yes"}
				for _, p := range w.peers {
					w.forge(p, u)
				}
			}
			w.run(5 * time.Second)
			for _, p := range w.peers {
				m, _ := p.Member(victim.name)
				require.Equal(t, []any{StateAlive, truth.Addr, truth.Tags}, []any{m.State, m.Addr, m.Tags}, "%v at %s", state, p.name)
			}
		}
	}
}

// A live member is never proven to be gone, even while its clock is behind so that it cannot refute yet. Its own
// departure is proven.
func TestWhoAnswersIsNotGone(t *testing.T) {
	t.Parallel()
	for _, state := range []State{StateDead, StateLeft} {
		w := newNetwork(t, 1)
		ahead := func() time.Time { return time.Unix(0, int64(w.now+time.Minute)) }
		asker, victim := w.add(0, Config{Wall: ahead}), w.add(1, Config{})
		w.join(victim, asker)
		w.run(5 * time.Second)
		u := *victim.members.self.claim
		u.State, u.Incarnation = state, LatestIncarnation(ahead())
		w.forge(asker, u)
		for range 500 {
			require.Equal(t, Unproven, w.prove(asker, victim.name))
			w.run(100 * time.Millisecond)
		}
		w.run(20 * time.Second)
		m, _ := asker.Member(victim.name)
		require.Equal(t, StateAlive, m.State, "it refuted when its clock allowed it")

		w.do(victim, func(now time.Duration) { victim.Leave(now) })
		w.run(time.Second)
		w.prove(asker, victim.name)
		w.run(time.Second)
		require.Equal(t, Confirmed, w.prove(asker, victim.name), "it says itself that it left")
	}
}

// A member that kept an unbelievable incarnation begins with a believable one.
func TestPoisonedIncarnationHeals(t *testing.T) {
	t.Parallel()
	for kept, want := range map[uint64]uint64{10: 11, ordinary: ordinary + 1, 1 << 62: 1, 1<<64 - 1: 1} {
		require.Equal(t, want, solo(t, Config{Incarnation: kept}).Local().Incarnation)
	}
}

// A member reports false claims about it, but not all the time.
func TestAccusationsAreReportedRarely(t *testing.T) {
	t.Parallel()
	n, err := New(Config{Name: "self", ID: "id-self", Addr: address(1)}, prng.New(1), 0)
	require.NoError(t, err)
	u := *n.members.self.claim
	u.State, u.Incarnation, u.From = StateLeft, 1<<62, "mallory"
	lines := 0
	for i := range 300 {
		heard(n, time.Duration(i)*100*time.Millisecond, u)
		for _, o := range n.Output().Notices {
			if strings.HasPrefix(o.Text, "mallory claims that this member is left (incarnation 4611686018427387904, ") {
				lines++
			}
		}
	}
	require.Equal(t, 3, lines)
}
