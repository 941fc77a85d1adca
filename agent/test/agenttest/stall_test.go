package agenttest

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stall is a cluster that commits nothing. One server is dead, and the one that is behind has no room for a snapshot.
type stall struct {
	*Cluster
	leader, behind, dead *Agent
}

// newStall lets the leader of the stall be elected before it, or with afresh during it, so that it never commits an entry.
func newStall(w *World, spec Spec, afresh bool) stall {
	spec.Servers = 3
	spec.ServerConfig += "\n" + `raft_trailing_logs = 2, raft_snapshot_threshold = 2, raft_snapshot_interval = "1ms"`
	c := w.Cluster(spec)
	s := stall{Cluster: c, behind: c.Followers()[0]}
	others := slices.DeleteFunc(slices.Clone(c.Servers), func(a *Agent) bool { return a == s.behind })
	write := func(prefix string, count int) {
		for n := range count {
			value := make([]byte, 256<<10)
			rand.Read(value)
			others[0].Put(fmt.Sprint("/v1/kv/", prefix, n), string(value))
		}
		time.Sleep(2 * time.Second)
	}
	write("old", 12)
	keepOnlyState(s.behind)
	s.behind.LimitDisk(9<<20 - allocated(s.behind.DataDir)) // for its state of 3 MiB, or for one of 6 MiB
	write("new", 12)
	each(others, (*Agent).Restart) // a leader would send compacted entries from its cache
	w.await("a write", func() bool { return others[0].Try("PUT", "/v1/kv/last", "").OK() })
	time.Sleep(time.Second)
	if s.leader, s.dead = others[0], others[1]; (c.Leader() == s.dead) != afresh {
		s.leader, s.dead = s.dead, s.leader
	}
	s.dead.Crash()
	s.behind.Start().awaitLog("no room for the state")
	return s
}

func (s stall) awaitCommit() {
	s.w.await("a write", func() bool { return s.leader.Try("PUT", "/v1/kv/after", "").OK() })
}

func TestEnlargingTheNamedDiskEndsAStall(t *testing.T) {
	t.Parallel()
	for _, afresh := range []bool{false, true} {
		t.Run(fmt.Sprint("elected during it: ", afresh), func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				s := newStall(w, Spec{Clients: 1, ACL: true}, afresh)
				s.leader.awaitFinding("commits-stalled", "-token="+RootToken)
				require.False(w, s.leader.Try("PUT", "/v1/kv/during", "").OK())
				what := ""
				for _, at := range []*Agent{s.behind, s.Clients[0], s.leader} {
					found := at.finding("commits-stalled")
					require.NotNil(w, found, at.Name)
					require.Nil(w, at.finding("server-unhealthy"), "a restart is no remedy")
					what = found.What
				}
				require.Contains(w, what, "No write commits in dc1. The quorum needs "+s.behind.Name+", which had no room")
				named := regexp.MustCompile(`The disk of ` + s.behind.Name + ` needs (\d+) MiB more`).FindStringSubmatch(what)
				require.NotNil(w, named, what)
				mib, err := strconv.ParseInt(named[1], 10, 64)
				require.NoError(w, err)
				require.Less(w, mib, int64(16), "the state has 6 MiB")

				s.behind.LimitDisk(s.behind.volume.limit.Load().free() + mib<<20)
				s.awaitCommit()
				require.NotContains(w, s.behind.Log(), "deleting its old state")
				require.Nil(w, s.leader.finding("commits-stalled"))
			})
		})
	}
}

// The follower still has no room, but the quorum does not need it.
func TestStartingTheOtherVoterEndsAStall(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := newStall(w, Spec{}, false)
		s.leader.awaitFinding("commits-stalled")
		s.dead.Start()
		s.awaitCommit()
		require.Nil(w, s.leader.finding("commits-stalled"))
	})
}
