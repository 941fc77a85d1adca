// Package escape keeps other people's text from controlling a terminal.
package escape

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Controls writes characters that cannot be seen as Go does, such as \x1b, apart from those to keep.
func Controls(text, keep string) string {
	return replace(text, keep, func(character string) string { return strings.Trim(strconv.Quote(character), `"`) })
}

// JSON is Controls for JSON, or for some of its lines. It writes \uXXXX, because most of Go's escapes are not JSON.
// Outside its strings JSON has only ASCII, so the result decodes to the same value.
func JSON(text string) string {
	return replace(text, "\n\t\r", func(character string) (escaped string) {
		for _, unit := range utf16.Encode([]rune(character)) {
			escaped += fmt.Sprintf(`\u%04x`, unit)
		}
		return escaped
	})
}

// replace escapes each character that cannot be seen, and each byte that is not UTF-8.
func replace(text, keep string, escape func(character string) string) string {
	odd := func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) && !strings.ContainsRune(keep, r) }
	if !strings.ContainsFunc(text, odd) {
		return text
	}
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if odd(r) {
			b.WriteString(escape(text[:size]))
		} else {
			b.WriteRune(r)
		}
		text = text[size:]
	}
	return b.String()
}
