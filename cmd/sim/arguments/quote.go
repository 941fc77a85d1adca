package arguments

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w./=:+-]+$`)

// Quoted writes arguments for a shell.
func Quoted(args ...string) string {
	var words []string
	for _, word := range args {
		if !plainWord.MatchString(word) {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}
