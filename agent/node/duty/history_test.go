package duty

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// An earlier release cannot apply the history's commands.
func TestHistoryIsTendedOnlyWhileItIsOn(t *testing.T) {
	t.Parallel()
	f, _ := newFake(Config{})
	h := f.History
	h.OnApplied(true, false)
	require.Equal(t, never, h.Deadline(), "an entry that is not applied yet may turn it off")
	h.OnApplied(true, true)
	require.Equal(t, &catalog.TendHistory{Elected: true}, f.decide(applied))
	f.tick(h, &catalog.HistoryStatus{})
	f.term++
	h.OnApplied(false, true)
	f.tick(h)
	require.Empty(t, f.reads)
	require.Empty(t, f.proposals)
}
