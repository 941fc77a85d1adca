package clusterid

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRelations(t *testing.T) {
	for _, c := range []struct {
		a, b              ID
		matches, replaces bool
	}{
		{"A", "A", true, false}, {"A", "", true, false}, {"A", "X", false, false},
		{"/A", "A", false, true}, {"B/A", "A", false, true}, {"C/B/A", "A", false, true}, {"C/B/A", "B/A", false, true},
		{"/A", "B/A", true, false}, {"/B/A", "/A", true, false}, {"/B/A", "B/A", false, true},
		{"B/A", "C/A", false, false}, {"/A", "Y/X", false, false},
		{"B+A", "A", false, false}, {"/A", "B+A", false, false}, {"C/B+A", "B+A", false, true}, {"C/B+A", "A", false, false},
	} {
		require.Equal(t, c.matches, c.a.Matches(c.b), "%+v", c)
		require.Equal(t, c.matches, c.b.Matches(c.a), "%+v", c)
		require.Equal(t, c.replaces, c.a.Replaces(c.b), "%+v", c)
		require.False(t, c.b.Replaces(c.a), "%+v", c)
	}
}

// However often a cluster is recovered, its ID stays short and keeps its pool.
func TestRecoveries(t *testing.T) {
	first := ID("").WithName("00000000000000aa")
	for _, id := range []ID{first, first.HeirNamed("00000000000000bb")} {
		oldest := id
		for i := range 10 {
			pending := id.Recovered()
			require.Equal(t, pending, pending.Recovered())
			next := pending.WithName(fmt.Sprintf("%016x", i))
			require.True(t, pending.Pending() && next.Named() && next.Replaces(id) && !next.Heir(), next)
			require.True(t, next.Replaces(oldest), next)
			require.Equal(t, pending, next.Unnamed())
			require.Equal(t, first.Pool(), next.Pool())
			require.Less(t, len(next), MaxLength)
			id = next
		}
	}
	require.Equal(t, ID("A"), ID("").HeirNamed("A"))
	require.Zero(t, ID("").Pool())
}

// Whatever the order in which an agent hears the IDs of its pool, it ends with the newest.
func TestSupersedes(t *testing.T) {
	t.Parallel()
	for _, pair := range [][2]ID{{"B/A", "A"}, {"B/A", "/A"}, {"B+A", "A"}, {"B/C/A", "C/A"}, {"C/A", "B/A"}} {
		require.True(t, pair[0].Supersedes(pair[1]), pair)
		require.False(t, pair[1].Supersedes(pair[0]), pair)
	}
	for _, pair := range [][2]ID{{"B/A", "X"}, {"B/A", ""}, {"B/A", "B/A"}, {"/A", "A"}} {
		require.False(t, pair[0].Supersedes(pair[1]), pair)
	}
}
