package decide

import (
	"regexp"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestWithoutHighEscapes(t *testing.T) {
	t.Parallel()
	for _, kept := range []string{"", "Ā+", `\x{ff}\x{00e4}\377`, `\\x{100}`, `\\400`, `\Q\x{100}\E`, `\Q\400`,
		`\pL`, `(\x{100}`} {
		require.Equal(t, kept, WithoutHighEscapes(kept))
	}
	letters, texts := []string{"", "k", "K", "-", ".", "\n", "ä", "Ā", "ā", "\u212a", "\ufffd", "😀"}, []string{}
	for _, first := range letters {
		for _, second := range letters {
			texts = append(texts, first+second)
		}
	}
	fitting := func(expression string) func(string) bool {
		return regexp.MustCompile("^(?:" + expression + ")$").MatchString
	}
	for _, expression := range []string{`\x{100}`, `k\x{0100}?`, `\400{2}|\.`, `\\?\x{1F600}*.`, `(?i)\x{212a}\x{100}?`,
		`[\xe4-\x{100}-.]+`, `[^\x{100}]`, `\x{d800}|[\x{d800}-\x{dfff}]|k`, `[^\x00-\x{10ffff}]`, `[\x00-\x{10ffff}]`,
		`^(\pL|\x{fffd}|)\b$`, `\Q.\E\x{100}`, `[\xe4-ő]`, `[\344-ő]|k`} {
		spelled := WithoutHighEscapes(expression)
		require.NotRegexp(t, `\\x\{|\\[0-7]`, spelled)
		is, inLetters, inBytes := fitting(expression), fitting(spelled), fitting(asBytes(spelled))
		for _, text := range texts {
			require.Equal(t, is(text), inLetters(text), "%q and %q", expression, text)
			if len(text) == utf8.RuneCountInString(text) {
				require.Equal(t, is(text), inBytes(text), "%q and %q in bytes", expression, text)
			}
		}
	}
}
