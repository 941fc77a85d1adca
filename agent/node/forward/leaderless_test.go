package forward

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTimeoutsCountFromTheArrival(t *testing.T) {
	t.Parallel()
	const noLeader = "elect nobody; cutoff A; cutoff B; cutoff leader"
	const lostQuorum = "pass 5s; stepdown leader; " + noLeader
	for _, c := range []struct {
		name, script string
		seconds      float64
		response     string
	}{
		{"lost quorum", "put agent; " + lostQuorum, 7, "Unknown"},
		{"lost quorum, large write", "put agent large; " + lostQuorum, 7, "Unknown"},
		{"lost quorum, at a follower", "put A; " + lostQuorum, 7, "Unknown"},
		{"lost quorum, at the leader", "put leader; " + lostQuorum, 7, "Unknown"},
		{"the target is dead", "put agent; " + lostQuorum + "; cut agent B", 7, "Unknown"},
		{"a server has kept a write", "stall agent A; event agent; pass 5.5s; " + noLeader + "; mend agent A", 7, "NoLeader"},
		{"the next leader is slow", "put agent; " + lostQuorum + "; elect B; pass 20s; commit B", 25, "OK"},
		{"no leader after a wait", noLeader + "; waited 4s; put agent", 3, "NoLeader"},
		{"the same at a server", noLeader + "; waited 4s; put A", 3, "NoLeader"},
		{"the same for a read", noLeader + "; waited 4s; get agent", 3, "NoLeader"},
		{"silence after a wait", "cut agent A; cut agent B; waited 4s; put agent", 3, "Unknown"},
		{"a slow leader after a wait", "waited 50s; put agent", 10, "Unknown"},
		{"a last chance", "waited 2m; put agent; pass 0.5s; commit leader", 0.5, "OK"},
		{"a wait behind writes that succeeded", "put agent; commit leader; " + noLeader + "; waited 20s; put agent", 7, "NoLeader"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			var lines []string
			for command := range strings.SplitSeq(c.script+"; pass 30s", ";") {
				lines = append(lines, w.run(command)...)
			}
			lines = slices.DeleteFunc(lines, func(l string) bool { return !strings.Contains(l, "-> client") })
			require.Len(t, lines, int(w.requests))
			last := lines[len(lines)-1]
			require.Contains(t, last, ": "+c.response)
			seconds, err := strconv.ParseFloat(strings.Fields(last)[0], 64)
			require.NoError(t, err)
			require.InDelta(t, c.seconds, seconds, MaxTransit.Seconds(), last)
			w.requireEmpty()
		})
	}
}
