package node

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
)

// Drain lets every test of a cluster check the invariant of the stages.
func (h *host) Drain() {
	h.Node.Drain()
	if h.server != nil {
		require.NoError(h.c.t, h.server.proposals.places.verify())
	}
}

// placed puts a new write of some size into a stage.
func placed(ps *places, s stage, size int) *write {
	w := writeOf(&call{Req: &wire.Request{Command: make([]byte, size)}})
	w.entry.Index = uint64(size)
	ps.move(w, s)
	return w
}

func TestAWriteLeavesAStageWhenItEntersAnother(t *testing.T) {
	t.Parallel()
	for from := querying; from < stages; from++ {
		for to := range stages {
			if to == checking || to == from {
				continue
			}
			ps := newPlaces()
			w, other := placed(&ps, from, 1), placed(&ps, from, 10)
			if from == backlogged {
				require.Same(t, w, ps.popBacklog())
			}
			ps.move(w, to)
			require.NoError(t, ps.verify(), "from %d to %d", from, to)
			require.Equal(t, []*write{other}, slices.Collect(ps.all(from)))
			require.Equal(t, 10, ps.bytes(from))
			require.Equal(t, to != outside, ps.first(to) == w)
		}
	}
}

func TestTheInvariantOfTheStagesCanFail(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		in     stage
		breaks func(*places, *write)
		want   string
	}{
		"in two stages": {queued, func(ps *places, w *write) { ps.lists[batched].insert(w, nil) }, "is in the list of"},
		"twice in one":  {queued, func(ps *places, w *write) { ps.lists[queued].insert(w, nil) }, "and lists"},
		"in no stage":   {queued, func(ps *places, _ *write) { ps.lists[queued].first = nil }, "and lists 0"},
		"not settled":   {batched, func(ps *places, _ *write) { ps.take(batched, 1) }, "was left in"},
		"not moved":     {queued, func(_ *places, w *write) { w.stage = batched }, "is in the list of"},
		"still in the fair queue": {backlogged, func(ps *places, w *write) { ps.move(w, batched) },
			"the fair queue has 1 of 0"},
		"its index is taken": {proposed, func(ps *places, w *write) { placed(ps, proposed, w.size) }, "not found by"},
	} {
		ps := newPlaces()
		w := placed(&ps, c.in, 1)
		require.NoError(t, ps.verify(), name)
		c.breaks(&ps, w)
		require.ErrorContains(t, ps.verify(), c.want, name)
	}
}
