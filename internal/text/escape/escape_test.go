package escape

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestControls(t *testing.T) {
	t.Parallel()
	require.Equal(t, `é"\xff\x1b\u009b\u202e\r`+"\n", Controls("é\"\xff\x1b\u009b\u202e\r\n", "\n"))
}

func TestJSONKeepsEveryCharacter(t *testing.T) {
	t.Parallel()
	var all strings.Builder
	for r := range rune(unicode.MaxRune + 1) {
		if utf8.ValidRune(r) {
			all.WriteRune(r)
		}
	}
	plain, err := json.MarshalIndent([]string{all.String()}, "", "\t")
	require.NoError(t, err)
	escaped := JSON(string(plain))
	require.True(t, escaped == Controls(escaped, "\n\t"), "a character can still control a terminal")
	var decoded []string
	require.NoError(t, json.Unmarshal([]byte(escaped), &decoded))
	require.True(t, decoded[0] == all.String(), "a character has changed")
}

func TestOrdinarySpellingStays(t *testing.T) {
	t.Parallel()
	const spelt = "10\u00a0€ 山田\u3000太郎 می\u200cخواهم 👩\u200d💻 \U000e0067"
	require.Equal(t, spelt, Controls(spelt, ""))
	require.Equal(t, spelt, JSON(spelt))
	require.Equal(t, `"`+spelt+`\u202e\\u00a0"`, Spelling(strconv.Quote(spelt+"\u202e"+`\u00a0`)))
	require.Equal(t, "r\xe9sum\xe9"+`\x9b\n\u200f\u2028`, Name("r\xe9sum\xe9\x9b\n\u200f\u2028"))
}
