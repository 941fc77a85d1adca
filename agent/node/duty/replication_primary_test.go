package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clusterid"
	"concord/catalog"
)

// knowingPrimary returns a leader that has had its first contact with the cluster 1, before gossip named that.
func knowingPrimary(t *testing.T) *fake {
	f, _ := replicating(firstEpoch)
	f.gossiped = "1"
	f.Primary.OnGossip()
	require.Equal(t, "1", f.saved.Cluster)
	return f
}

func TestWhichPrimaryHasLostItsData(t *testing.T) {
	t.Parallel()
	from := func(cluster, restore uint64) *catalog.Answer {
		return &catalog.Answer{Epoch: catalog.Epoch{Cluster: cluster, Restore: restore}}
	}
	for name, x := range map[string]struct {
		gossiped                  clusterid.ID
		answer                    *catalog.Answer
		replaying, keeps, refuses bool
	}{
		"the same, before gossip":  {answer: from(1, 0)},
		"recovered":                {gossiped: "2/1", answer: from(2, 0)},
		"restored":                 {gossiped: "2", answer: from(2, 7)},
		"without epochs":           {gossiped: "2", answer: from(0, 0)},
		"new":                      {gossiped: "2", answer: from(2, 0), keeps: true},
		"new, and recovered":       {gossiped: "3/2", answer: from(3, 0), keeps: true},
		"new in the former pool":   {gossiped: "2+1", keeps: true},
		"new, before gossip":       {gossiped: "1", answer: from(2, 0), refuses: true},
		"a denial before gossip":   {refuses: true},
		"new, while replaying log": {gossiped: "2", answer: from(2, 0), replaying: true, refuses: true},
	} {
		f := knowingPrimary(t)
		f.gossiped, f.replaying = x.gossiped, x.replaying
		kept, ok := f.Primary.Observe(x.answer)
		require.Equal(t, []bool{x.keeps, x.keeps, x.refuses}, []bool{kept != 0, f.Primary.Lost() == "1", !ok}, name)
	}
}

func TestAnswerFromBeforeTheRestoreDeletesNothing(t *testing.T) {
	t.Parallel()
	f := knowingPrimary(t)
	f.gossiped = "2"
	for _, restore := range []uint64{0, 7, 0} {
		kept, _ := f.Primary.Observe(&catalog.Answer{Epoch: catalog.Epoch{Cluster: 2, Restore: restore}})
		require.Equal(t, restore == 0, kept != 0)
	}
	require.Empty(t, f.Primary.Lost())
}

func TestFirstContactWaitsForTheOtherServers(t *testing.T) {
	t.Parallel()
	f, _ := newFake(Config{Primary: "dc1"})
	f.gossiped, f.uninformed = "1", true
	_, ok := f.Primary.Observe(&catalog.Answer{Epoch: firstEpoch})
	require.False(t, ok)
	require.Zero(t, f.saved)
}
