package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/sim/virtual"
)

// recoverAt recovers a stopped server, and leaves the others as they are.
func (s *scene) recoverAt(h *poolHost) {
	h.offline(recoverCall, h.checkedRecover)
	h.cluster = &poolCluster{name: h.cluster.name, log: slices.Clip(h.machine.state)}
	s.up(h)
}

// cutOff separates a and b for a while. Both still reach c.
func (s *scene) cutOff(units time.Duration) {
	for _, link := range []virtual.Link{{From: 0, To: 1}, {From: 1, To: 0}} {
		s.time.After(units*s.unit, "heal", 0, s.net.Cut(link))
	}
}

func TestClusterWithALeaderOutlivesARecovery(t *testing.T) {
	const long = patienceTimeouts + pollTimeouts + 5
	scripts := map[string]func(*scene){}
	for name, trouble := range map[string]func(*scene){
		"meets it in an election": func(s *scene) { s.cutOff(18); s.pass(3); s.recoverAt(s.c) },
		"meets it at a restart":   func(s *scene) { s.down(s.b); s.pass(3); s.recoverAt(s.c); s.pass(3); s.up(s.b) },
		"is cut off later":        func(s *scene) { s.recoverAt(s.c); s.pass(4); s.cutOff(long) },
		"restarts as a whole":     func(s *scene) { s.recoverAt(s.c); s.pass(4); s.restart(1, s.a, s.b, s.c) },
		"a follower starts alone": func(s *scene) {
			s.recoverAt(s.c)
			s.pass(4)
			s.down(s.a)
			s.restart(1, s.b)
			s.restart(long, s.a)
		},
	} {
		scripts[name] = func(s *scene) {
			s.down(s.c)
			s.write(s.a, s.b)
			trouble(s)
			s.pass(pollTimeouts + 5)
			s.write(s.a, s.b, s.c)
			require.NotZero(s.t, s.logged(keepOneCluster))
			s.backUp(s.a)
			s.backUp(s.c)
			s.write(s.enter("c", s.a))
		}
	}
	playScenes(t, scripts)
}

// loseQuorum recovers c after the loss of the others, which may have written without it.
func (s *scene) loseQuorum(writers ...*poolHost) {
	s.down(s.c)
	s.write(writers...)
	s.down(s.a, s.b)
	s.a.cluster.replaced = true
	s.pass(2) // a heartbeat that is still on its way would show a leader
	s.recoverAt(s.c)
}

// requireStop starts old servers, and awaits their end.
func (s *scene) requireStop(want error, hosts ...*poolHost) {
	s.up(hosts...)
	for _, h := range hosts {
		s.await("an old server stops", func() bool { return h.gone })
		require.ErrorIs(s.t, h.failure, want)
		if want != ErrRemoved {
			require.NotErrorIs(s.t, h.failure, ErrRemoved)
		}
	}
}

func TestLostServersLearnOfARecovery(t *testing.T) {
	playScenes(t, map[string]func(*scene){
		"with nothing to lose": func(s *scene) {
			s.loseQuorum()
			s.requireStop(ErrRemoved, s.a)
			s.write(s.enter("a", s.c))
		},
		"and continue the old cluster": func(s *scene) {
			s.loseQuorum(s.a, s.b)
			s.requireStop(ErrReplaced, s.a, s.b)
			s.down(s.c)
			s.a.cluster.replaced, s.hosts = false, append(s.hosts, s.a, s.b)
			s.up(s.a, s.b)
			s.write(s.a, s.b, s.enter("c", s.a))
		},
		"and give up their commands at another address": func(s *scene) {
			s.loseQuorum(s.a)
			s.requireStop(ErrReplaced, s.a)
			old := s.a.cluster.log
			s.a.address, s.a.peers, s.hosts = "f", nil, append(s.hosts, s.a)
			s.recoverAt(s.a)
			require.Equal(s.t, old, s.backUp(s.a).log)
			s.write(s.enter("a", s.c))
		},
	})
}

func TestServerBelievesItsRemovalFromALaterMember(t *testing.T) {
	playScenes(t, map[string]func(*scene){"alone": func(s *scene) {
		s.down(s.c)
		s.insist(s.a, func(_ *poolClient, r *Replica) bool { return r.Remove(s.t.Context(), "c") == nil })
		s.awaitVoter(s.enter("d", s.a))
		s.down(s.a, s.b)
		s.c.peers, s.c.removable = []addr{"d"}, true
		s.requireStop(ErrRemoved, s.c)
	}})
}
