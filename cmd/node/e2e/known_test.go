//go:build system

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/known"
	"concord/internal/testcluster"
)

// The follower never gets a vote, so the old server leads however slow the machine is.
func TestNewQueryBeforeGossipKnowsTheLeader(t *testing.T) {
	t.Parallel()
	leader := testcluster.NewAgent(t, "old", map[string]any{"server": true, "bootstrap": true,
		"autopilot": map[string]any{"cleanup_dead_servers": false, "server_stabilization_time": "1h"}})
	leader.Binary = released(t, withoutHistory)
	leader.Start()
	leader.WaitForLeader()
	follower := testcluster.NewAgent(t, "new", map[string]any{"server": true})
	follower.Start()
	testcluster.Eventually(t, "the follower joins", func() string {
		if status, _, out, err := follower.Try("PUT", "/v1/agent/join/"+leader.LANAddr(), nil); status != 200 {
			return fmt.Sprint(string(out), err)
		}
		return ""
	})
	follower.WaitFor(t, "the follower has the log", "/v1/catalog/nodes?stale", 2)

	// Another port and no saved peers prolong the moment after a restart in which gossip knows nobody.
	follower.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(follower.Dir, "data", "serf", "peers")))
	testcluster.AddConfigFile(follower, "port.json",
		map[string]any{"ports": map[string]any{"serf_lan": testcluster.FreePort(t)}})
	follower.Start()
	follower.WaitForLeader()
	require.Len(t, testcluster.Get[[]any](follower, "/v1/agent/members"), 1)

	// The leader's log tells that no response will come, so the test need not wait for a timeout.
	responded := make(chan string, 1)
	go func() {
		if status, _, out, err := follower.Try("GET", "/v1/history?index=1&wait=1s", nil); err == nil {
			responded <- fmt.Sprint(status, " ", string(out))
		}
	}()
	var outcome string
	testcluster.Eventually(t, "the query is answered or dropped", func() string {
		for line := range strings.Lines(leader.Log()) {
			if strings.Contains(line, "dropped a malformed message") {
				outcome = line
				return ""
			}
		}
		select {
		case outcome = <-responded:
			return ""
		default:
			return "neither"
		}
	})
	known.Bug(t, "upgrade-query-hangs", "query of unknown kind", func(t require.TestingT) {
		require.Regexp(t, "^410 History is off", outcome)
	})
}

func TestNewCommandWhileAnOldVoterIsStopped(t *testing.T) {
	t.Parallel()
	c := testcluster.StartClusterOf(t, released(t, withoutHistory),
		map[string]any{"autopilot": map[string]any{"cleanup_dead_servers": false}})
	allVote := func() string {
		servers := c.Servers[0].RaftServers()
		if len(servers) != 3 || !servers[0].Voter || !servers[1].Voter || !servers[2].Voter {
			return fmt.Sprint(servers)
		}
		return ""
	}
	testcluster.Eventually(t, "all servers vote", allVote)
	for _, p := range c.Servers {
		p.WaitFor(t, "it has the log", "/v1/catalog/nodes?stale", len(c.All()))
	}
	for _, p := range c.All() {
		p.Kill()
	}
	for _, p := range c.Servers[:2] {
		p.Binary = testcluster.Program(t)
		p.Start()
	}
	var outcome string
	testcluster.Eventually(t, "a leader accepts or refuses the write", func() string {
		status, _, out, err := c.Servers[0].Try("PUT", "/v1/config", `{"Kind": "history"}`)
		if outcome = fmt.Sprint(status, " ", string(out)); err != nil || status >= 500 {
			return fmt.Sprint(outcome, err)
		}
		return ""
	})
	testcluster.Eventually(t, "the old server is still a voter", allVote)
	known.Bug(t, "upgrade-unknown-voter", `"200 true`, func(t require.TestingT) {
		require.Regexp(t, "^400 .*upgrade all servers first", outcome)
	})
}

// The network of whole agents in virtual time does not have this bug, so the test needs real sockets.
func TestHTTPCheckWithoutAHost(t *testing.T) {
	t.Parallel()
	p := testcluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap": true})
	p.Start()
	p.WaitForLeader()
	p.Must("PUT", "/v1/agent/check/register", map[string]string{"Name": "own", "Interval": "1s", "Timeout": "1m",
		"HTTP": fmt.Sprintf("http://:%d/v1/status/leader", p.HTTP)})
	type result struct{ Status, Output string }
	var check result
	testcluster.Eventually(t, "the check has run", func() string {
		if check = testcluster.Get[map[string]result](p, "/v1/agent/checks")["own"]; check.Output == "" {
			return "no output"
		}
		return ""
	})
	known.Bug(t, "check-without-host", "no IP", func(t require.TestingT) {
		require.Equal(t, "passing", check.Status, check.Output)
	})
}
