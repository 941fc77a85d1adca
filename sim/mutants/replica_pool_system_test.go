//go:build system

package mutants

import (
	"slices"
	"testing"
)

func TestSharedPoolFindsTheBugsOfReplica(t *testing.T) {
	p := plantInTests(t, "./replica", slices.Concat(SharedPool, Restarts))
	p.hunt(Restarts, failedTest, "-test.run=SupervisorHides")
	p.hunt(SharedPool, sign{failedSeed.pattern, "-pool.seed=%s"},
		"-test.run=TwoClustersShareAPool", "-pool.seeds=2000")
}
