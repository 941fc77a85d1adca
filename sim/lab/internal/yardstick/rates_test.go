// Package yardstick measures the lab on two registers, one on Raft and one on CASPaxos, with three planted bugs each.
// The bugs were chosen without regard to what the lab finds, and the lab was not tuned for them. Keep it so.
package yardstick

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/protocol"
	"concord/sim/lab"
)

var nodes = flag.Int("nodes", 3, "how many nodes TestRates runs")

// failingSeeds returns the seeds from 1 on in which the lab finds a violation.
func failingSeeds(t *testing.T, start protocol.Protocol, seeds uint64) (failing []uint64) {
	s := lab.Protocol(start, lab.Register)
	s.Nodes = *nodes
	for seed := uint64(1); seed <= seeds; seed++ {
		run, err := s.Run(seed)
		require.NoError(t, err)
		if run.Violation != nil {
			failing = append(failing, seed)
		}
	}
	return failing
}

func TestCorrectVersionsHold(t *testing.T) {
	t.Parallel()
	require.Empty(t, failingSeeds(t, startCompactRaft(""), tier.Size[uint64](10, 500)))
	require.Empty(t, failingSeeds(t, startCASPaxos(""), tier.Size[uint64](10, 500)))
}

// The lab must keep finding what it finds today. docs/protocols.md sums up the rates that this test logs.
func TestRates(t *testing.T) {
	t.Parallel()
	seeds, found := tier.Size[uint64](15, 500), 0
	for name, start := range map[string]protocol.Protocol{
		string(raftLocalRead):     startCompactRaft(raftLocalRead),
		string(raftUnsavedVote):   startCompactRaft(raftUnsavedVote),
		string(raftOldTermCommit): startCompactRaft(raftOldTermCommit),
		string(casCountedTwice):   startCASPaxos(casCountedTwice),
		string(casStalePromise):   startCASPaxos(casStalePromise),
		string(casRepeatedWrite):  startCASPaxos(casRepeatedWrite),
	} {
		failing := failingSeeds(t, start, seeds)
		t.Logf("%s: %d of %d seeds, first %v", name, len(failing), seeds, failing[:min(1, len(failing))])
		found += min(1, len(failing))
	}
	require.GreaterOrEqual(t, found, tier.Size(1, 5))
}
