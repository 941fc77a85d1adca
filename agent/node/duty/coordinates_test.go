package duty

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/swim/coordinate"
)

// The leader writes the newest coordinate of each node, sorted, in batches. It refuses and counts those without room.
func TestCoordinatesAreWrittenInBatches(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{CoordinatePeriod: 5 * time.Second, BatchSize: 2, MaxBatches: 2})
	w := f.Coordinates
	offer := func(name string, x float64) wire.Code {
		u := &catalog.Coordinate{Node: name, Coord: coordinate.New()}
		u.Coord.Vec[0] = x
		return w.Add(l, u).Code
	}
	for _, name := range []string{"d", "a", "c", "b"} {
		require.Equal(t, wire.OK, offer(name, 1))
	}
	require.Equal(t, wire.OK, offer("A", 2), "a node that is known needs no room")
	require.Equal(t, wire.Busy, offer("e", 1))
	require.Equal(t, wire.Refused, offer("f", 1e6))
	require.EqualValues(t, 1, w.dropped)
	require.Equal(t, f.now+5*time.Second, w.Deadline())
	f.now = w.Deadline()
	w.Tick(l)
	batches := make([][]string, len(f.proposals))
	for i, p := range f.proposals {
		for _, u := range p.cmd.(*catalog.UpdateCoordinates).Updates {
			batches[i] = append(batches[i], fmt.Sprint(u.Node, "@", u.Coord.Vec[0]))
		}
	}
	require.Equal(t, [][]string{{"A@2", "b@1"}, {"c@1", "d@1"}}, batches)
	require.Equal(t, never, w.Deadline())
	require.Equal(t, wire.OK, offer("e", 1), "there is room again")
	require.Equal(t, f.now+5*time.Second, w.Deadline())
}
