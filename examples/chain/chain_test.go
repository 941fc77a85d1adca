package chain

import (
	"testing"

	"concord/examples/internal/exampletest"
	"concord/protocol"
	"concord/sim/lab"
)

func system(start protocol.Protocol) *lab.System {
	s := lab.Protocol(start, lab.Register)
	s.Tolerates = lab.None
	return s
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	lab.Test(t, system(Config{Costs: OSDI}.Start))
}

func TestSeedsOfPrimaryBackup(t *testing.T) {
	t.Parallel()
	lab.Test(t, system(Config{}.StartPrimaryBackup))
}

func TestWeakReadsAreNotLinearizable(t *testing.T) {
	t.Parallel()
	exampletest.SeedsFindTheBug(t, system(Config{Weak: true}.Start))
}
