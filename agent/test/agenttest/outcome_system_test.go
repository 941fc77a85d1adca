//go:build system

package agenttest

import "testing"

func TestOutcomesOfOtherRequests(t *testing.T) {
	t.Parallel()
	checkOutcomes(t, requestGroups[sampledGroups:])
}
