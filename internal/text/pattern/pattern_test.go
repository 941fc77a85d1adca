package pattern

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
)

func TestCompile(t *testing.T) {
	for _, expr := range []string{"", `^(web|db)-[0-9]{1,3}\.(east|west)$`, `\pL+[^a-z]*`, "(?i)abc{3,}"} {
		re, err := Compile(expr)
		require.NoError(t, err)
		require.Equal(t, expr, re.String())
	}
	for _, expr := range []string{strings.Repeat("(a|b)*", 100_000), strings.Repeat("[a-z]", 100) + "{1000}", strings.Repeat("[a-z]?", 150) + "(abcdefgh){900}",
		"(" + strings.Repeat("ab?", 150) + "){1000}", "((a{10}){10}){10}b"} {
		allocated := cost.Allocated(func() {
			_, err := Compile(expr)
			require.ErrorIs(t, err, ErrTooLarge)
		})
		require.Less(t, allocated, 1<<20, "it is refused before it is compiled, and a long one before it is parsed")
	}
	_, err := Compile(strings.Repeat("a", MaxSteps))
	require.NoError(t, err)
	_, err = Compile("(")
	require.EqualError(t, err, "error parsing regexp: missing closing ): `(`")
}

func FuzzCompile(f *testing.F) {
	f.Add("(a{10}){100}[^b]*?", "aaaaaaaaaaaaa")
	f.Fuzz(func(t *testing.T, expr, text string) {
		text = text[:min(len(text), 256)]
		cost.Below(t, func() {
			if re, err := Compile(expr); err == nil {
				re.MatchString(text)
			}
		})
	})
}
