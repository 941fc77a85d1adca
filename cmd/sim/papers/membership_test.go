package papers

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	command "concord/cmd/sim/study"
	"concord/sim/study"
)

func runGossip(t *testing.T, settings, events string) map[string]float64 {
	t.Helper()
	subject, err := study.Find("gossip", command.Subjects)
	require.NoError(t, err)
	setup, err := subject.Setup(study.Words(settings).With(study.Pair{Name: "events", Value: events}), nil)
	require.NoError(t, err)
	result, err := setup.Run(1)
	require.NoError(t, err)
	return result.Values
}

func TestRapidRemovesExactlyTheFaultyMembers(t *testing.T) {
	t.Parallel()
	for _, events := range []string{"0s crash n0-n3", "0s loss n0-n3>all 80", "0s cut all>n0-n3 for 8s every 16s"} {
		values := runGossip(t, "protocol=rapid members=200 warm-up=1s duration=25s", events)
		assert.Equal(t, []float64{196, 196}, []float64{values["stay"], values["view-size-dip"]}, events)
	}
	// Half of the observers lose n0, and the others follow them.
	assert.InDelta(t, 49, runGossip(t, "protocol=rapid members=50 duration=25s", "0s cut n0/odd")["view-size-dip"], 0)
}

// A member cuts early if one subject has 6 alerts before the other has 4. So the first 9 of 20 alerts have at least 6 about
// one subject, which by the hypergeometric distribution has the probability 2 * 31,060 / 167,960.
func TestRapidsPartialCutsFollowTheirFormula(t *testing.T) {
	t.Parallel()
	values := runGossip(t, "protocol=rapid members=500 high=6 low=4 stagger=off warm-up=500ms duration=6s", "0s crash n0-n1")
	assert.InDelta(t, 37, values["partial-cuts"], 6)
}

func TestPlumtreeSendsOnePayloadToEachMemberAndRepairsItsTree(t *testing.T) {
	t.Parallel()
	const common = "protocol=plumtree members=500 warm-up-updates=1 duration=10s"
	tree, eager := runGossip(t, common, "0s update n0"), runGossip(t, common+" prune=off", "0s update n0")
	assert.InDelta(t, 499, tree["payloads"], 0)
	assert.InEpsilon(t, 5+4*499, eager["payloads"], 0.01)
	assert.InDelta(t, eager["payloads"], tree["payloads"]+tree["control"], 0)

	broken := runGossip(t, common, "0s crash n1-n50; 0s update n0")
	assert.InDelta(t, 100, broken["reach"], 0)
	assert.Positive(t, broken["messages.graft"])
}
