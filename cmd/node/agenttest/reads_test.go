package agenttest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/sim/memnet"
)

// A follower's read index takes two round trips, which is longer than the election timeout of 600 ms here.
func TestReadsAtAFarFollower(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Config: `performance { raft_multiplier = 1 }`})
		leader, follower := c.Leader(), c.Followers()[0]
		for _, s := range c.Servers {
			for _, other := range c.Servers {
				if s != other {
					w.Net.Add(memnet.Rule{From: s.Host, To: other.Host, Delay: 160 * time.Millisecond})
				}
			}
		}
		for i := range 10 {
			leader.Put("/v1/kv/k", fmt.Sprint(i))
			for _, mode := range []string{"", "&consistent"} {
				require.Equal(w, fmt.Sprint(i), follower.Try("GET", "/v1/kv/k?raw"+mode, "").Body)
			}
		}
		require.Same(w, leader, c.Leader())
	})
}
