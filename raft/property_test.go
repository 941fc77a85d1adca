package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/sim/situation"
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

// A variant's pass means little unless most steered walks come near the harm of its waived rules.
func TestSteeredWalks(t *testing.T) {
	t.Parallel()
	var tally situation.Tally
	seeds := tier.Size(100, 5_000)
	for seed := range seeds {
		w := walk.New(uint64(seed)).Steer()
		w.Situations, w.Damage = &tally, seed%4 == 0
		if failure := w.Run(); failure != nil {
			t.Fatalf("%v\nreplay: go run ./cmd/sim walk -seed=%d -steered -damage=%t", failure, seed, w.Damage)
		}
	}
	for _, s := range situation.Raft.Situations {
		require.Greater(t, tally[s.Name], seeds/2, s.Name)
	}
}
