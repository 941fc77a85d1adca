package torture

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
)

// Recoveries and restores may lose acknowledged writes, which no linearizable history allows. So the clients pause
// while such writes are made, under the prefix late/, and each fault checks those itself. The history goes on across
// the fault: the clients' own writes were on all servers, or in the snapshot, and must stay.

// pause lets the clients' operations end, and waits until all servers have them.
func (s *virtualScene) pause() {
	time.Sleep(2 * requestTimeout)
	mark := s.writeLate(s.client)
	for _, a := range s.primary.Servers {
		s.Within(virtualServes, "all writes at "+a.Name, func() bool { return slices.Contains(lateKeys(a, "stale"), mark) })
	}
}

// writeLate writes a new key outside of the history, and returns it.
func (s *virtualScene) writeLate(at *agenttest.Agent) string {
	s.late++
	key := fmt.Sprint("late/", s.late)
	s.Within(virtualServes, "a write at "+at.Name, func() bool { return at.Try("PUT", "/v1/kv/"+key, "").OK() })
	return key
}

func lateKeys(at *agenttest.Agent, mode string) []string {
	return strings.FieldsFunc(at.Try("GET", "/v1/kv/late/?keys&"+mode, "").Body, func(r rune) bool {
		return strings.ContainsRune(`[]", `+"\n", r)
	})
}

// awaitService waits until each running agent reads from a leader.
func (s *virtualScene) awaitService() {
	for _, a := range s.agents() {
		s.Within(virtualRecovers, "a leader at "+a.Name, func() bool {
			return !a.Running() || a.Try("GET", inPrimary(a, "/v1/kv/late/?keys&consistent"), "").OK()
		})
	}
}

// recoverQuorum loses a quorum while the survivors are behind by different amounts, and recovers them together. Each
// write that one of them had must stay.
func (s *virtualScene) recoverQuorum() {
	s.pause()
	servers := slices.Clone(s.primary.Servers)
	for i := range servers {
		j := s.rng.IntN(i + 1)
		servers[i], servers[j] = servers[j], servers[i]
	}
	n := 1 + s.rng.IntN(len(servers)/2)
	survivors, lost := servers[:n], servers[n:]
	for _, a := range survivors {
		s.cut(a.Host, nil)
		s.writeLate(lost[0])
	}
	for _, a := range lost {
		a.Crash()
	}
	s.heal()
	s.work(s.rng.Duration(15*time.Second, time.Minute), 4*time.Second) // no survivor leads by then
	replaced := s.rng.IntN(len(lost) + 1)
	for _, a := range lost[:replaced] {
		require.NoError(s, os.RemoveAll(a.DataDir))
		a.Start()
	}
	s.work(s.rng.Duration(0, time.Minute), 4*time.Second)

	var had []string
	command := []string{"operator", "raft", "recover"}
	for _, a := range survivors {
		had = append(had, lateKeys(a, "stale")...)
		command = append(command, fmt.Sprintf("-peer=%s=%s:8300", a.Process().ID(), a.IP))
		a.Stop()
	}
	for _, a := range survivors {
		out, code := a.CLI(append(command, "-data-dir="+a.DataDir)...)
		require.Zero(s, code, out)
		s.work(s.rng.Duration(0, 20*time.Second), 4*time.Second)
		a.Start()
	}
	s.awaitService()
	require.NotEmpty(s, had)
	require.Subset(s, lateKeys(s.client, "consistent"), had, "the writes that a survivor had")
	for _, a := range lost[replaced:] { // one at a time, so that they have no quorum
		if s.rng.Chance(1, 2) {
			a.Start()
			s.Within(virtualRecovers, "the end of "+a.Name, func() bool { return !a.Running() })
			require.Contains(s, a.Log(), "was recovered without it")
		}
		require.NoError(s, os.RemoveAll(a.DataDir))
		a.Start()
	}
}

// restore returns to a snapshot after further writes, and after something else that may happen to the servers.
func (s *virtualScene) restore(meanwhile func()) {
	s.pause()
	entries := func(at *agenttest.Agent) (all []kvEntry) {
		at.JSON("/v1/kv/?recurse&consistent", &all)
		return all
	}
	saved, snapshot := entries(s.client), s.client.Get("/v1/snapshot")
	s.client.Must("DELETE", "/v1/kv/?recurse", "")
	s.writeLate(s.client)
	meanwhile()
	s.primary.Leader().Put("/v1/snapshot", snapshot)
	s.awaitService()
	for _, a := range s.primary.Agents() {
		if a.Running() {
			require.Equal(s, saved, entries(a), "the keys at %s", a.Name)
		}
	}
}

// rebuildServers replaces all servers with empty ones that have their names. They meet no client agent until they have
// formed a cluster, because they would then wait for the old servers.
func (s *virtualScene) rebuildServers() {
	for _, a := range s.primary.Servers {
		a.Crash()
		require.NoError(s, os.RemoveAll(a.DataDir))
		for _, client := range s.primary.Clients {
			s.cut(a.Host, client.Host)
		}
	}
	defer s.heal()
	for _, a := range s.primary.Servers {
		time.Sleep(s.rng.Duration(0, 20*time.Second))
		a.Start()
	}
	s.Within(virtualRecovers, "a new cluster", func() bool {
		return s.server.Try("GET", "/v1/catalog/nodes", "").OK()
	})
}
