// Package labtrace describes the messages of a user's protocol, whose format is unknown.
package labtrace

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"concord/sim/trace"
)

// Describe takes the first word of a message for its type.
func Describe(message []byte) trace.Detail {
	text := Printable(string(message))
	return trace.Detail{Type: cmp.Or(FirstWord(text), "message"), Text: text}
}

var firstWord = regexp.MustCompile(`^(?:\{"\w+":")?([A-Za-z][\w-]{0,19})\b`)

// FirstWord returns the "prepare" of "prepare 3" or {"Type":"prepare"}, or "" if there is no such word.
func FirstWord(text string) string {
	if word := firstWord.FindStringSubmatch(text); word != nil {
		return word[1]
	}
	return ""
}

// maxPrinted bounds the bytes of a message, a command or a result in a trace.
const maxPrinted = 200

// Printable shortens a text, and quotes it if it is empty or binary.
func Printable(s string) string {
	if len(s) > maxPrinted {
		return fmt.Sprintf("%s... (%d bytes)", Printable(s[:maxPrinted]), len(s))
	}
	if s == "" || !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return fmt.Sprintf("%q", s)
	}
	return s
}
