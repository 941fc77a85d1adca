package invariants

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestToleranceCountsBrokenLinks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		voters, broken string
		tolerance      int
	}{
		{"abc", "", 1},
		{"abc", "bc", 0},
		{"abcd", "", 1},
		{"abcde", "bc", 2}, // a third server can lead both
		{"abcde", "ab ac ad ae", 1},
	} {
		truth := Tolerance{Voters: strings.Split(c.voters, ""), Replicates: func(leader, voter string) bool {
			return !strings.Contains(c.broken, min(leader, voter)+max(leader, voter))
		}}
		require.NoError(t, truth.Reported(c.tolerance), c)
		require.Error(t, truth.Reported(c.tolerance+1), c)
	}
}
