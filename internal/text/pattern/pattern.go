// Package pattern reads regular expressions of strangers. The time of Go's matcher grows with the steps of the
// expression and the length of the text. But a few letters can stand for a million steps.
package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxSteps bounds the steps of an expression, including repetitions.
const MaxSteps = 1000

// maxWhole bounds the steps of an expression for Whole. Operators list many paths in one.
const maxWhole = 10 * MaxSteps

// Errors for expressions of more steps.
var (
	ErrTooLarge  = fmt.Errorf("it is too complex: it compiles to more than %d instructions", MaxSteps)
	errWholeSize = fmt.Errorf("it is too complex: it compiles to more than %d instructions", maxWhole)
)

// Compile is regexp.Compile for expressions that cost little.
func Compile(expr string) (*regexp.Regexp, error) {
	if err := check(expr, MaxSteps, ErrTooLarge); err != nil {
		return nil, err
	}
	return regexp.Compile(expr)
}

// Whole compiles an expression of an operator that has to fit a whole text, as Envoy has it. fold ignores the case of
// letters.
func Whole(expr string, fold bool) (*regexp.Regexp, error) {
	if err := check(expr, maxWhole, errWholeSize); err != nil {
		return nil, err
	}
	before := "^(?:"
	if fold {
		before = "(?i)" + before
	}
	return regexp.Compile(before + expr + ")$")
}

func check(expr string, most int, tooLarge error) error {
	if len(expr) > most {
		return tooLarge
	}
	re, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return err
	}
	if steps(re) > most {
		return tooLarge
	}
	return nil
}

// MaxFolding bounds the Folding of all expressions in a request. It takes about 30 ms.
const MaxFolding = 1 << 19

// Folding estimates for how many letters the parser looks up the other cases. With the flag i it visits each letter of
// a range, so ten bytes can take milliseconds.
func Folding(expr string) (letters int) {
	const lastCased, perClass = 0x1e943, 2000
	if !strings.Contains(expr, "(?") {
		return 0
	}
	for _, rest := range strings.Split(expr, "-")[1:] {
		end, _ := utf8.DecodeRuneInString(rest)
		if hex, escaped := strings.CutPrefix(rest, `\x{`); escaped {
			digits, _, _ := strings.Cut(hex, "}")
			n, _ := strconv.ParseInt(digits, 16, 32)
			end = rune(n)
		}
		if rest != "" {
			letters += int(min(end, lastCased))
		}
	}
	return letters + perClass*(strings.Count(expr, `\p`)+strings.Count(expr, `\P`))
}

// steps is about how many instructions an expression compiles to.
func steps(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += steps(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(1, re.Min, re.Max)
	}
	return n
}
