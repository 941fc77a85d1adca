package raftstudy

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"concord/prng"
)

func linearizable(ops []operation) bool {
	model := porcupine.Model{Init: func() any { return initialValue }, Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		return !op.read || op.value == state, op.value
	}}
	var all []porcupine.Operation
	for _, op := range ops {
		all = append(all, porcupine.Operation{Input: op, Call: int64(op.start), Return: cmp.Or(int64(op.end), math.MaxInt64)})
	}
	return porcupine.CheckOperations(model, all)
}

// The operations that an explanation names, together with the writes of their values, must alone not be linearizable.
func TestHistoryAgreesWithASearchAndNamesAContradiction(t *testing.T) {
	t.Parallel()
	verdicts := map[bool]int{}
	for seed := range uint64(5000) {
		rng, h, values, holds := prng.New(seed), newHistory(), []string{initialValue}, true
		var open []operation
		for step := 0; step < 16 && holds; step++ {
			if len(open) == 0 || rng.Chance(1, 2) {
				op := operation{request: uint64(step), read: rng.Chance(1, 2)}
				if !op.read {
					op.value = strconv.Itoa(step)
					values = append(values, op.value)
				}
				h.begin(&op)
				open = append(open, op)
				continue
			}
			i := rng.IntN(len(open))
			op := open[i]
			if op.read {
				op.value = values[max(0, len(values)-1-rng.IntN(3))]
			}
			holds, open = h.end(op), slices.Delete(open, i, i+1)
		}
		require.Equal(t, linearizable(h.operations), holds, "seed %d", seed)
		if verdicts[holds]++; holds {
			continue
		}
		text, culprits := h.explain("k")
		named := slices.DeleteFunc(slices.Clone(h.operations), func(op operation) bool {
			return !slices.ContainsFunc(culprits, func(c operation) bool { return c == op || !op.read && c.value == op.value })
		})
		require.False(t, linearizable(named), "seed %d: %s", seed, text)
	}
	require.Greater(t, min(verdicts[true], verdicts[false]), 1000)
}
