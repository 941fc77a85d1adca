package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnce(t *testing.T) {
	t.Parallel()
	var o Once
	require.NoError(t, o.Committed("a", 4))
	require.NoError(t, o.Committed("a", 4), "each server commits the entry")
	require.NoError(t, o.Committed("b", 5))
	require.ErrorContains(t, o.Committed("a", 6), "at 4 and at 6")
}
