package multipaxos

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"concord/examples/internal/exampletest"
	"concord/protocol"
	"concord/sim/lab"
)

var bug = flag.Bool("bug", false, "a new leader keeps the values in its own log, whatever others have accepted")

func system(c Config, model lab.Model) *lab.System {
	c.Timeouts = protocol.Timeouts{Election: 400 * time.Millisecond, Spread: 400 * time.Millisecond,
		Heartbeat: 150 * time.Millisecond}
	s := lab.Protocol(c.Start, model)
	s.Tolerates = 1
	return s
}

// agreement demands that two nodes have the same value in each slot that both know to be chosen.
func agreement(nodes []lab.Node) error {
	var longest []proposal
	for _, one := range nodes {
		n, runs := one.State.(*node)
		if !runs {
			continue
		}
		for slot, p := range longest[:min(len(longest), n.chosen)] {
			if q := n.log[slot]; p.Origin != q.Origin || p.Command != q.Command {
				return fmt.Errorf("both %q and %q are chosen for slot %d", p.Command, q.Command, slot)
			}
		}
		if n.chosen > len(longest) {
			longest = n.log[:n.chosen]
		}
	}
	return nil
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	s := system(Config{bug: *bug}, lab.Register)
	s.Invariant = agreement
	lab.Test(t, s)
}

func TestFiveThatStepDown(t *testing.T) {
	t.Parallel()
	s := system(Config{StepDown: true}, lab.Keys(2))
	s.Nodes, s.Tolerates, s.Invariant = 5, 2, agreement
	lab.Test(t, s)
}

func TestBugIsFound(t *testing.T) {
	t.Parallel()
	exampletest.SeedsFindTheBug(t, system(Config{bug: true}, lab.Register))
}
