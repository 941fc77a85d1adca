package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/trace"
	"concord/sim/trace/safety"
)

func TestFigure3IsCheckedAlsoAfterAFork(t *testing.T) {
	t.Parallel()
	w := newWorld(calm(1), nil)
	w.checks.forked = true
	require.Nil(t, w.checks.safety.State(safety.Source{Server: "z"}, &trace.Status{Term: 1, Commit: 99}))
	r := w.play()
	require.Regexp(t, `^leader completeness violated .* server-\d leads term \d+ without entry 99`, r.Err())
}
