package decide

import (
	"regexp"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

// asBytes makes a letter of each byte, as Envoy does.
func asBytes(text string) string {
	var letters []rune
	for _, c := range []byte(text) {
		letters = append(letters, rune(c))
	}
	return string(letters)
}

func hasStray(text string) bool {
	for i := range text {
		if !utf8.RuneStart(text[i]) {
			return true
		}
	}
	return false
}

func TestSpellingsForBytes(t *testing.T) {
	t.Parallel()
	texts := []string{""}
	for from := 0; len(texts[from]) < 3 || from < 400; from++ {
		for _, c := range []string{"k", "ä", "Ä", "\u212a", "😀", "\xc3", "\xa4", "\x80", "\xe0", "\xed", "\xf4", "\xff"} {
			texts = append(texts, texts[from]+c)
		}
	}
	fitting := func(expression string) func(string) bool {
		return regexp.MustCompile("^(?:" + expression + ")$").MatchString
	}
	strays := fitting(stray)
	for _, text := range texts {
		require.Equal(t, hasStray(text), strays(asBytes(text)), "%q", text)
	}
	for _, expression := range []string{".", "..", ".{2,3}", ".+", ".+.+", "(?:.+){2}", "k.*", ".*k[^k]+", "[^ä].*",
		"[^ä]*", "ä+", "(?i)äk?", "(?i)k+", `\pL+`, `\PL.`, `.*\B.*`, `^.\b.$`, `[ä-😀]k|`, `\x{fffd}.*`,
		`[^\x00-\x{10ffff}]`, `\pL{2,200}.*`} {
		is, unchanged := fitting(expression), !needsLetters(entry.HeaderPermission{Regex: expression})
		low, high, doubt := InBytes(expression)
		require.NotRegexp(t, `[^ -~]|x\{`, low+high)
		narrow, wide, doubtful := fitting(low), fitting(high), fitting(doubt)
		for _, text := range texts {
			fits, bytes := is(text), asBytes(text)
			if narrow(bytes) != fits && (!fits || !doubtful(bytes)) ||
				fits && !wide(bytes) || unchanged && is(bytes) != fits {
				t.Fatalf("%q and %q", expression, text)
			}
		}
	}
}
