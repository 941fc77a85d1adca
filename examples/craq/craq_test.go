package craq

import (
	"testing"

	"concord/sim/lab"
)

func TestSeeds(t *testing.T) {
	s := lab.Protocol(Start, lab.Register)
	s.Tolerates = lab.None
	lab.Test(t, s)
}
