//go:build system

package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
	"concord/raft"
	"concord/store/files"
	"concord/store/raftlog/wal"
)

// halfALog returns a cluster of three that s1 has founded alone, and in which the key env is "new". One bit of the log
// of s1 has flipped, and s1 has crashed with only the first entries back. In those it is the sole voter, and env is
// "old".
func halfALog(w *World) (founder *Agent, others []*Agent) {
	c := w.Cluster(Spec{Servers: 1})
	founder = c.Servers[0]
	founder.Put("/v1/kv/env", "old")
	for i := range 20 {
		founder.Put(fmt.Sprint("/v1/kv/fill/", i), strings.Repeat("x", 100_000))
	}
	for range 2 {
		s := c.NewServer()
		s.Config = append(s.Config, "bootstrap_expect = 0")
		others = append(others, s.Start())
	}
	awaitThreeVoters(w, others[0])
	others[0].Put("/v1/kv/env", "new")

	founder.Crash()
	damage(w, filepath.Join(founder.DataDir, "server/raft/*.log"))
	fast := w.Net.Add(memnet.Rule{To: founder.Host, Protocol: "tcp", Port: 8300, Rate: 1_000_000})
	founder.Start()
	w.await("the first entries", func() bool {
		self, _ := tryGet[struct {
			Stats map[string]map[string]string
		}](founder, "/v1/agent/self")
		return len(self.Stats["raft"]["applied_index"]) > 1
	})
	founder.Crash()
	fast()
	return founder, others
}

func awaitThreeVoters(w *World, at *Agent) {
	w.await("three voters", func() bool {
		return strings.Count(at.Try("GET", "/v1/operator/raft/configuration", "").Body, `"Voter":true`) == 3
	})
}

func TestHalfALogElectsNobody(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		founder, others := halfALog(w)
		heal := w.Net.Cut(founder.Host, nil)
		founder.Start()
		for _, mode := range []string{"consistent", "stale", "stale"} {
			require.False(w, founder.Try("GET", "/v1/kv/env?raw&"+mode, "").OK(), mode)
		}
		out, _ := founder.CLI("doctor")
		require.Contains(w, out, "has only a part of the log")
		require.NotContains(w, out, "raft recover", "the others have a leader")

		heal()
		awaitThreeVoters(w, others[0])
		others[0].Crash()
		w.await("a quorum with the founder", readsEnv(founder, "new"))
	})
}

// If the other servers are lost for good, half a log is better than none.
func TestRecoveryWithHalfALogWarns(t *testing.T) {
	t.Parallel()
	for name, recoverIt := range map[string]func(*Agent) (printed string){
		"command": func(s *Agent) string {
			defer s.Start()
			return s.run("operator", "raft", "recover", "-data-dir="+s.DataDir)
		},
		"peers.json": func(s *Agent) string {
			id, err := os.ReadFile(filepath.Join(s.DataDir, "node-id"))
			require.NoError(s.w, err)
			peers := fmt.Sprintf(`[{"id": %q, "address": "%s:8300"}]`, strings.TrimSpace(string(id)), s.IP)
			require.NoError(s.w, os.WriteFile(filepath.Join(s.DataDir, "raft/peers.json"), []byte(peers), 0o600))
			return s.Start().Log()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				founder, others := halfALog(w)
				each(others, (*Agent).Crash)
				require.Contains(w, recoverIt(founder), "this server was still catching up")
				w.await("the recovered cluster", readsEnv(founder, "old"))
				founder.Restart()
				w.await("another election", readsEnv(founder, "old"))
			})
		})
	}
}

// An earlier release keeps no position of its admission, so it elects itself with half a log.
func TestQuorumKeepsItsHistoryBesideAnother(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		founder, others := halfALog(w)
		log, err := wal.Open(files.OS, filepath.Join(founder.DataDir, "server/raft"))
		require.NoError(w, err)
		hard := log.State().HardState
		hard.Admission = raft.Position{}
		require.NoError(w, log.Write(wal.Task{HardState: &hard, Mark: &wal.Mark{}}))
		require.NoError(w, log.Close())
		each(others, (*Agent).Crash)
		for _, s := range others { // a witness would take the founder's vote at once
			require.NoError(w, os.Remove(filepath.Join(s.DataDir, "server/raft/TESTIMONY")))
			s.Start()
		}
		others[0].awaitLeader()
		founder.Start()
		w.await("the proof at both", func() bool {
			return strings.Contains(others[0].Log(), "log conflicts") && strings.Contains(others[1].Log(), "log conflicts")
		})
		for range 100 { // they are without a leader for a while, and must not take a detour through the founder
			for _, s := range others {
				require.NotEqual(w, "old", s.Try("GET", "/v1/kv/env?raw&consistent", "").Body)
			}
			time.Sleep(100 * time.Millisecond)
		}
		each(others, (*Agent).Crash)
		for _, s := range others {
			s.Start()
		}
		time.Sleep(time.Minute)
		terms := strings.Count(others[0].Log(), "New leader elected")
		for range 30 {
			for _, s := range others {
				require.Equal(w, "new", s.Get("/v1/kv/env?raw&consistent"))
			}
			time.Sleep(2 * time.Second)
		}
		require.Equal(w, terms, strings.Count(others[0].Log(), "New leader elected"))
		for _, s := range append(others, founder) {
			require.True(w, reports(s, "two-clusters")(), s.Name)
		}

		speak := w.Net.Add(memnet.Rule{From: founder.Host, Protocol: "tcp", Port: 8300, Loss: 1})
		time.Sleep(time.Minute)
		require.True(w, reports(others[0], "two-clusters")(), "it is silent, and still has its own history")
		founder.Stop()
		speak()
		require.NoError(w, os.Rename(founder.DataDir, founder.DataDir+".aside"))
		founder.Config = append(founder.Config, "bootstrap_expect = 0", "retry_join = "+addresses(others))
		founder.Start()
		awaitThreeVoters(w, others[0])
		for _, s := range append(others, founder) {
			w.await("the end of the finding at "+s.Name, func() bool { return !reports(s, "two-clusters")() })
			require.Equal(w, "new", s.Get("/v1/kv/env?raw&consistent"))
		}
	})
}
