//go:build system

package mutants

import "testing"

func TestTestsFindTheBugsOfStaleAnswers(t *testing.T) {
	huntWithTests(t, Stale, 1, `--- FAIL: \w+`, "./api/dns/stale", "-run", "ARefusal|ACrash|TheirToken")
}
