package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/prng"
	"concord/raft"
	"concord/swim/coordinate"
	"concord/wire"
)

// silent is an Env that only takes log lines.
type silent struct{ Env }

func (silent) Log(Level, string, string, ...any) {}

// leading is a node that leads, as far as that is possible without a log.
func leading(c CoordinateConfig) leadership {
	n := &Node{cfg: Config{Server: true, Coordinates: c.withDefaults(), MaxRequests: 100, RequestTimeout: time.Second},
		env: silent{}}
	n.calls = newCalls(n, prng.New(1))
	s := &server{n: n, role: raft.Leader, term: 1}
	s.proposals, s.coordinates = newProposals(s), newCoordinateWriter(s)
	s.dedup, s.history, s.contact = &dedup{s: s}, &historyKeeper{s: s}, &leaderContact{s: s}
	n.server = s
	l, _ := s.leadership()
	return l
}

func (s leadership) offer(name string, x float64) (code wire.Code) {
	u := &catalog.Coordinate{Node: name, Coord: coordinate.New()}
	u.Coord.Vec[0] = x
	s.coordinates.take(s, &call{Done: func(r *wire.Response) { code = r.Code }}, &wire.CoordinateUpdate{Coordinate: u})
	return code
}

// batches are the names in the commands that were proposed.
func (s *server) batches(t *testing.T) (names [][]string) {
	for _, c := range s.proposals.queue {
		cmd, err := wire.DecodeCommand(c.Req.Command)
		require.NoError(t, err)
		var batch []string
		for _, u := range cmd.(*catalog.UpdateCoordinates).Updates {
			batch = append(batch, fmt.Sprint(u.Node, "@", u.Coord.Vec[0]))
		}
		names = append(names, batch)
	}
	return names
}

// The leader writes the newest coordinate of each node, sorted, in batches. It refuses and counts those without room.
func TestCoordinatesAreWrittenInBatches(t *testing.T) {
	t.Parallel()
	s := leading(CoordinateConfig{BatchSize: 2, MaxBatches: 2})
	for _, name := range []string{"d", "a", "c", "b"} {
		require.Equal(t, wire.OK, s.offer(name, 1))
	}
	require.Equal(t, wire.OK, s.offer("A", 2), "a node that is known needs no room")
	require.Equal(t, wire.Busy, s.offer("e", 1))
	require.Equal(t, wire.Refused, s.offer("f", 1e6))
	require.EqualValues(t, 1, s.coordinates.dropped)
	require.Equal(t, 5*time.Second, s.coordinates.at)
	s.n.now = s.coordinates.at
	s.coordinates.tick(s)
	require.Equal(t, [][]string{{"A@2", "b@1"}, {"c@1", "d@1"}}, s.batches(t))
	require.Equal(t, never, s.coordinates.at)
	require.Equal(t, wire.OK, s.offer("e", 1), "there is room again")
	require.Equal(t, s.n.now+5*time.Second, s.coordinates.at)
}
