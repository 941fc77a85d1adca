package swim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// forge sends a stranger's claim to a member.
func (w *network) forge(to *peer, u Update) {
	w.do(to, func(now time.Duration) { heard(to.Node, now, u) })
}

func (w *network) prove(p *peer, name string) (proof Proof) {
	w.do(p, func(now time.Duration) { proof = p.Prove(now, name) })
	return proof
}

// A claim about a member is proven only if the member itself says the same.
func TestProve(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(5, Config{})
	w.run(20 * time.Second)
	asker, victim := w.peers[0], w.peers[3]
	truth := *victim.members.self.claim
	require.Equal(t, Unproven, w.prove(asker, victim.name))
	w.run(10 * time.Millisecond)
	require.Equal(t, Confirmed, w.prove(asker, victim.name))
	require.Equal(t, Confirmed, w.prove(asker, asker.name))
	require.Equal(t, Unanswered, w.prove(asker, "nobody"))

	for what, lie := range map[string]func(*Update){
		"it has left":     func(u *Update) { u.State = StateLeft },
		"it has failed":   func(u *Update) { u.State, u.Tags = StateDead, nil },
		"it was pruned":   func(u *Update) { u.State, u.Prune = StateLeft, true },
		"it has moved":    func(u *Update) { u.Addr = address(900) },
		"it has tags":     func(u *Update) { u.Tags = map[string]string{"role": "consul"} },
		"it is another's": func(u *Update) { u.ID = w.peers[1].cfg.ID },
	} {
		u := truth
		u.Incarnation, u.From = victim.Local().Incarnation+10, victim.name
		lie(&u)
		w.forge(asker, u)
		for range 200 {
			if w.prove(asker, victim.name) != Unproven {
				break
			}
			w.run(100 * time.Millisecond)
		}
		m, _ := asker.Member(victim.name)
		require.Equal(t, Confirmed, w.prove(asker, victim.name), what)
		require.Equal(t, []any{StateAlive, truth.ID, truth.Addr, truth.Tags}, []any{m.State, m.ID, m.Addr, m.Tags}, what)
	}

	w.forge(asker, Update{State: StateAlive, Name: "made up", ID: truth.ID, Addr: truth.Addr, Incarnation: 1, From: "made up"})
	for range 100 {
		require.NotEqual(t, Confirmed, w.prove(asker, "made up"))
		w.run(time.Second)
	}
	require.Equal(t, Unanswered, w.prove(asker, "made up"))
}

// Others claim that a member has moved. They tell the member at its real address, and it says at once that it has not.
func TestForgedMoveIsRefutedAtOnce(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(5, Config{})
	w.run(20 * time.Second)
	u := *w.peers[3].members.self.claim
	u.Incarnation, u.Addr = 50, address(900)
	w.forge(w.peers[0], u)
	w.run(20 * time.Millisecond)
	m, _ := w.peers[0].Member(u.Name)
	require.Equal(t, w.peers[3].addr, m.Addr)
	require.Greater(t, m.Incarnation, u.Incarnation)
}

// An operator forces members to leave. A live one stays. One that is down, but had not failed yet, is gone once it
// could have refuted.
func TestForceLeaveOfTheLiving(t *testing.T) {
	t.Parallel()
	for _, alive := range []bool{true, false} {
		for _, prune := range []bool{true, false} {
			w := newNetwork(t, 1)
			w.cluster(5, Config{})
			w.run(20 * time.Second)
			victim := w.peers[3]
			if !alive {
				w.crash(victim)
			}
			w.do(w.peers[0], func(now time.Duration) { require.NoError(t, w.peers[0].ForceLeave(now, victim.name, prune)) })
			m, _ := w.peers[0].Member(victim.name)
			require.Equal(t, StateLeaving, m.State)
			w.run(10 * time.Second)
			for _, p := range w.peers {
				if p.up {
					m, known := p.Member(victim.name)
					require.Equal(t, alive, m.State == StateAlive, p.name)
					require.Equal(t, alive || !prune, known)
					require.Equal(t, !alive, p.count(EventLeave) == 1, p.name)
				}
			}
		}
	}
}

// All members may have the same list of members to join, with their own address in it.
func TestJoinOwnAddress(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	p := w.add(0, Config{})
	w.join(p, p)
	require.Equal(t, []JoinResult{{Addr: p.addr}}, p.joined)
}

// The first input after a very long pause makes a node forget all members, including the one to be proven.
func TestProveAfterALongPause(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{ReconnectTimeout: 10 * time.Minute, TombstoneTimeout: 10 * time.Minute})
	u := aliveClaim(2, 1)
	heard(n, time.Second, u)
	require.Equal(t, Unanswered, n.Prove(time.Hour, u.Name))
}
