package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPassOfAFleetSaysWhatItTried(t *testing.T) {
	long(t)
	t.Parallel()
	r := presetSeed{"fleet", 1}.report(t)
	require.NoError(t, r.Err())
	require.Len(t, r.Stats.Tried, 1)
	require.Regexp(t, `^\d+ agents .* at a load of \d+%, without all servers for 30s: commits were back after`, r.Stats.Tried[0])
	require.Positive(t, r.Stats.Coverage["fleet: a connection waits for a full mailbox"], "no queue was long")
}

func TestAFleetFailsIfItsLoadIsNotAsClaimed(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Options){
		"and not 1%":           func(o *Options) { o.Fleet.LoadPercent = 1 }, // its probes alone cost more
		"must not come before": func(o *Options) { o.Schedule[0].At = second },
	} {
		o := largeFleet(1)
		o.Agents, o.Fleet.Size = 10, 100_000
		change(&o)
		r := Run(o, nil)
		require.ErrorContains(t, r.Err(), want)
		require.Equal(t, "fleet load", r.Failure.Invariant)
	}
}
