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

// Services read paths in their own ways: "/a%2Fb", "/A/b" and "/a;x=1//b" are "/a/b" for some. Permissions have to hold
// in any case. So their expressions are spelled in two ways. A narrow one only fits paths that every service reads like
// the operator. A wide one fits all paths that some service may read like that.

const (
	slash      = `(?:/|%2[fF]|%5[cC])`
	parameters = `(?:(?:;|%3[bB])[^/]*)?` // some services leave them out
	anySlash   = `(?:` + parameters + slash + `)+`
	// hidden fits paths that are another one for services that decode slashes before they remove "..", and paths that are
	// not encoded right.
	hidden = `.*` + slash + `\.\.?` + parameters + `(?:` + slash + `.*)?|.*%(?:.?|[^0-9a-fA-F].*|.[^0-9a-fA-F].*)`
	// single fits paths without parameters and empty names.
	single = `(?:` + slash + `(?:[^/%;\\]|%(?:[^235]|2[^fF]|3[^bB]|5[^cC]))+)*` + slash + `?`
	// clear fits paths that all services read in the same way, and unclear the others.
	clear, unclear = `(?:/[^/%;\\]+)*/?`, `.*(?:[%;\\]|//).*`
	nothing        = `\b\B`
	// host fits what some services take for the name of a host: two slashes come before it.
	host = `(?:` + slash + `{2,}[^/]*)?`
)

// behindHost spells a wide expression for paths with such a name before them. A name alone means "/".
func behindHost(wide string) string {
	wide = host + "(?:" + wide + ")"
	if regexp.MustCompile("^(?:" + wide + ")$").MatchString("/") {
		wide += "?"
	}
	return wide
}

// respell spells an expression that has to fit a whole path.
func respell(expression string) (narrow, wide []Text) {
	re := parse(expression)
	if looksAround(re) { // next to a code it does not see the same
		wide = []Text{{Regex: "(?i:" + expression + ")|" + expression + "|" + unclear}}
		return []Text{{Regex: expression}, {Regex: clear}}, wide
	}
	return []Text{{Regex: speller{}.expression(re, false)}, {Regex: single}},
		[]Text{{Regex: behindHost(speller{wide: true}.expression(re, false) + parameters)}}
}

// parse reads an expression that was compiled before.
func parse(expression string) *syntax.Regexp {
	re, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		panic(err)
	}
	return re
}

// beginning is the text that all paths begin with that fit an expression, if there is no other condition. It is empty
// if some services read that text in another way.
func beginning(expression string) string {
	re := parse(expression)
	if re.Op != syntax.OpConcat {
		return ""
	}
	parts := slices.DeleteFunc(re.Sub, func(sub *syntax.Regexp) bool {
		return sub == re.Sub[0] && sub.Op == syntax.OpBeginText || sub == re.Sub[len(re.Sub)-1] && sub.Op == syntax.OpEndText
	})
	if len(parts) != 2 || parts[0].Op != syntax.OpLiteral || parts[0].Flags&syntax.FoldCase != 0 ||
		parts[1].Op != syntax.OpStar || !isAny(parts[1].Sub[0]) {
		return ""
	}
	text := string(parts[0].Rune)
	if strings.Contains(text, ";") || strings.Contains(text, "//") {
		return ""
	}
	return text
}

func isAny(re *syntax.Regexp) bool {
	return re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL
}

// looksAround tells whether an expression has conditions for the characters beside a place.
func looksAround(re *syntax.Regexp) bool {
	return slices.Contains([]syntax.Op{syntax.OpWordBoundary, syntax.OpNoWordBoundary, syntax.OpBeginLine,
		syntax.OpEndLine}, re.Op) || slices.ContainsFunc(re.Sub, looksAround)
}

// excludesCapitals tells whether an expression, such as "[^a]", fits more if capitals count.
func excludesCapitals(re *syntax.Regexp) bool {
	if re.Op == syntax.OpCharClass && has(re.Rune, utf8.MaxRune) {
		for c := 'a'; c <= 'z'; c++ {
			if has(re.Rune, c) != has(re.Rune, unicode.ToUpper(c)) {
				return true
			}
		}
	}
	return slices.ContainsFunc(re.Sub, excludesCapitals)
}

// has tells whether a letter is in one of the ranges.
func has(ranges []rune, c rune) bool {
	for i := 0; i < len(ranges); i += 2 {
		if ranges[i] <= c && c <= ranges[i+1] {
			return true
		}
	}
	return false
}

type speller struct{ wide bool }

// expression spells a part of one. many tells that it may come any number of times.
func (s speller) expression(re *syntax.Regexp, many bool) string {
	var subs []string
	for _, sub := range re.Sub {
		subs = append(subs, s.expression(sub, re.Op == syntax.OpStar || re.Op == syntax.OpPlus))
	}
	switch re.Op {
	case syntax.OpLiteral:
		if s.wide {
			return wideText(string(re.Rune))
		} else if re.Flags&syntax.FoldCase != 0 {
			return "(?i:" + narrowText(string(re.Rune)) + ")"
		}
		return narrowText(string(re.Rune))
	case syntax.OpCharClass:
		return s.class(re.Rune, many)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		switch {
		case many && s.wide: // some services do not decode slashes, so a part of a code can fit what follows
			return "."
		case many:
			return "(?:[^%]|%..)"
		}
		return s.class([]rune{0, utf8.MaxRune}, false)
	case syntax.OpBeginText:
		if s.wide {
			return "^" + host
		}
		return "^"
	case syntax.OpEndText:
		if s.wide {
			return parameters + "$"
		}
		return "$"
	}
	return compose(re, subs)
}

// compose spells a part of an expression that consists of others, which are spelled already.
func compose(re *syntax.Regexp, subs []string) string {
	switch re.Op {
	case syntax.OpCapture, syntax.OpConcat:
		return "(?:" + strings.Join(subs, "") + ")"
	case syntax.OpAlternate:
		return "(?:" + strings.Join(subs, "|") + ")"
	case syntax.OpStar:
		return "(?:" + subs[0] + ")*"
	case syntax.OpPlus:
		return "(?:" + subs[0] + ")+"
	case syntax.OpQuest:
		return "(?:" + subs[0] + ")?"
	case syntax.OpRepeat:
		if re.Max < 0 {
			return fmt.Sprintf("(?:%s){%d,}", subs[0], re.Min)
		}
		return fmt.Sprintf("(?:%s){%d,%d}", subs[0], re.Min, re.Max)
	case syntax.OpNoMatch:
		return nothing
	}
	return "" // nothing is asked for
}

// narrowText spells what an operator wrote as it is. That may be encoded, too.
func narrowText(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		c, encoded := text[i], false
		if c == '%' && encodedByte.MatchString(text[i:min(i+3, len(text))]) {
			c, encoded = unhex(text[i+1])<<4|unhex(text[i+2]), true
			i += 2
		}
		switch {
		case c == '/' && !encoded, isPlain(c):
			b.WriteString(regexp.QuoteMeta(string(c)))
		case c == '/', c == '\\', c <= ' ', c >= 0x7f, c == '%':
			b.WriteString(code(c))
		default:
			b.WriteString("(?:" + regexp.QuoteMeta(string(c)) + "|" + code(c) + ")")
		}
	}
	return b.String()
}

// wideText spells it with any slashes and capitals.
func wideText(text string) string {
	text = encodedByte.ReplaceAllStringFunc(text, func(m string) string {
		return string([]byte{unhex(m[1])<<4 | unhex(m[2])})
	})
	var b strings.Builder
	b.WriteString("(?i:")
	for len(text) > 0 {
		c, size := utf8.DecodeRuneInString(text)
		switch {
		case c == '/' || c == '\\':
			b.WriteString(anySlash)
		case c < utf8.RuneSelf:
			b.WriteString(narrowText(text[:1]))
		case size == 1: // it is no letter
			b.WriteString(code(text[0]))
		default:
			forms := []string{narrowText(text[:size])}
			for other := unicode.SimpleFold(c); other != c; other = unicode.SimpleFold(other) {
				forms = append(forms, narrowText(string(other)))
			}
			b.WriteString("(?:" + strings.Join(forms, "|") + ")")
		}
		text = text[size:]
	}
	return b.String() + ")"
}

var encodedByte = regexp.MustCompile("%[0-9a-fA-F]{2}")

// code fits the encoded form of a byte.
func code(c byte) string { return "%" + digits(c>>4) + digits(c&15) }

// digits are the forms of a hexadecimal digit.
func digits(d byte) string {
	if d < 10 {
		return string('0' + d)
	}
	return fmt.Sprintf("[%c%c]", 'a'+d-10, 'A'+d-10)
}

// class spells a class of characters, given as ranges.
func (s speller) class(ranges []rune, many bool) string {
	has := func(c rune) bool { return has(ranges, c) }
	negated := has(utf8.MaxRune)
	// Some services do not tell capitals apart: "[^a]" has no "A" for them, and "[a]" has one.
	fits := func(c rune) bool {
		is := has(c)
		for other := unicode.SimpleFold(c); other != c; other = unicode.SimpleFold(other) {
			if other < utf8.RuneSelf && (s.wide && !negated && has(other)) {
				is = true
			} else if !s.wide && negated && !has(other) {
				is = false
			}
		}
		return is
	}
	raw, codes := "", map[byte]string{}
	for c := range rune(utf8.RuneSelf) {
		if c > ' ' && c < 0x7f && fits(c) && (c != '%' || s.wide) {
			raw += fmt.Sprintf(`\x%x`, c)
		}
		// Some services decode a slash, or take a backslash for one, and others do not.
		slashes := c == '/' || c == '\\'
		if !isPlain(byte(c)) && fits(c) && (!slashes || s.wide || many && has('/') && has('\\') && has('%') && has('5')) {
			codes[byte(c)>>4] += strings.Trim(digits(byte(c)&15), "[]")
		}
	}
	var parts []string
	if raw != "" {
		parts = append(parts, "["+raw+"]")
	}
	for high := range byte(8) {
		if codes[high] != "" {
			parts = append(parts, fmt.Sprintf("%%%d[%s]", high, codes[high]))
		}
	}
	switch {
	case s.wide && len(ranges) > 0 && ranges[len(ranges)-1] >= utf8.RuneSelf:
		parts = append(parts, `(?:%[89a-fA-F].){1,4}`)
	case negated: // a whole letter
		parts = append(parts, `%[cdCD].%[89abAB].`, `%[eE].%[89abAB].%[89abAB].`, `%[fF].%[89abAB].%[89abAB].%[89abAB].`)
	}
	if s.wide && has('/') {
		parts = append(parts, anySlash)
	}
	if len(parts) == 0 {
		return nothing
	}
	return "(?:" + strings.Join(parts, "|") + ")"
}
