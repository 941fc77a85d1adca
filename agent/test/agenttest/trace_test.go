package agenttest

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// TestTrace writes and reads through each agent, and looks at the path of the request.
func TestTrace(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		w.Net.Add(memnet.Rule{Delay: 5 * time.Millisecond}) // or else all stages would start at the same time
		// The leader's own disk may be slower than those of the others. Then its write is no part of the path.
		const write = "propose@L( persist@L)? replicate@L( persist@L)? apply@L"
		// A server that has just heard of the leader may refuse at first. Then the client agent asks another one.
		for _, path := range []struct {
			at   *Agent
			want string
		}{
			{c.Leader(), "agent@L " + write},
			{c.Followers()[0], "agent@F route@F forward@F " + write + " answer@F"},
			{c.Clients[0], "agent@C (route@C forward@C )+(route@F forward@F )?" + write + "( answer@F)? answer@C"},
		} {
			require.Regexp(w, "^"+path.want+"$", c.stagesOf(path.at.Must("PUT", "/v1/kv/a?trace", "x")))
			require.Regexp(w, "^agent@. .*read@.*", c.stagesOf(path.at.Must("GET", "/v1/kv/a?trace", "")))
			require.Empty(w, c.stagesOf(path.at.Must("GET", "/v1/kv/a", "")))
		}
	})
}

var tracedStage = regexp.MustCompile(`(\w+);node="([^"]+)";start=([\d.]+);dur=([\d.]+)`)

// stagesOf returns the stages of a request. L stands for the leader, F for a follower, and C for the client agent.
func (c *Cluster) stagesOf(r Response) string {
	c.w.Helper()
	letters, trace := map[string]string{c.Leader().Name: "L", c.Clients[0].Name: "C"}, r.Header.Get("X-Concord-Trace")
	var stages []string
	var last float64
	for _, m := range tracedStage.FindAllStringSubmatch(trace, -1) {
		stages = append(stages, m[1]+"@"+cmp.Or(letters[m[2]], "F"))
		begun, err := strconv.ParseFloat(m[3], 64)
		require.NoError(c.w, err)
		require.GreaterOrEqual(c.w, begun+0.002, last, "the stages are in order: %s", trace)
		if m[1] != "persist" {
			last = begun
		}
	}
	return strings.Join(stages, " ")
}
