package agenttest

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// founded starts a cluster whose first server has formed it alone, and knows no address of the others.
func founded(w *World, size int) (first *Agent, others []*Agent) {
	first = w.NewAgent("first", "server = true, bootstrap_expect = 1")
	first.Start().awaitLeader()
	for i := range size - 1 {
		others = append(others, w.NewAgent(fmt.Sprint("other", i), "server = true", "retry_join = "+addresses([]*Agent{first})).Start())
	}
	w.await("all voters", func() bool { return len(voters(first.raftServers())) == size })
	first.Put("/v1/kv/owner", "old")
	return first, others
}

func (a *Agent) loseDisk() {
	a.Crash()
	require.NoError(a.w, os.RemoveAll(a.DataDir))
}

func (a *Agent) takesOwner() bool { return a.Try("PUT", "/v1/kv/owner?cas=0", "new").Body == "true" }

// After the longest absence, autopilot has removed the server, and Raft no longer calls it.
func TestFounderWithoutItsDiskRejoins(t *testing.T) {
	t.Parallel()
	for _, absence := range []time.Duration{0, 5 * time.Second, 3 * time.Minute} {
		t.Run(absence.String(), func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				first, others := founded(w, 4)
				first.loseDisk()
				if time.Sleep(absence); absence > time.Minute {
					require.Len(w, others[0].raftServers(), 3)
				}
				require.False(w, first.Start().takesOwner())
				first.awaitBody("/v1/kv/owner?raw", "old")
				w.await("its return to Raft", func() bool { return len(others[0].raftServers()) == 4 })
			})
		})
	}
}

func TestFounderThatWasForcedToLeaveRejoins(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		first, others := founded(w, 3)
		first.loseDisk()
		time.Sleep(time.Minute)
		others[0].run("force-leave", "first")
		time.Sleep(10 * time.Second)
		require.False(w, first.Start().takesOwner())
		first.awaitBody("/v1/kv/owner?raw", "old")
	})
}

// The other server has no quorum, so it sends no heartbeats. Later it stops, and nobody calls at all.
func TestFounderWithoutItsDiskWaitsForALeaderlessCluster(t *testing.T) {
	t.Parallel()
	for _, absence := range []time.Duration{0, time.Minute} {
		t.Run(absence.String(), func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				first, others := founded(w, 2)
				first.loseDisk()
				time.Sleep(absence)
				require.False(w, first.Start().takesOwner())
				others[0].Crash()
				first.Restart()
				time.Sleep(time.Minute)
				require.False(w, first.takesOwner())
				out, _ := first.CLI("doctor")
				require.Contains(w, out, "waits-for-lost")
			})
		})
	}
}

// The server of a new cluster gets the address of a failed one. Autopilot removes none of three voters.
func TestNewClusterAtTheAddressOfAFailedServer(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]func(stranger, other *Agent){
		"remove-peer": func(stranger, other *Agent) {
			other.run("operator", "raft", "remove-peer", "-address", stranger.IP.String()+":8300")
		},
		"replaces_cluster": func(stranger, other *Agent) {
			id := regexp.MustCompile(`member of a cluster: cluster=(\w+)`).FindStringSubmatch(other.Log())[1]
			stranger.reloadAfter(fmt.Sprintf("replaces_cluster = %q", id))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				stranger, others := founded(w, 3)
				stranger.loseDisk()
				others[0].Put("/v1/kv/elected", "x")
				stranger.Name = "stranger"
				stranger.Start()
				time.Sleep(time.Minute)
				out, _ := stranger.CLI("doctor")
				require.Contains(w, out, "expects one of its servers")
				require.Contains(w, stranger.Log(), name)
				remedy(stranger, others[0])
				w.Within(20*time.Second, "its own cluster", stranger.takesOwner)
				require.NotContains(w, others[0].run("members"), "stranger")
			})
		})
	}
}

// The old cluster no longer expects a server that has left, or that an operator has pruned.
func TestNewClusterOnAServerThatWasGivenUp(t *testing.T) {
	t.Parallel()
	for name, giveUp := range map[string]func(first, other *Agent){
		"left": func(first, _ *Agent) { first.leave() },
		"pruned": func(first, other *Agent) {
			first.Crash()
			time.Sleep(time.Minute)
			other.run("force-leave", "-prune", "first")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				first, others := founded(w, 3)
				giveUp(first, others[0])
				time.Sleep(10 * time.Second)
				first.loseDisk()
				require.True(w, first.Start().takesOwner())
			})
		})
	}
}

// Two of five servers lose their disks. They know only each other, and are enough for their bootstrap_expect.
func TestFoundersWithoutTheirDisksRejoin(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 2})
		for range 3 {
			c.NewServer().Start()
		}
		founders := c.Servers[:2]
		w.await("five voters", func() bool { return len(voters(founders[0].raftServers())) == 5 })
		founders[0].Put("/v1/kv/owner", "old")
		for _, s := range founders {
			s.loseDisk()
		}
		time.Sleep(3 * time.Minute)
		for _, s := range founders {
			s.Start()
		}
		for _, s := range founders {
			require.False(w, s.takesOwner())
			s.awaitBody("/v1/kv/owner?raw", "old")
		}
	})
}

// A server that still listens defers its bootstrap vote. A refusal would make the requester pause for seconds.
func TestListeningDelaysTheFirstStartOnlyOnce(t *testing.T) {
	t.Parallel()
	for last := range 3 {
		Run(t, func(w *World) {
			c := w.NewCluster(Spec{Servers: 3})
			c.Servers[(last+1)%3].Start()
			c.Servers[(last+2)%3].Start()
			time.Sleep(5 * time.Second)
			c.Servers[last].Start()
			took := w.Within(time.Minute, "a cluster", func() bool {
				return slices.ContainsFunc(c.Servers, func(a *Agent) bool { return strings.Contains(a.Log(), "is a member of a cluster") })
			})
			require.Greater(w, took, time.Second)
			require.Less(w, took, 2*time.Second)
		})
	}
}
