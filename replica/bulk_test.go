package replica

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/prng"
	"concord/raft"
)

// echo is a Bulk and Batching machine that notes its commands, and returns each as its result.
type echo struct {
	counter
	size, largest, ends int
	applied             []string
	spoil               func([][]byte) ([][]byte, error)
}

func (e *echo) BulkSize(StateMachine) int { return e.size }
func (e *echo) EndBatch(uint64) error     { e.ends++; return nil }

func (e *echo) Apply(index uint64, command []byte) []byte {
	defer clear(command)
	e.applied = append(e.applied, fmt.Sprint(index, command))
	return bytes.Clone(command)
}

func (e *echo) ApplyBulk(first uint64, commands [][]byte) (results [][]byte, err error) {
	e.largest = max(e.largest, len(commands))
	for i, command := range commands {
		results = append(results, e.Apply(first+uint64(i), command))
	}
	if e.spoil != nil {
		return e.spoil(results)
	}
	return results, nil
}

// drawLog has copies, skipped and undecided batches, and receipts that expire. An entry has up to four commands.
func drawLog(rng *prng.Rand) (log []raft.Entry) {
	for i := range uint64(200) {
		decision := pick(rng, []time.Duration{applyBatch, applyBatch, applyBatch, applyBatch, applyBatch, skipBatch,
			rng.Duration(1, 10*time.Minute)})
		batch := copyOf(i+rng.Uint64N(6), decision)
		for range rng.IntN(5) {
			batch = appendField(batch, bytes.Repeat([]byte{byte(i)}, rng.IntN(3)))
		}
		e := raft.Entry{Index: i + 1, Type: raft.EntryCommand, Data: stamp{tick: 5 * time.Second}.append(batch)}
		if rng.Chance(1, 20) {
			e = raft.Entry{Index: i + 1, Type: raft.EntryConfig, Config: &raft.Configuration{}}
		}
		log = append(log, e)
	}
	return log
}

func TestBulksEqualSingleCommandsHoweverTheyAreCut(t *testing.T) {
	t.Parallel()
	for seed := range uint64(28) {
		rng := prng.New(seed)
		log, single, bulk := drawLog(rng), &echo{}, &echo{size: 1 + int(seed%5)}
		want, got := newApplier(single, Options{}), newApplier(bulk, Options{})
		for run := range slices.Chunk(log, 5+rng.IntN(30)) {
			require.NoError(t, got.run(run))
		}
		require.NoError(t, want.run(log))
		require.Equal(t, single.applied, bulk.applied, "seed %d", seed)
		require.Equal(t, want.outcomes, got.outcomes, "seed %d", seed)
		require.Equal(t, want.summary, got.summary, "seed %d", seed)
		require.Equal(t, bulk.size, bulk.largest, "seed %d", seed)
	}
}

func TestNothingFollowsAFailedBulk(t *testing.T) {
	t.Parallel()
	for want, failure := range map[string]error{"returned 0 results": nil, errInjected.Error(): errInjected} {
		m := &echo{size: 3}
		m.spoil = func(results [][]byte) ([][]byte, error) {
			if len(m.applied) > 10 {
				return nil, failure
			}
			return results, nil
		}
		a := newApplier(m, Options{})
		require.ErrorContains(t, a.run(drawLog(prng.New(1))), want)
		require.Zero(t, m.ends)
		require.Error(t, a.gate.Read(t.Context(), func() {}))
	}
}
