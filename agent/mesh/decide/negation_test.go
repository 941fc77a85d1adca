package decide

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each text fits either an expression or the one for all others.
func TestOthers(t *testing.T) {
	t.Parallel()
	texts := []string{""}
	for from := 0; from < 5000; from++ { // all short texts of these letters
		for _, c := range []string{"a", "d", "A", "1", "-", "é"} {
			texts = append(texts, texts[from]+c)
		}
	}
	for _, expression := range []string{"", "a", "ada", ".*ada", ".*ada.*", "ad.*", "(?i)a.*", "a-[0-9]+", "(a|d)*", "[^a]*", "(a|ad)(d|da)?",
		`.*\ba`, `^a.*$`, "a{2,3}", ".*", ".+", "(ad|da|a1|1)-.*d", "(?i)[ks]", `\w+`, "(?:a|d|1).{3}"} {
		other := negation(expression)
		require.NotEmpty(t, other, expression)
		require.NotRegexp(t, `[^ -~]|x\{`, other, "Envoy reads bytes")
		is, isNot := regexp.MustCompile("^(?:"+expression+")$"), regexp.MustCompile("^(?:"+other+")$")
		for _, text := range texts {
			if is.MatchString(text) == isNot.MatchString(text) {
				t.Fatalf("%q and %q: %q", expression, other, text)
			}
		}
	}
}
