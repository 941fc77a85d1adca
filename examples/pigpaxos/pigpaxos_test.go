package pigpaxos

import (
	"testing"

	"concord/sim/lab"
)

// The leader is fixed, so the protocol tolerates no failure that the lab chooses.
func test(t *testing.T, c Config, nodes int) {
	t.Parallel()
	s := lab.Protocol(c.Start, lab.Register)
	s.Nodes, s.Tolerates = nodes, lab.None
	lab.Test(t, s)
}

func TestSeeds(t *testing.T)              { test(t, Config{Groups: 2}, 5) }
func TestSeedsOfPlainPaxos(t *testing.T)  { test(t, Config{}, 3) }
func TestSeedsOfFixedRelays(t *testing.T) { test(t, Config{Groups: 1, FixedRelays: true}, 4) }
