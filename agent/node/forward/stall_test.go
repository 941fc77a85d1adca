package forward

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Two attempts that have waited in the same stall show one queue, not two in a row.
func TestOneStallCausesNoPause(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"mend agent A; mend agent B", "mend agent B; mend agent A"} {
		w := newWorld(t)
		w.count("", "stall agent A; stall agent B; "+strings.Repeat("put agent; ", 10)+"pass 4s")
		require.Equal(t, 10, w.count("begins with", order+"; pass 0.1s"), order)
		w.requireEmpty()
	}
}
