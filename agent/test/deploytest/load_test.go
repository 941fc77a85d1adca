package deploytest

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
	"concord/internal/test/tier"
)

const (
	// maxGap allows for an election after the leader has exited. A lost quorum lasts as long as a server is away.
	maxGap = 4 * time.Second
	// patience bounds the waits that promise no time.
	patience = 5 * time.Minute
)

// eachDowntime runs a test for several times that a server is away. Autopilot takes it for dead after about 15 s.
func eachDowntime(t *testing.T, few []int, test func(w *agenttest.World, downtime time.Duration)) {
	if testing.Short() {
		t.Skip("restarts each server of a cluster under load")
	}
	for _, seconds := range tier.Size(few, []int{2, 5, 10, 12, 15, 20, 25, 40, 60}) {
		downtime := time.Duration(seconds) * time.Second
		t.Run(downtime.String(), func(t *testing.T) {
			t.Parallel()
			agenttest.Run(t, func(w *agenttest.World) { test(w, downtime) })
		})
	}
}

// progress measures the longest time between two steps.
type progress struct {
	last time.Time
	gap  time.Duration
}

func (p *progress) step() { p.last, p.gap = time.Now(), max(p.gap, time.Since(p.last)) }

// underLoad does something while a writer and a watcher use an agent. Neither may stall for longer than maxGap, the
// watcher must never go back, and no acknowledged write may be lost.
func underLoad(w *agenttest.World, at *agenttest.Agent, do func()) {
	w.Helper()
	at.Put("/v1/kv/last", "0")
	prefix := fmt.Sprint("load-", time.Now().Unix(), "/")
	written, watched := progress{last: time.Now()}, progress{last: time.Now()}
	var acknowledged []string
	var ended atomic.Bool
	var both sync.WaitGroup
	defer ended.Store(true)
	both.Go(func() {
		for n := 1; !ended.Load(); n++ {
			key := fmt.Sprint(prefix, n)
			if at.Do(patience, "PUT", "/v1/kv/"+key, "").OK() {
				acknowledged = append(acknowledged, key)
				written.step()
				at.Do(patience, "PUT", "/v1/kv/last", strconv.Itoa(n))
			}
			time.Sleep(500 * time.Millisecond)
		}
	})
	both.Go(func() {
		for index, seen := "1", 0; !ended.Load(); time.Sleep(50 * time.Millisecond) {
			r := at.Do(patience, "GET", "/v1/kv/last?raw&wait=30s&index="+index, "")
			switch n, _ := strconv.Atoi(r.Body); {
			case !r.OK():
			case n < seen:
				w.Errorf("the watcher got %d after %d", n, seen)
			case n > seen:
				index, seen = r.Index(), n
				watched.step()
			default:
				index = r.Index()
			}
		}
	})
	do()
	time.Sleep(2 * maxGap) // so that a stall at the end is measured, too
	gaps := []*progress{&written, &watched}
	endedAt := time.Now()
	ended.Store(true)
	both.Wait()
	for _, p := range gaps {
		p.gap = max(p.gap, endedAt.Sub(p.last))
	}
	w.Logf("%d writes; longest gap of the writer %v, of the watcher %v", len(acknowledged), written.gap, watched.gap)
	require.LessOrEqual(w, written.gap, maxGap, "the writer")
	require.LessOrEqual(w, watched.gap, maxGap, "the watcher")
	var stored []string
	at.JSON("/v1/kv/"+prefix+"?keys&consistent", &stored)
	require.Subset(w, stored, acknowledged)
}

// requireVoters demands that the Raft configuration has n servers, and that all of them vote.
func requireVoters(w *agenttest.World, at *agenttest.Agent, n int) {
	w.Helper()
	var config struct{ Servers []struct{ Voter bool } }
	at.JSON("/v1/operator/raft/configuration", &config)
	require.Len(w, config.Servers, n)
	for _, s := range config.Servers {
		require.True(w, s.Voter)
	}
}

// run runs a command that has to succeed, and returns its output.
func run(w *agenttest.World, at *agenttest.Agent, args ...string) string {
	w.Helper()
	out, code := at.CLI(args...)
	require.Zero(w, code, "%v: %s", args, out)
	return out
}
