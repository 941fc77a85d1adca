package decide

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"unicode"
	"unicode/utf8"

	"concord/catalog/entry"
)

// Conditions are about letters in UTF-8, where each invalid byte counts as the letter U+FFFD. Envoy takes every byte
// for a letter, and knows capitals only in ASCII. This file spells expressions for such a reader of bytes.

// stray fits, for a reader of bytes, the values with a continuation byte that belongs to no letter.
const stray = `(?:|.*[^\x80-\xbf\xc2-\xf4])[\x80-\xbf].*|` + // nothing announces it
	`.*(?:[\xc2-\xdf][\x80-\xbf]{2}|[\xe0-\xef][\x80-\xbf]{3}|[\xf0-\xf4][\x80-\xbf]{4}).*|` + // one too many
	`.*(?:[\xe0-\xf4]|[\xf0-\xf4][\x80-\xbf])[\x80-\xbf](?:[^\x80-\xbf].*)?|` + // too few
	`.*(?:\xe0[\x80-\x9f]|\xed[\xa0-\xbf]|\xf0[\x80-\x8f]|\xf4[\x90-\xbf]).*` // no such letter

// maxSteps bounds the program for an exact spelling. Envoy rejects its whole configuration if one is far larger.
const maxSteps = 100_000

// InBytes spells a valid expression for a reader of bytes. The narrow spelling fits only values that the expression
// fits, and the wide one fits all of them. The narrow one is exact for all values that do not fit doubtful.
func InBytes(expression string) (narrow, wide, doubtful string) {
	re := parse(expression)
	coarse, doubtful := steps(re) > maxSteps, stray
	if coarse {
		doubtful = `.*[\x80-\xff].*`
	}
	return byteSpeller{coarse: coarse}.expression(re), byteSpeller{coarse: coarse, wide: true}.expression(re), doubtful
}

// steps estimates the size of the program for an exact spelling.
func steps(re *syntax.Regexp) (n int) {
	for _, class := range classes(re) {
		n += strings.Count(byteSpeller{}.class(class), `\x`)
	}
	for _, sub := range re.Sub {
		n += steps(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min+1, re.Max)
	}
	return n
}

// needsLetters tells whether a reader of bytes may get a condition wrong. A text in ASCII never counts: an allow keeps
// the form that Consul gives it, and inAnyCase widens a deny.
func needsLetters(want entry.HeaderPermission) bool {
	if want.Regex != "" {
		return counted(parse(expressionOf(want))) > 1
	}
	return strings.ContainsFunc(literal(want), func(c rune) bool {
		return c == utf8.RuneError || want.IgnoreCase && c >= utf8.RuneSelf
	})
}

// counted is above 1 if it may matter to an expression where letters begin. It does not for ".*", nor for one ".+".
func counted(re *syntax.Regexp) (n int) {
	switch {
	case re.Op == syntax.OpStar && takesAll(re.Sub[0]):
		return 0
	case re.Op == syntax.OpPlus && takesAll(re.Sub[0]):
		return 1
	case re.Op == syntax.OpNoWordBoundary:
		return 2
	}
	for _, class := range classes(re) {
		if len(clipped(class, utf8.RuneSelf, unicode.MaxRune)) > 0 {
			return 2
		}
	}
	for _, sub := range re.Sub {
		n += counted(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= 2
	}
	return n
}

// byLetters marks the expressions of a condition. Texts without regard to capitals become expressions, too.
func (c Condition) byLetters() {
	for i := range c.Tests {
		h := &c.Tests[i]
		if h.IgnoreCase && h.Regex == "" {
			expression := expressionOf(h.HeaderPermission)
			if h.Suffix+h.Contains != "" { // as in text.fits, which takes "İ" for a capital of "i"
				expression = "(?i:" + dotted.Replace(strings.TrimPrefix(expression, "(?i:"))
			}
			h.HeaderPermission = entry.HeaderPermission{Name: h.Name, Regex: expression, Invert: h.Invert}
		}
		h.Letters = h.Regex != ""
	}
}

var dotted = strings.NewReplacer("i", "[iİ]", "I", "[iİ]", "İ", "[iİ]")

// classes has the ranges for each letter of a text or class. Other parts of an expression have none.
func classes(re *syntax.Regexp) (all [][]rune) {
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL: // headers have no line breaks
		return [][]rune{{0, unicode.MaxRune}}
	case syntax.OpCharClass:
		return [][]rune{re.Rune}
	case syntax.OpLiteral:
		for _, c := range re.Rune {
			class := []rune{c, c}
			for o := unicode.SimpleFold(c); o != c && re.Flags&syntax.FoldCase != 0; o = unicode.SimpleFold(o) {
				class = append(class, o, o)
			}
			all = append(all, class)
		}
	}
	return all
}

// takesAll tells whether a part of an expression is a class with all letters beyond ASCII.
func takesAll(re *syntax.Regexp) bool {
	all := classes(re)
	return len(all) == 1 && covers(clipped(all[0], utf8.RuneSelf, unicode.MaxRune), utf8.RuneSelf, unicode.MaxRune)
}

func covers(ranges []rune, from, to rune) bool {
	return len(ranges) == 2 && ranges[0] == from && ranges[1] == to
}

// clipped is the part of the ranges between two letters.
func clipped(ranges []rune, from, to rune) (part []rune) {
	for i := 0; i < len(ranges); i += 2 {
		if low, high := max(ranges[i], from), min(ranges[i+1], to); low <= high {
			part = append(part, low, high)
		}
	}
	return part
}

// byteSpeller spells expressions for a reader of bytes. Unless it is wide, no part of them begins with a continuation
// byte, so none can begin inside a letter.
type byteSpeller struct {
	wide   bool
	coarse bool // beyond ASCII, a class has all letters if it is wide, and otherwise none
}

func (s byteSpeller) expression(re *syntax.Regexp) string {
	if (re.Op == syntax.OpStar || re.Op == syntax.OpPlus) && takesAll(re.Sub[0]) {
		ascii := clipped(classes(re.Sub[0])[0], 0, unicode.MaxASCII)
		run := byteClass(append(ascii, s.alone(), 0xff)) + byteClass(append(ascii, 0x80, 0xff)) + "*"
		if re.Op == syntax.OpStar {
			return "(?:" + run + ")?"
		}
		return run
	}
	var subs []string
	for _, class := range classes(re) {
		subs = append(subs, s.class(class))
	}
	if len(subs) > 0 {
		return strings.Join(subs, "")
	}
	for _, sub := range re.Sub {
		subs = append(subs, s.expression(sub))
	}
	if len(subs) == 0 && re.Op != syntax.OpNoMatch { // it is about a place between letters
		return re.String()
	}
	return compose(re, subs)
}

// alone is the lowest byte beyond ASCII that may count as a letter of its own.
func (s byteSpeller) alone() rune {
	if s.wide {
		return 0x80
	}
	return 0xc0
}

// class spells one letter out of some ranges.
func (s byteSpeller) class(ranges []rune) string {
	var ways []string
	single := clipped(ranges, 0, unicode.MaxASCII)
	if s.coarse {
		if s.wide && len(clipped(ranges, utf8.RuneSelf, unicode.MaxRune)) > 0 {
			ways = append(ways, `(?:[\x80-\xff][\x80-\xbf]*)`)
		}
		ranges = nil
	}
	if has(ranges, utf8.RuneError) {
		single = append(single, s.alone(), 0xff)
	}
	if len(single) > 0 {
		ways = append(ways, byteClass(single))
	}
	three := append(clipped(ranges, 0x800, 0xd7ff), clipped(ranges, 0xe000, 0xffff)...) // without the surrogates
	ways = append(ways, sequences(clipped(ranges, 0x80, 0x7ff), 0, 0xc0, 1)...)
	ways = append(ways, sequences(three, 0, 0xe0, 2)...)
	ways = append(ways, sequences(clipped(ranges, 0x10000, unicode.MaxRune), 0, 0xf0, 3)...)
	return either(ways)
}

// sequences are the ways to encode the letters of some ranges in one byte and more after it. The lowest such byte is
// first, and stands for the letters from base on.
func sequences(ranges []rune, base, first rune, more int) (ways []string) {
	size := rune(1) << (6 * more)
	if covers(ranges, base, base+64*size-1) {
		return []string{strings.Repeat(`[\x80-\xbf]`, more+1)}
	}
	var tails []string
	heads := map[string][]rune{} // the bytes before each tail
	for i := range rune(64) {
		part, tail := clipped(ranges, base+i*size, base+(i+1)*size-1), ""
		if len(part) == 0 {
			continue
		}
		if more > 0 {
			tail = either(sequences(part, base+i*size, 0x80, more-1))
		}
		switch had := heads[tail]; {
		case had == nil:
			tails = append(tails, tail)
		case had[len(had)-1] == first+i-1:
			had[len(had)-1]++
			continue
		}
		heads[tail] = append(heads[tail], first+i, first+i)
	}
	for _, tail := range tails {
		ways = append(ways, byteClass(heads[tail])+tail)
	}
	return ways
}

func either(ways []string) string {
	switch len(ways) {
	case 0:
		return nothing
	case 1:
		return ways[0]
	}
	return "(?:" + strings.Join(ways, "|") + ")"
}

func byteClass(ranges []rune) string {
	var b strings.Builder
	for i := 0; i < len(ranges); i += 2 {
		fmt.Fprintf(&b, `\x%02x`, ranges[i])
		if ranges[i+1] != ranges[i] {
			fmt.Fprintf(&b, `-\x%02x`, ranges[i+1])
		}
	}
	return "[" + b.String() + "]"
}
