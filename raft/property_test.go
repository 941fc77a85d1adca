package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/tier"
	"concord/sim/walk"
	"concord/spec"
	"concord/spec/raftspec"
)

// Each step of a walk must be one of the specification, the five properties of figure 3 must hold, and no read may be
// stale. Once the faults end, the cluster must work again. The judge sees only the steps that happen, so the walks must
// also take each action, and run into each rule that refuses in correct runs.
func TestWalks(t *testing.T) {
	t.Parallel()
	var tally spec.Tally
	for damage, seeds := range map[bool]int{false: tier.Size(700, 10_000), true: tier.Size(200, 5_000)} {
		for seed := range seeds {
			w := walk.New(uint64(seed))
			w.Tally, w.Damage = &tally, damage
			if failure := w.Run(); failure != nil {
				t.Fatalf("%v\nreplay: go run ./cmd/sim walk -seed=%d -damage=%t", failure, seed, damage)
			}
		}
	}
	require.Empty(t, spec.Unreached(&tally, raftspec.Actions), "sim/walk needs a move that leads there")
}
