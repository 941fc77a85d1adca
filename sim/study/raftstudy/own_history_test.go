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

func TestHistoryAgreesWithASearch(t *testing.T) {
	t.Parallel()
	model := porcupine.Model{Init: func() any { return "" }, Step: func(state, written, read any) (bool, any) {
		return read == nil || read == state, cmp.Or(written, state)
	}}
	verdicts := map[bool]int{}
	for seed := range uint64(5000) {
		rng, h, values := prng.New(seed), newHistory(), []string{""}
		var open, ended []porcupine.Operation
		var err error
		for step := range 16 {
			if len(open) == 0 || rng.Chance(1, 2) {
				op := porcupine.Operation{Call: int64(h.tick()), Return: math.MaxInt64}
				if value := strconv.Itoa(step); rng.Chance(1, 2) {
					op.Input, values = value, append(values, value)
					h.offer(value)
				}
				open = append(open, op)
				continue
			}
			i := rng.IntN(len(open))
			op := open[i]
			if op.Return = int64(h.tick()); op.Input == nil {
				op.Output = values[max(0, len(values)-1-rng.IntN(3))]
			}
			err = cmp.Or(err, h.end(int(op.Call), cmp.Or(op.Input, op.Output).(string)))
			open, ended = slices.Delete(open, i, i+1), append(ended, op)
		}
		require.Equal(t, porcupine.CheckOperations(model, append(ended, open...)), err == nil, "seed %d: %v", seed, err)
		verdicts[err == nil]++
	}
	require.Greater(t, min(verdicts[true], verdicts[false]), 1000)
}
