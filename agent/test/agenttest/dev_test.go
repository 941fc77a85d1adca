package agenttest

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/doctor"
)

// Notes for Docker start a cluster this way.
func TestDevAgentsJoinTheFirst(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		dev := func(name string, flags ...string) *Agent {
			a := w.NewAgent(name)
			a.Flags = append(flags, "-dev")
			return a.Start()
		}
		first := dev("d1")
		first.Put("/v1/kv/k", "v")
		for _, a := range []*Agent{dev("d2", "-join="+first.IP.String()), dev("d3", "-retry-join="+first.IP.String())} {
			a.awaitLen("/v1/status/peers", 3)
			require.Equal(w, "v", a.Get("/v1/kv/k?raw"))
		}
		first.awaitVoters("d1", "d2", "d3")
		require.Nil(w, first.finding("server-in-memory"))
		dev("alone", "-join="+w.NewAgent("off").IP.String()).awaitLeader()
	})
}

func TestDevAgentsReportBootstrapIfItIsSet(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		for _, set := range []bool{false, true} {
			a := w.NewAgent(fmt.Sprint(set), fmt.Sprint("bootstrap = ", set))
			a.Flags = []string{"-dev"}
			self := get[struct {
				Member      struct{ Tags map[string]string }
				Stats       map[string]map[string]string
				DebugConfig struct{ Bootstrap bool }
			}](a.Start(), "/v1/agent/self")
			require.Equal(w, set, self.Member.Tags["bootstrap"] == "1")
			require.Equal(w, fmt.Sprint(set), self.Stats["consul"]["bootstrap"])
			require.Equal(w, set, self.DebugConfig.Bootstrap)
		}
	})
}

// devServer adds a server in memory that joins some agents. It is not started yet.
func (w *World) devServer(name string, join ...*Agent) *Agent {
	a := w.NewAgent(name, "retry_join = "+addresses(join))
	a.Flags = []string{"-dev"}
	return a
}

// storedServer starts a server with a data directory that joins an agent.
func (w *World) storedServer(name string, join *Agent, config ...string) *Agent {
	return w.NewAgent(name, append(config, "server = true", "retry_join = "+addresses([]*Agent{join}))...).Start()
}

// suffrage tells for the name of each server whether it is a voter.
func (a *Agent) suffrage() map[string]bool {
	votes := map[string]bool{}
	for _, s := range a.raftServers() {
		votes[s.Node] = s.Voter
	}
	return votes
}

func (a *Agent) hasVoters(names []string) bool {
	votes := a.suffrage()
	maps.DeleteFunc(votes, func(_ string, voter bool) bool { return !voter })
	return slices.Equal(slices.Sorted(maps.Keys(votes)), names)
}

func (a *Agent) awaitVoters(names ...string) {
	a.w.Helper()
	a.w.await(fmt.Sprint("the voters ", names), func() bool { return a.hasVoters(names) })
}

// keepsVoters requires that autopilot changes no vote, for much longer than it waits with a promotion.
func (a *Agent) keepsVoters(names ...string) {
	a.w.Helper()
	for range 40 {
		require.True(a.w, a.hasVoters(names), "%v", a.suffrage())
		time.Sleep(2 * time.Second)
	}
}

// withDevServer starts a cluster of one server, and a server in memory that joins it.
func withDevServer(t *testing.T, test func(w *World, stored, dev *Agent)) {
	t.Parallel()
	Run(t, func(w *World) {
		stored := w.Cluster(Spec{Servers: 1}).Servers[0]
		stored.Put("/v1/kv/k", "v")
		dev := w.devServer("d", stored).Start()
		dev.awaitBody("/v1/kv/k?raw&stale", "v")
		stored.awaitLog("adding server as nonvoter")
		test(w, stored, dev)
	})
}

func TestDevServerGetsNoVoteInAStoredCluster(t *testing.T) {
	withDevServer(t, func(w *World, stored, dev *Agent) {
		stored.keepsVoters("s1")
		for _, a := range []*Agent{stored, dev} {
			require.Contains(w, a.Log(), "a server in memory gets no vote")
			require.Contains(w, a.finding("server-in-memory").What, "The server d is in memory (-dev), so it is not promoted")
			require.Nil(w, a.finding("nonvoter-stuck"))
		}
		require.Contains(w, stored.refuses("operator", "raft", "transfer-leader", "-id="+dev.Process().ID()), "voter")
		w.storedServer("s2", stored)
		stored.awaitVoters("s1", "s2")
		dev.Crash()
		stored.Put("/v1/kv/k", "still")
	})
}

func TestDevServerIsRestartedAsDoctorSays(t *testing.T) {
	t.Parallel()
	for _, server := range []bool{false, true} {
		t.Run(fmt.Sprint("server=", server), func(t *testing.T) {
			withDevServer(t, func(w *World, stored, dev *Agent) {
				require.Contains(w, stored.finding("server-in-memory").Remedy, "leave' at that server. Then start it without -dev")
				dev.leave()
				dev.Flags = []string{fmt.Sprint("-server=", server)}
				dev.Start().awaitBody("/v1/kv/k?raw", "v")
				want := map[bool]map[string]bool{false: {"s1": true}, true: {"s1": true, "d": true}}[server]
				w.await("its new role", func() bool { return maps.Equal(want, stored.suffrage()) })
				require.Nil(w, stored.finding("server-in-memory"))
			})
		})
	}
}

func TestLastVoterLeavesNoClusterToADevServer(t *testing.T) {
	withDevServer(t, func(w *World, stored, dev *Agent) {
		stored.leave()
		require.NotContains(w, stored.Log(), "Promoting server")
		dev.Crash()
		stored.Start().awaitBody("/v1/kv/k?raw", "v")
	})
}

func TestVoterThatRestartsInMemoryLosesItsVote(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		s1, s3 := c.Servers[0], c.Servers[2]
		s3.Config = append(s3.Config, fmt.Sprintf("node_id = %q", s3.Process().ID()), "bootstrap_expect = 0")
		s3.Flags = []string{"-dev"}
		s3.Restart()
		s1.awaitVoters("s1", "s2")
		s1.keepsVoters("s1", "s2")
		s1.Put("/v1/kv/k", "v")
		s3.awaitBody("/v1/kv/k?raw&stale", "v")

		s3.leave()
		s3.Flags = nil
		s3.Start()
		s1.awaitVoters("s1", "s2", "s3")
	})
}

func TestDevFounderYieldsToAStoredServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		dev := w.devServer("d").Start()
		dev.Put("/v1/kv/k", "v")
		stored := w.storedServer("s1", dev)
		stored.awaitVoters("s1")
		stored.keepsVoters("s1")
		dev.Crash()
		stored.Restart()
		stored.awaitBody("/v1/kv/k?raw", "v")
	})
}

// Of three voters, none can be demoted without a loss of failure tolerance.
func TestDevVoterStaysUntilItCanBeSpared(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		dev := w.devServer("d").Start()
		dev.awaitLeader()
		s1 := w.storedServer("s1", dev)
		w.storedServer("s2", dev)
		s1.awaitVoters("d", "s1", "s2")
		w.devServer("late", dev).Start().awaitLog("a server in memory gets no vote")
		s1.keepsVoters("d", "s1", "s2")
		require.Contains(w, fmt.Sprint(s1.examine()), "The server d is in memory (-dev), and is a voter")
		require.Contains(w, dev.Log(), "a server in memory is a voter")
		w.storedServer("s3", dev)
		s1.awaitVoters("s1", "s2", "s3")
	})
}

func TestDevVoterLeavesAsDoctorSays(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		d1 := w.devServer("d1").Start()
		d1.Put("/v1/kv/k", "v")
		d2 := w.devServer("d2", d1).Start()
		d1.awaitVoters("d1", "d2")
		stored := w.storedServer("s1", d1)
		stored.awaitVoters("d1", "d2", "s1")
		for _, dev := range []*Agent{d1, d2} {
			require.Contains(w, fmt.Sprint(stored.examine()), "The server "+dev.Name+" is in memory")
			dev.leave()
			dev.Flags, dev.Config = []string{"-server"}, []string{"retry_join = " + addresses([]*Agent{stored})}
			dev.Start().awaitBody("/v1/kv/k?raw", "v")
		}
		stored.awaitVoters("d1", "d2", "s1")
		require.Nil(w, stored.finding("server-in-memory"))
	})
}

func TestDevServerDoesNotCountForBootstrapExpect(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3})
		s1, s2 := c.Servers[0].Start(), c.Servers[1].Start()
		w.devServer("d", s1).Start()
		// It forms a cluster alone, which the waiting servers join.
		s1.awaitVoters("d", "s1", "s2")
		require.NotContains(w, s1.Log()+s2.Log(), "attempting bootstrap")
		c.Servers[2].Start()
		s1.awaitVoters("s1", "s2", "s3")
	})
}

func TestRecoveryLeavesOutADevServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		survivor := c.Servers[0]
		dev := w.devServer("d", survivor).Start()
		survivor.awaitLen("/v1/status/peers", 4)
		dev.awaitLog("gets no vote")
		c.Servers[1].Crash()
		c.Servers[2].Crash()
		var lost *doctor.Finding
		w.await("the advice to recover", func() bool {
			time.Sleep(10 * time.Second)
			lost = survivor.finding("quorum-lost")
			return lost != nil
		})
		require.Contains(w, lost.Remedy, "-peer="+survivor.Process().ID())
		require.NotContains(w, lost.Remedy, dev.Process().ID())
	})
}

func TestDevAgentSaysThatItIgnoresItsDataDir(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		a.Put("/v1/kv/k", "stored")
		require.Nil(w, a.finding("in-memory"))
		require.NotContains(w, a.Log(), "in memory")

		a.Flags = []string{"-dev"}
		a.Restart()
		a.Put("/v1/kv/k", "in memory")
		require.Regexp(w, `WARN.*in memory.*ignores data_dir.*`+filepath.Base(a.DataDir), a.Log())
		f := a.finding("in-memory")
		require.Equal(w, doctor.Note, f.Severity, "a server for development keeps its exit code")
		require.Contains(w, f.What, fmt.Sprintf("It ignores its data_dir %q", a.DataDir))

		require.Regexp(w, "start it without -dev.*snapshot save", f.Remedy)
		backup := filepath.Join(w.dir, "dev.snap")
		a.run("snapshot", "save", backup)
		a.Flags = nil
		a.Restart()
		a.awaitBody("/v1/kv/k?raw", "stored")
		require.Nil(w, a.finding("in-memory"))
		a.run("snapshot", "restore", a.overwriteFlag(), backup)
		a.awaitBody("/v1/kv/k?raw", "in memory")
	})
}
