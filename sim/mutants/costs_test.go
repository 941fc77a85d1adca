//go:build system

package mutants

import "testing"

func TestTestsFindTheBugsOfCosts(t *testing.T) {
	huntWithTests(t, Costs, 1, `--- FAIL: \w+`, "./node/machine", "-run", "Room|ShareAScan|PermissionFirst")
}
