//go:build system

package agenttest

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

var catchUpMB = flag.Int("catch-up-mb", 12, "how many megabytes an empty follower has to get")

func TestThinLinkCarriesEachWriteOnce(t *testing.T) {
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3})
		leader, followers := c.Leader(), c.Followers()
		for _, f := range followers {
			w.Net.Add(memnet.Rule{To: f.Host, Rate: 5e6})
		}
		const writers, writes = 4, 5
		before := followers[0].Host.Received()
		var group sync.WaitGroup
		for i := range writers {
			group.Go(func() {
				for range writes {
					if r := leader.Do(12*time.Second, "PUT", fmt.Sprint("/v1/kv/", i), quarterMB); !r.OK() {
						w.Errorf("a write failed: %d %s", r.Status, r.Body)
					}
				}
			})
		}
		group.Wait()
		time.Sleep(5 * time.Second) // copies would still be on their way
		cost := float64(followers[0].Host.Received()-before) / float64(writers*writes*len(quarterMB))
		w.Logf("%.2f bytes for each byte written", cost)
		require.Less(w, cost, 1.15)
	})
}

// A follower returns with an empty disk, 100 ms away. It answers reads before it has the data.
func TestEmptyFollowerCatchesUp(t *testing.T) {
	for source, config := range map[string]string{
		"log":      "",
		"snapshot": `raft_trailing_logs = 1, raft_snapshot_threshold = 1, raft_snapshot_interval = "1s"`,
	} {
		t.Run(source, func(t *testing.T) {
			Run(t, func(w *World) {
				c := w.Cluster(Spec{Servers: 3, Config: config})
				leader, f := c.Leader(), c.Followers()[0]
				for i := range 4 * *catchUpMB {
					leader.Put(fmt.Sprint("/v1/kv/fill/", i), quarterMB)
				}
				time.Sleep(time.Second) // the next write may compact the log
				leader.Put("/v1/kv/last", "v")
				f.Stop()
				require.NoError(w, os.RemoveAll(f.DataDir))
				w.Net.Add(memnet.Rule{To: f.Host, Delay: 50 * time.Millisecond})
				w.Net.Add(memnet.Rule{From: f.Host, Delay: 50 * time.Millisecond})
				goal, begun := appliedIndex(leader), time.Now()

				f.Start()
				require.Equal(w, "v", f.Get("/v1/kv/last?raw&consistent"))
				require.Less(w, appliedIndex(f), goal, "the read waited for the data")
				w.Within(time.Minute, "it has caught up", func() bool { return appliedIndex(f) >= goal })
				w.Logf("%d MB in %v", *catchUpMB, time.Since(begun))
				require.Less(w, time.Since(begun), 2500*time.Millisecond+time.Duration(*catchUpMB)*30*time.Millisecond)
				require.Equal(w, source == "snapshot", strings.Contains(f.Log(), "installed remote snapshot"))
			})
		})
	}
}

func appliedIndex(a *Agent) uint64 {
	var self struct {
		Stats struct {
			Raft struct {
				Applied uint64 `json:"applied_index,string"`
			}
		}
	}
	a.JSON("/v1/agent/self", &self)
	return self.Stats.Raft.Applied
}
