//go:build system

package agenttest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const threeAtLeast = "autopilot { min_quorum = 3 }"

// isReady asks both probes of a server. One that is ready for either may cause the next server to be stopped.
func (a *Agent) isReady() bool {
	return a.Try("GET", "/v1/agent/ready", "").OK() || a.Try("GET", "/v1/health/node/none?consistent&voter", "").OK()
}

// awaitReadiness probes so often that it would see a server that is ready for a moment too early.
func (a *Agent) awaitReadiness() {
	a.w.Helper()
	for begun := time.Now(); !a.isReady(); time.Sleep(50 * time.Millisecond) {
		require.Less(a.w, time.Since(begun), 3*time.Minute, "%s is not ready", a.Name)
	}
}

// terminate ends a server whose machine never returns.
func (c *Cluster) terminate(s *Agent) {
	s.Crash()
	s.Host.SetAddrs()
	c.Servers = slices.DeleteFunc(c.Servers, func(a *Agent) bool { return a == s })
}

// An autoscaler replaces every server, and takes the next step as soon as the new one is ready.
func TestReadyMeansThatTheNextServerMayGo(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		servers  int
		config   string
		newFirst bool
	}{
		"three":                {3, threeAtLeast, false},
		"five":                 {5, "autopilot { min_quorum = 5 }", false},
		"the new server first": {3, threeAtLeast, true},
		"faster than gossip":   {3, `autopilot { min_quorum = 3, server_stabilization_time = "1ms" }`, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: x.servers, ServerConfig: x.config})
				for i, old := range append(c.Followers(), c.Leader()) {
					if !x.newFirst {
						c.terminate(old)
					}
					s := c.launch(fmt.Sprint("new", i))
					s.awaitReadiness()
					require.Len(w, voters(s.raftServers()), len(c.Servers), "a dead server still votes")
					if x.newFirst {
						c.terminate(old)
					}
				}
				w.await("a write", func() bool { return c.Servers[0].Try("PUT", "/v1/kv/k", "v").OK() })
			})
		})
	}
}

// The predecessor has not been dead for the stabilization time when the new server is promoted.
func TestUnitAwaitsTheRemovalThatFollowsAtOnce(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, ServerConfig: `autopilot { min_quorum = 3, server_stabilization_time = "1m" }`})
		old := c.Followers()[0]
		s := c.launch("new")
		time.Sleep(30 * time.Second)
		c.terminate(old)
		require.True(w, s.Process().AwaitVote())
		require.Len(w, voters(s.raftServers()), 3)
		require.Contains(w, voters(s.raftServers()), s.Process().ID())
		require.Less(w, time.Since(stableSince(s)), 65*time.Second, "the removal has waited")
	})
}

// stableSince is when the leader began to take a server for healthy.
func stableSince(s *Agent) time.Time {
	var state struct {
		Servers map[string]struct{ StableSince time.Time }
	}
	s.JSON("/v1/operator/autopilot/state", &state)
	return state.Servers[s.Process().ID()].StableSince
}

// The predecessor fails just before the promotion, so its removal waits for gossip and the stabilization time.
func TestReadinessOutlastsAnInterruption(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(leader, s *Agent){
		"the new server leads": func(leader, s *Agent) {
			leader.run("operator", "raft", "transfer-leader", "-id="+s.Process().ID())
		},
		"the leader restarts": func(leader, _ *Agent) { leader.Restart() },
		"the new server crashes": func(_, s *Agent) {
			s.Crash()
			s.Start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3, ServerConfig: threeAtLeast})
				leader, old := c.Leader(), c.Followers()[0]
				s := c.launch("new")
				time.Sleep(9 * time.Second)
				c.terminate(old)
				w.await("the promotion", func() bool { return len(voters(leader.raftServers())) == 4 })
				interrupt(leader, s)
				s.awaitReadiness()
				require.Len(w, voters(s.raftServers()), 3)
			})
		})
	}
}

// min_quorum holds the removal back until another server leads.
func TestNewLeaderKnowsThatAVoterWasReplaced(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, ServerConfig: "autopilot { min_quorum = 4 }"})
		leader, followers := c.Leader(), c.Followers()
		c.terminate(followers[0])
		c.launch("new").awaitReadiness()
		leader.run("operator", "raft", "transfer-leader", "-id="+followers[1].Process().ID())
		leader.run("operator", "autopilot", "set-config", "-min-quorum=3", "-server-stabilization-time=1h")
		w.await("the removal", func() bool { return len(leader.raftServers()) == 3 })
	})
}

func TestReadyBesideAVoterThatStays(t *testing.T) {
	t.Parallel()
	for _, config := range []string{"cleanup_dead_servers = false", "min_quorum = 4"} {
		t.Run(config, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3, ServerConfig: "autopilot { " + config + " }"})
				c.terminate(c.Followers()[0])
				c.Spec.ServerConfig = "" // the stored settings count, and not those of the new server
				s := c.launch("new")
				w.await("the promotion", func() bool { return len(voters(c.Servers[0].raftServers())) == 4 })
				w.Within(time.Second, "readiness", s.isReady)
				c.Leader().run("operator", "raft", "transfer-leader", "-id="+s.Process().ID())
				time.Sleep(time.Minute)
				require.Len(w, voters(s.raftServers()), 4)
			})
		})
	}
}

// The new server cannot reach a voter that the leader hears, and that autopilot therefore keeps.
func TestReadyBesideAVoterOutOfReach(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, ServerConfig: threeAtLeast})
		far := c.Followers()[0]
		s := c.launch("new")
		w.Net.Cut(s.Host, far.Host)
		s.awaitReadiness()
		require.Len(w, voters(s.raftServers()), 4)
	})
}

// Nobody has probed the servers before, and one of them got its vote by a promotion.
func TestAFailureMakesNoOtherServerUnready(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 4, ServerConfig: threeAtLeast})
		c.launch("new")
		c.Start()
		time.Sleep(time.Second)
		for _, failing := range []func() *Agent{c.Leader, func() *Agent { return c.Followers()[0] }} {
			c.terminate(failing())
			for begun := time.Now(); time.Since(begun) < 40*time.Second; time.Sleep(200 * time.Millisecond) {
				each(c.Servers, func(s *Agent) { s.Get("/v1/agent/ready") })
			}
			require.Len(w, voters(c.Leader().raftServers()), len(c.Servers))
		}

		alone := c.Leader()
		each(c.Followers(), func(s *Agent) { w.Net.Cut(alone.Host, s.Host) })
		w.await("an isolated server to turn unready", func() bool { return !alone.isReady() })
	})
}
