// Package known marks the checks that are expected to fail, because the product has a bug that is not fixed yet.
// docs/known-bugs.md lists them.
package known

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"
)

// T is the part of testing.TB that Bug needs.
type T interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
}

// Bug runs a check of the right behaviour, which the named bug makes fail. The test fails if the check passes, or if
// the message of its first failure lacks sign. In that message, each run of white space counts as one blank.
//
// Set the scenario up outside the check, so that a broken setup is a real failure. Take sign from what the product
// does wrong: the message also quotes what was expected, which is the same for any failure. The check must make its
// assertions in the calling goroutine.
func Bug(t T, name, sign string, check func(t require.TestingT)) {
	t.Helper()
	switch message, failed := firstFailure(check); {
	case !failed:
		t.Errorf("the known bug %s is fixed: replace known.Bug by its check, give the test a place among the others, "+
			"and delete its row in docs/known-bugs.md", name)
	case sign == "" || !strings.Contains(strings.Join(strings.Fields(message), " "), sign):
		t.Errorf("the check of the known bug %s failed without its sign %q, so something else is wrong:%s",
			name, sign, message)
	default:
		t.Logf("the known bug %s is still there", name)
	}
}

// failure ends a check as the value of a panic.
type failure string

// stopper ends a check at its first failure.
type stopper struct{}

func (stopper) Errorf(format string, args ...any) { panic(failure(fmt.Sprintf(format, args...))) }
func (stopper) FailNow()                          { panic(failure("")) }

func firstFailure(check func(require.TestingT)) (message string, failed bool) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			message, failed = string(r), true
		default:
			panic(r)
		}
	}()
	check(stopper{})
	return "", false
}
