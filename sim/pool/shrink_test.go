package pool

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
	"concord/internal/test/tier"
)

// breaksAfter returns a mode whose core panics at the last of some faults, if they come in that order.
func breaksAfter(faults ...string) Mode {
	return Mode{Unjudged: true, Attach: func(w *World) {
		rest := faults
		w.Log = func(format string, args ...any) {
			if len(rest) > 0 && strings.Contains(format, "fault: ") && args[1] == rest[0] {
				if rest = rest[1:]; len(rest) == 0 {
					panic("planted")
				}
			}
		}
	}}
}

func TestShrinkingKeepsOnlyWhatTheFailureNeeds(t *testing.T) {
	t.Parallel()
	failed := breaksAfter("mend", "restart", "mend").Run(7, nil)
	require.ErrorContains(t, failed.Err(), "planted")
	require.Greater(t, min(failed.Hosts, len(failed.moves)), 3)

	small := failed.Shrink(t.Context())
	require.Regexp(t, `^3 members and 3 moves \(mend at \w+, restart at \w+, mend at \w+\)$`, small.Size())
	again := small.Run(small.Seed, nil)
	require.Equal(t, small.Hash, again.Hash)
	require.Equal(t, small.Failure, again.Failure)

	late, cancel := context.WithCancel(t.Context())
	cancel()
	require.Equal(t, failed.Hash, failed.Shrink(late).Hash)
}

// If leaving out a move could break a promise by itself, a shrunk run would show another failure than its seed.
func TestAnyMoveCanBeLeftOut(t *testing.T) {
	t.Parallel()
	for _, seed := range tier.Size([]uint64{31}, upTo(20)) {
		for _, mode := range []Mode{{}, {Steered: true}} {
			whole, rng := mode.Run(seed, nil), prng.New(seed)
			e := &excerpt{hosts: whole.Hosts, moves: whole.moves}
			for number := range e.moves {
				e.kept = append(e.kept, number)
			}
			mode.excerpt = e
			require.Equal(t, whole.Hash, mode.Run(seed, nil).Hash)
			for e.hosts = minHosts + rng.IntN(4); len(e.kept) > 0; {
				e.kept = slices.DeleteFunc(e.kept, func(int) bool { return rng.Chance(1, 2) })
				part := mode.Run(seed, nil)
				require.NoError(t, part.Err(), part.Size())
			}
		}
	}
}
