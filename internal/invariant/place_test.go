package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDescribeNamesThePlaceOfThePanic(t *testing.T) {
	describe := func(f func()) (text string, accident bool) {
		defer func() {
			p := recover()
			text, accident = Describe(p), IsAccident(p)
		}()
		defer func() { panic(recover()) }()
		f()
		return "", false
	}
	var none map[int]int
	text, accident := describe(func() { none[0]++ })
	require.Regexp(t, `^assignment to entry in nil map, at \S*place_test.go:20, from \S*place_test.go:16, from `, text)
	require.True(t, accident)
	text, accident = describe(func() { Check(false, "wrong") })
	require.Regexp(t, `^invariant violated: wrong, at \S*place_test.go:23, from `, text)
	require.False(t, accident)
}
