package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/node"
)

// TestAgentLeavesAServerWithoutLeader: the agent's only client writes, and gives up each time before the server does.
func TestAgentLeavesAServerWithoutLeader(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		o := Options{Seed: seed, Servers: 3, Agents: 1, RaftMultiplier: node.DefaultRaftMultiplier, Liveness: 40 * second,
			Network: Network{TCP: true}, Faults: Faults{Latency: ms, FsyncTime: ms}}
		w := newWorld(o, nil)
		t.Cleanup(w.close)
		w.boot()
		w.runUntil(30 * second)
		for _, s := range w.hosts[:3] {
			if s != w.asked {
				w.net.cut(link{s.index, w.asked.index})
			}
		}
		w.runUntil(w.now + 8*second)
		writes := newProbes(w.hosts[3])[0]
		began := writes.succeeded
		writes.start()
		require.Less(t, timeUntil(w, func() bool { return writes.succeeded > began }), 2*clientTimeout.Seconds(), "seed %d", seed)
		require.Nil(t, w.failure)
	}
}
