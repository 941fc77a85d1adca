package lab

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/trace"
)

func atMostOneHolder(nodes []Node) error {
	for _, n := range nodes {
		if l, up := n.State.(*lock); up && l.holders > 1 {
			return fmt.Errorf("%s has %d holders after %d commands", n.Addr, l.holders, n.Commands)
		}
	}
	return nil
}

func TestInvariantOfAMachine(t *testing.T) {
	t.Parallel()
	wrong, right := lockSystem(applying("take")), lockSystem(applying("take if free"))
	wrong.Invariant, right.Invariant = atMostOneHolder, atMostOneHolder
	statsOf(t, right, 5)
	small := firstFailure(t, wrong).Shrink()
	require.Regexp(t, "^invariant: . has 2 holders after 2 commands$", small.Violation.Error())
	require.Equal(t, "2 requests and 0 faults", small.plan.size())
	events := small.events()
	require.Equal(t, small.Violation.Error(), events[violationIn(t, events)].Text)

	bounds := Bounds{Clients: [][]Request{{{At: "a", Text: "try"}, {At: "a", Text: "try"}}}}
	wrong.Nodes, right.Nodes = 2, 2
	Explore(t, right, bounds)
	found, err := wrong.Explore(t.Context(), bounds)
	require.NoError(t, err)
	require.ErrorContains(t, found.Violation, "invariant: a has 2 holders after 2 commands")
	require.Equal(t, trace.Violation, found.events[len(found.events)-1].Kind)
}

// The invariant needs two nodes at once. It is too strong: a deposed primary does not know of its successor.
func TestInvariantOfAProtocol(t *testing.T) {
	t.Parallel()
	s := Protocol(startVR(""), Register)
	s.Invariant = func(nodes []Node) error {
		if len(slices.DeleteFunc(nodes, func(n Node) bool { return n.State == nil || !n.State.(*vr).leads() })) > 1 {
			return errors.New("two primaries")
		}
		return nil
	}
	require.EqualError(t, firstFailure(t, s).Shrink().Violation, "invariant: two primaries")
	bounds := Bounds{Clients: [][]Request{{{At: "a", Text: "read"}}}}
	Explore(t, s, bounds)
	bounds.Timers = 1
	found, err := s.Explore(t.Context(), bounds)
	require.NoError(t, err)
	require.Regexp(t, `^the nodes start\ntimer c\nc → b: .*vote.*\nviolated invariant: two primaries\n$`, found.Trace)
}

func TestInvariantSeesWhichNodesAreDown(t *testing.T) {
	t.Parallel()
	s := Protocol(startVR(""), Register)
	s.Invariant = func(nodes []Node) error {
		if nodes[0].State == nil && nodes[2].State != nil { // c is the last to start
			return errors.New("a is down")
		}
		return nil
	}
	require.EqualError(t, firstFailure(t, s).Violation, "invariant: a is down")
}
