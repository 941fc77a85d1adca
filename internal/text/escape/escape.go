// Package escape keeps other people's text from controlling a terminal.
package escape

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// IsControl tells whether a character can control a terminal, end a line, or change the direction of text. Other spaces,
// joiners and the like are ordinary spelling.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Controls writes control characters and bytes that are not UTF-8 as Go does, such as \x1b, apart from those to keep.
func Controls(text, keep string) string {
	return replace(text, keep, quote)
}

func quote(character string) string { return strings.Trim(strconv.Quote(character), `"`) }

// Name is Controls for a name that a program reads. It keeps the bytes that are not UTF-8, and are no control characters
// in Latin-1 either.
func Name(text string) string {
	return replace(text, "", func(character string) string {
		if len(character) == 1 && !IsControl(rune(character[0])) {
			return character
		}
		return quote(character)
	})
}

// goEscape also matches an escaped backslash, so that the text behind it is not taken for an escape.
var goEscape = regexp.MustCompile(`\\(\\|u[0-9a-f]{4}|U[0-9a-f]{8})`)

// Spelling takes back the escapes with which Go quotes characters that are ordinary spelling, such as \u00a0.
func Spelling(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	return goEscape.ReplaceAllStringFunc(text, func(escaped string) string {
		if r, _, _, err := strconv.UnquoteChar(escaped, 0); err == nil && !unicode.IsPrint(r) && !IsControl(r) {
			return string(r)
		}
		return escaped
	})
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

// replace escapes each control character, and each byte that is not UTF-8.
func replace(text, keep string, escape func(character string) string) string {
	odd := func(r rune) bool { return r == utf8.RuneError || IsControl(r) && !strings.ContainsRune(keep, r) }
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
