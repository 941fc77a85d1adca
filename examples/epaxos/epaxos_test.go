package epaxos

import (
	"testing"

	"concord/sim/lab"
)

func test(t *testing.T, replicas int) {
	t.Parallel()
	s := lab.Protocol(Start, lab.Keys(2))
	s.Nodes, s.Tolerates, s.Without = replicas, lab.None, lab.Crashes|lab.DiskFaults
	lab.Test(t, s)
}

func TestThreeReplicas(t *testing.T) { test(t, 3) }
func TestFiveReplicas(t *testing.T)  { test(t, 5) }
