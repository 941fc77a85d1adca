package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Beside small writes, 16 agents with large ones cannot each have a success within maxStarvation.
func TestWorkAheadOfALargeWrite(t *testing.T) {
	t.Parallel()
	small, large := Flood{}, Flood{Bytes: 40 << 10}
	o := Options{CPU: CPU{Entry: 4 * ms, EntryKiB: ms}, Floods: []Flood{small, large}}
	require.Zero(t, o.workAhead(small))
	require.Equal(t, 3*(44*ms+40*4*ms), o.workAhead(large), "an agent admits three")
	for host := range 16 {
		o.Floods = append(o.Floods, Flood{Host: host, Bytes: large.Bytes})
	}
	require.Equal(t, 16*3*204*ms, o.workAhead(large), "two floods at one host share its budget")
}
