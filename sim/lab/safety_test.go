package lab

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/trace"
	"concord/sim/trace/safety"
)

func TestSeedsAndTheExplorerCheckFigure3(t *testing.T) {
	t.Parallel()
	s, err := storeSystem("").withDefaults()
	require.NoError(t, err)
	w := s.newWorld(1, s.draw(1))
	require.Nil(t, w.safety.State(safety.Source{Server: "z"}, &trace.Status{Term: 1, Commit: 99}))
	require.ErrorContains(t, w.play(false).Violation, "Leader Completeness")

	leads := &view{raft: &trace.Status{Role: "leader", Term: 2}}
	require.ErrorContains(t, (&stage{system: &s}).Check([]any{leads, leads}), "Election Safety: b leads term 2, but a")
}
