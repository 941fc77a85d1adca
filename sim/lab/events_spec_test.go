package lab

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/trace"
	tracejudge "concord/sim/trace/judge"
)

// The lab records nothing of a server's settings.
func TestEventsOfAMachinePassTheJudge(t *testing.T) {
	t.Parallel()
	for seed := range uint64(tier.Size(3, 200)) {
		requireJudgePasses(t, storeEvents(t, seed), seed)
	}
}

// The judge would have to guess if a write showed only after a later input, or not at all because of a crash.
func TestAnAcknowledgedWriteShowsInTheSameStep(t *testing.T) {
	t.Parallel()
	for seed := range uint64(tier.Size(4, 200)) {
		durable, acknowledged := map[string]uint64{}, map[string]uint64{}
		for at, e := range storeEvents(t, seed) {
			switch e.Kind {
			case trace.State:
				if durable[e.Node] = e.Status.Durable; e.Status.Durable >= acknowledged[e.Node] {
					delete(acknowledged, e.Node)
				}
			case trace.Send:
				if e.Type == "AppendReply" && !*e.Reject && *e.Match > durable[e.Node] {
					acknowledged[e.Node] = *e.Match
				}
			case trace.Deliver, trace.Timer, trace.Sync, trace.Crash:
				require.NotContains(t, acknowledged, e.Node, "seed %d, event %d", seed, at)
			}
		}
	}
}

// Without the clocks, the judge cannot tell in which state a leader made a TimeoutNow.
func TestEventsTellTheClockOfEachNode(t *testing.T) {
	t.Parallel()
	ahead, appends := map[string]time.Duration{}, 0
	for _, e := range storeEvents(t, 0) {
		if e.Clock != nil {
			ahead[e.Node] = *e.Clock - e.Time
		}
		if e.Kind == trace.Send && e.Type == "Append" {
			require.Equal(t, e.SentAt, e.Time+ahead[e.Node], "message %d", e.ID)
			appends++
		}
	}
	require.Positive(t, appends)
}

func TestTransferAmidABatchPassesTheJudge(t *testing.T) {
	t.Parallel()
	for seed, found := uint64(0), 0; found < 2; seed++ {
		require.Less(t, seed, uint64(200), "too few runs have a TimeoutNow amid a batch")
		if events := storeEvents(t, seed); hasTransferAmidABatch(events) {
			requireJudgePasses(t, events, seed)
			found++
		}
	}
}

// hasTransferAmidABatch tells whether a server gets a TimeoutNow, directly followed by another message.
func hasTransferAmidABatch(events []trace.Event) bool {
	orders := map[uint64]bool{}
	for i, e := range events[:len(events)-1] {
		if e.Kind == trace.Send && e.Type == "TimeoutNow" {
			orders[e.ID] = true
		}
		if next := events[i+1]; e.Kind == trace.Deliver && orders[e.ID] &&
			next.Kind == trace.Deliver && next.Node == e.Node && next.ID != e.ID {
			return true
		}
	}
	return false
}

func storeEvents(t *testing.T, seed uint64) []trace.Event {
	run, err := storeSystem("").Run(seed)
	require.NoError(t, err)
	return run.events()
}

func requireJudgePasses(t *testing.T, events []trace.Event, seed uint64) {
	r, err := tracejudge.Trace(events, nil)
	require.NoError(t, err)
	require.Nil(t, r.Wrong, "seed %d", seed)
	require.Positive(t, r.Steps)
}
