//go:build system

package mutants

import "testing"

func TestSharedPoolFindsTheBugsOfReplica(t *testing.T) {
	plantInTests(t, "./replica", SharedPool).hunt(SharedPool, sign{failedSeed.pattern, "-pool.seed=%s"},
		"-test.run=TwoClustersShareAPool", "-pool.seeds=2000")
}
