package lab

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/protocol"
	"concord/replica"
)

// centralized is a correct register that tolerates no failure of its first node.
func centralized() *System {
	return Protocol(func(env *protocol.Env) (protocol.Node, error) {
		if n := (&lone{env: env}); env.Self == env.Peers[0] {
			return n, env.Load(n)
		}
		return &lone{env: env, mistake: "silent"}, nil
	}, Register)
}

func TestAStallWithoutAMinorityFailsOnlyAProtocolThatClaimsTolerance(t *testing.T) {
	t.Parallel()
	s := centralized()
	total := statsOf(t, s, 30)
	require.Positive(t, total.Survivals, "the other nodes may fail")
	require.Regexp(t, `STALLED in \d+ of \d+ runs with up to 1 node down for good: set System.Tolerates`, total.String())

	s.Tolerates = None
	total = statsOf(t, s, 30)
	require.Contains(t, total.String(), "never while a node was down")

	s.Tolerates = 1
	small := firstFailure(t, s).Shrink()
	require.Regexp(t, `^progress: .* after the failure of a, no node responds .* set System.Tolerates`, small.Violation.Error())
	require.Contains(t, small.String(), "a is down for good")
}

func TestAMachineMustWorkWithoutAMinority(t *testing.T) {
	t.Parallel()
	total := statsOf(t, storeSystem(""), 10)
	require.Regexp(t, `and in \d+ runs with up to 1 node down for good`, total.String())

	// This operation needs each server, one after the other.
	s := Machine(func() *store { return &store{} }, Operations[*store]{"visit": func(c Client[*store]) (any, error) {
		return nil, visitAll(c, c.Replica)
	}})
	s.Without = allFaults
	require.ErrorContains(t, firstFailure(t, s).Violation, "after the failure of")
	s.Tolerates = None
	statsOf(t, s, 10)
}

func visitAll(ctx context.Context, r *replica.Replica) error {
	return errors.Join(r.Transfer(ctx, "a"), r.Transfer(ctx, "b"), r.Transfer(ctx, "c"))
}

func TestWrongDeclarationsAreRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*System){
		"DriftPercent must be 0.1 to 50": func(s *System) { s.DriftPercent = 0.01 },
		"less than the 3 Nodes":          func(s *System) { s.Tolerates = 3 },
		"may be at most 1":               func(s *System) { s.Tolerates = 2 },
	} {
		s := storeSystem("")
		change(s)
		_, err := s.Run(1)
		require.ErrorContains(t, err, want)
	}
}
