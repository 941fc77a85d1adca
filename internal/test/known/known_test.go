package known

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// recorder keeps the errors that would fail a test.
type recorder struct {
	*testing.T
	errors string
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func sumIs(got int) func(require.TestingT) {
	return func(t require.TestingT) { require.Equal(t, 4, got) }
}

func TestBugPassesOnlyWithItsSign(t *testing.T) {
	t.Parallel()
	const sign, other = "actual : 5", "something else is wrong"
	for name, x := range map[string]struct {
		sign  string
		check func(require.TestingT)
		want  string
	}{
		"the bug is there":   {sign, sumIs(5), `^$`},
		"it is fixed":        {sign, sumIs(4), `the known bug sum is fixed: .* docs/known-bugs.md`},
		"another failure":    {sign, sumIs(6), `(?s)` + other + `.*actual  : 6`},
		"no sign is given":   {"", sumIs(5), other},
		"there is no reason": {sign, require.TestingT.FailNow, other},
		"another failure comes first": {sign, func(t require.TestingT) {
			assert.Equal(t, 4, 6)
			assert.Equal(t, 4, 5)
		}, other},
	} {
		r := &recorder{T: t}
		Bug(r, "sum", x.sign, x.check)
		require.Regexp(t, x.want, r.errors, name)
	}
}

func TestAPanicIsNoKnownBug(t *testing.T) {
	t.Parallel()
	require.PanicsWithValue(t, "sign", func() { Bug(t, "panic", "sign", func(require.TestingT) { panic("sign") }) })
}

func TestBugInVirtualTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		Bug(t, "slow", "actual : 1h0m0s", func(t require.TestingT) {
			begun := time.Now()
			time.Sleep(time.Hour)
			require.Equal(t, time.Second, time.Since(begun))
		})
	})
}
