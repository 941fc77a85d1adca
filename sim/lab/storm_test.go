package lab

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/trace"
)

func TestCorrectViewChanges(t *testing.T) {
	t.Parallel()
	total := statsOf(t, Protocol(startVR(""), Register), tier.Size[uint64](20, 3000))
	for _, kind := range []*faultKind{&movingIsolation, &quickRestart, &lateWrites, &lateDuplicates, &earlyTimers,
		&slowClock} {
		require.Positive(t, total.Faults[kind.name], kind.name)
	}
}

func TestBugsOfViewChangesAreFound(t *testing.T) {
	t.Parallel()
	for _, bug := range []viewBug{longestLog, lateStart, unsavedView} {
		t.Run(string(bug), func(t *testing.T) {
			t.Parallel()
			small := firstFailure(t, Protocol(startVR(bug), Register)).Shrink()
			t.Logf("seed %d: %v\n%v", small.Seed, small.Violation, small)
			require.Equal(t, "linearizability", small.Violation.Property)
			require.LessOrEqual(t, len(small.plan.requests)+len(small.plan.faults), 20)
			require.NotContains(t, small.Trace(), notRepeated)

			// The report names the write that was lost, as the states spell it.
			events := small.events()
			values := events[violationIn(t, events)].Values
			require.NotEmpty(t, values)
			require.True(t, slices.ContainsFunc(events, func(e trace.Event) bool {
				return e.Status != nil && strings.Contains(e.Status.Text, `"`+values[0]+`"`)
			}), values)
			require.NoError(t, small.WriteHTML(new(strings.Builder), ""))
		})
	}
}

func TestStormsLeaveOutFaults(t *testing.T) {
	t.Parallel()
	for without := Loss; without <= Membership; without <<= 1 {
		s := Protocol(startVR(""), Register)
		s.Without = without
		c, err := s.withDefaults()
		require.NoError(t, err)
		for seed := range uint64(50) {
			for _, f := range c.draw(seed).faults {
				require.Zero(t, f.kind.of&without, f.kind.name)
			}
		}
	}
}

func TestClientsTryOtherNodes(t *testing.T) {
	t.Parallel()
	s := Protocol(startVR(""), Register)
	s.Without = ^Faults(0)
	require.Greater(t, statsOf(t, s, 5).Done, 5*60*3/4, "only a third of the requests begin at the primary")
}

func TestShapesOfMessages(t *testing.T) {
	t.Parallel()
	shapes := map[string]bool{}
	for _, alike := range [][2]string{
		{`{"Type":"vote","View":1,"Log":["a"]}`, `{"Type":"vote","View":20,"Log":["b"]}`},
		{`{"Type":"ok","View":1}`, `{"Type":"ok","View":2}`},
		{`{"Kind":1,"Term":1}`, `{"Kind":1,"Term":2}`},
		{`{"Kind":2,"Term":1}`, `{"Kind":2,"Term":2}`},
		{"accept 1 x", "accept 2 y"},
		{"\x01\x00ab", "\x01\x07cd"},
	} {
		shape := new(ownProtocol).shape([]byte(alike[0]))
		require.Equal(t, shape, new(ownProtocol).shape([]byte(alike[1])))
		require.False(t, shapes[shape], alike[0])
		shapes[shape] = true
	}
}
