//go:build system

package agenttest

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The leader and a follower leave at the same time. Each may take the other for the best successor.
func TestTwoOfThreeServersLeaveAtOnce(t *testing.T) {
	t.Parallel()
	for stays := range 2 {
		t.Run(fmt.Sprint(stays), func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3})
				followers := c.Followers()
				var both sync.WaitGroup
				for _, s := range []*Agent{c.Leader(), followers[1-stays]} {
					both.Go(func() {
						s.CLI("leave")
						s.Stop()
					})
				}
				both.Wait()
				last := followers[stays]
				w.Within(20*time.Second, "a write", func() bool { return last.Try("PUT", "/v1/kv/k", "v").OK() })
				require.Less(w, len(last.Log()), 100_000, "the leadership went back and forth")
			})
		})
	}
}
