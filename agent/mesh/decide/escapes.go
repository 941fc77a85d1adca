package decide

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// WithoutHighEscapes spells an expression without escapes above 0xFF, such as `\x{100}`, which a reader of bytes cannot
// compile. The result means the same to a reader of UTF-8, and for values in ASCII also to a reader of bytes. Other
// expressions stay as they are, and so do invalid ones.
func WithoutHighEscapes(expression string) string {
	if !hasHighEscape(expression) {
		return expression
	}
	re, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return expression
	}
	return unescaped(re)
}

func hasHighEscape(expression string) bool {
	high := func(found []string) bool { return found[1] != "" }
	return slices.ContainsFunc(escapes.FindAllStringSubmatch(expression, -1), high)
}

// escapes finds quoted text and escapes. Its group has those above 0xFF, hexadecimal or octal. It also has ranges from
// an escape above 0x7F to a letter beyond ASCII, which may run backwards for a reader of bytes.
var escapes = regexp.MustCompile(`(?s)\\Q.*?(?:\\E|$)|(\\x\{0*[1-9a-fA-F][0-9a-fA-F]{2,}\}|\\[4-7][0-7]{2}|` +
	`\\(?:x[89a-fA-F][0-9a-fA-F]|x\{0*[89a-fA-F][0-9a-fA-F]\}|[23][0-7]{2})-[^\x00-\x7f])|\\.`)

// unescaped spells a part of an expression with the letters themselves.
func unescaped(re *syntax.Regexp) string {
	var subs []string
	for _, sub := range re.Sub {
		subs = append(subs, unescaped(sub))
	}
	switch {
	case re.Op == syntax.OpCharClass:
		return unescapedClass(re.Rune)
	case re.Op == syntax.OpLiteral:
		for _, class := range classes(re) {
			var forms []string
			for _, c := range slices.Compact(class) {
				if utf8.ValidRune(c) {
					forms = append(forms, regexp.QuoteMeta(string(c)))
				}
			}
			subs = append(subs, either(forms))
		}
		return strings.Join(subs, "")
	case len(subs) == 0 && re.Op != syntax.OpNoMatch: // it names no letter
		return re.String()
	}
	return compose(re, subs)
}

// unescapedClass splits ranges at 0xFF, because a reader of bytes would see `\xe4-Ā` run backwards. It leaves out the
// surrogates, which UTF-8 does not have.
func unescapedClass(ranges []rune) string {
	class := strings.Trim(byteClass(clipped(ranges, 0, 0xff)), "[]")
	high := append(clipped(ranges, 0x100, 0xd7ff), clipped(ranges, 0xe000, unicode.MaxRune)...)
	for i := 0; i < len(high); i += 2 {
		class += fmt.Sprintf("%c-%c", high[i], high[i+1])
	}
	if class == "" {
		return nothing
	}
	return "[" + class + "]"
}
