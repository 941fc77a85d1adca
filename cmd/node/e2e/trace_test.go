//go:build system

package e2e

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/testcluster"
)

// TestTrace writes and reads through each agent, and looks at the path of the request.
func TestTrace(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t)
	leader, follower := c.Leader(c.Servers...)
	// The leader's own disk may be slower than those of the others. Then its write is no part of the path.
	const write = "propose@L( persist@L)? replicate@L( persist@L)? apply@L"
	// A server that has just heard of the leader may refuse at first. Then the client agent asks another one.
	for _, path := range []struct {
		at   *testcluster.Agent
		want string
	}{
		{leader, "agent@L " + write},
		{follower, "agent@F route@F forward@F " + write + " answer@F"},
		{c.Client, "agent@C (route@C forward@C )+(route@F forward@F )?" + write + "( answer@F)? answer@C"},
	} {
		require.Regexp(t, "^"+path.want+"$", pathOf(t, c, path.at, "PUT", "/v1/kv/a?trace"))
		require.Regexp(t, "^agent@. .*read@.*", pathOf(t, c, path.at, "GET", "/v1/kv/a?trace"))
		require.Empty(t, pathOf(t, c, path.at, "GET", "/v1/kv/a"))
	}
}

var stage = regexp.MustCompile(`(\w+);node="([^"]+)";start=([\d.]+);dur=([\d.]+)`)

// pathOf makes a request, and returns its stages. L stands for the leader, F for a follower, and C for the client
// agent.
func pathOf(t *testing.T, c *testcluster.Cluster, p *testcluster.Agent, method, path string) string {
	t.Helper()
	status, header, out, err := p.Try(method, path, "x")
	require.NoError(t, err)
	require.Equal(t, 200, status, "%s", out)
	leader, _ := c.Leader(c.Servers...)
	letters := map[string]string{leader.Name: "L", c.Client.Name: "C"}
	text, last := "", 0.0
	for _, m := range stage.FindAllStringSubmatch(header.Get("X-Concord-Trace"), -1) {
		letter := letters[m[2]]
		if letter == "" {
			letter = "F"
		}
		text += " " + m[1] + "@" + letter
		begun, err := strconv.ParseFloat(m[3], 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, begun+0.002, last, "the stages are in order: %s", header)
		if m[1] != "persist" {
			last = begun
		}
	}
	return text[min(1, len(text)):]
}
