package lab

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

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

// watchful is a register at the first node, which degrades once it has not heard from another node for two seconds.
type watchful struct {
	lone
	degraded func(*protocol.Call)
	heard    map[protocol.Addr]time.Duration
}

func watchfulSystem(degraded func(*protocol.Call)) *System {
	return systemWith(func(env *protocol.Env) (protocol.Node, error) {
		env.SetTimer(0)
		return &watchful{lone{env: env}, degraded, map[protocol.Addr]time.Duration{}}, nil
	}, 3, 0)
}

func (n *watchful) OnMessage(from protocol.Addr, _ []byte) { n.heard[from] = n.env.Now() }

func (n *watchful) OnTimer() {
	n.env.Send(n.env.Peers[0], []byte("alive"))
	n.env.SetTimer(time.Second / 2)
}

func (n *watchful) OnRequest(c *protocol.Call) {
	silent := func(at time.Duration) bool { return n.env.Now() > at+2*time.Second }
	switch {
	case n.env.Self != n.env.Peers[0]:
		c.Refuse(errBusy)
	case slices.ContainsFunc(slices.Collect(maps.Values(n.heard)), silent):
		n.degraded(c)
	default:
		n.lone.OnRequest(c)
	}
}

func TestAProtocolIsAskedAgainAfterItHasNoticedAFailure(t *testing.T) {
	t.Parallel()
	s := watchfulSystem(func(c *protocol.Call) { c.Refuse(errBusy) })
	s.Tolerates = 1
	for seed := range uint64(20) {
		run, err := s.Run(seed + 1)
		require.NoError(t, err)
		require.Equal(t, run.plan.minority, run.Violation != nil, "seed %d", run.Seed)
	}
}

func TestAToleratedStallHidesNoWrongResponse(t *testing.T) {
	t.Parallel()
	s, err := watchfulSystem(func(c *protocol.Call) {
		if c.Request == "read" {
			c.Respond("garbage")
		}
	}).withDefaults()
	require.NoError(t, err)
	s.Without &^= Crashes // so the lab tries a minority
	found := 0
	for seed := range uint64(20) {
		p := s.draw(seed)
		p.faults, p.minority = nil, true
		if run := s.play(seed, p, false); run.Violation != nil {
			require.Equal(t, "linearizability", run.Violation.Property)
			found += run.Stats.Stalls
		}
	}
	require.Positive(t, found)
}
