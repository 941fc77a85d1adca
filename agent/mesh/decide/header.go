package decide

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"concord/catalog/entry"
)

// Services read a header in several ways: line by line, as one list with commas (RFC 9110, 5.3), and a host without its
// capitals, its final dot and its port (4.2.3). This file turns the condition of a permission into tests that cover all
// of these. The built-in proxy and Envoy run the same tests, and the service gets the header unchanged.

// Header is a test of a header. Some line of it fits; with Invert it is there, and no line does.
type Header struct {
	entry.HeaderPermission
	Missing bool // a request without the header counts as one with an empty value
	// Every asks that all lines fit, and that there are at most MaxLines; with Invert, that this is not so. It costs
	// Envoy a script for each request, so it is only for conditions without a negation.
	Every bool
	// Letters tells that the expression means something else to a reader of bytes, which needs InBytes.
	Letters bool
}

// MaxLines bounds the lines of a header for a test with Every, because Envoy needs a rule for each line.
const MaxLines = 8

// Condition holds if all of its tests do, or with Any if one does.
type Condition struct {
	Tests []Header
	Any   bool
}

// conditions are what a permission asks of a header: in some reading of a request, and in all of them.
func conditions(want entry.HeaderPermission) (maybe, sure Condition) {
	if want.Present {
		c := Condition{Tests: []Header{{HeaderPermission: want}}}
		return c, c
	}
	invert := want.Invert
	want.Invert = false
	if isHost(want.Name) {
		maybe, sure = hostConditions(want)
	} else {
		maybe, sure = inAnyCase(someElement(want), want), everyElement(want)
	}
	if needsLetters(want) {
		maybe.byLetters()
		sure.byLetters()
	}
	if invert { // a deny also fits a request without the header, and an allow does not
		return sure.not(true), maybe.not(false)
	}
	return maybe, sure
}

// not is the opposite of a condition.
func (c Condition) not(missing bool) Condition {
	opposite := Condition{Any: !c.Any}
	for _, h := range c.Tests {
		h.Invert, h.Missing = !h.Invert, missing
		opposite.Tests = append(opposite.Tests, h)
	}
	return opposite
}

func matches(name, expression string) Header {
	return Header{HeaderPermission: entry.HeaderPermission{Name: name, Regex: expression}}
}

func lacks(name, expression string) Header {
	return Header{HeaderPermission: entry.HeaderPermission{Name: name, Regex: expression, Invert: true}}
}

// literal is the text of a condition without an expression.
func literal(h entry.HeaderPermission) string { return h.Exact + h.Prefix + h.Suffix + h.Contains }

// expressionOf fits the values that a condition fits.
func expressionOf(h entry.HeaderPermission) string {
	expression := cmp.Or(regexp.QuoteMeta(literal(h)), h.Regex)
	if h.Suffix+h.Contains != "" {
		expression = ".*" + expression
	}
	if h.Prefix+h.Contains != "" {
		expression += ".*"
	}
	if h.IgnoreCase {
		return "(?i:" + expression + ")"
	}
	return "(?:" + expression + ")"
}

// token is a part of an expression: quoted text, an escape, a class, the flags of a group, or a sign.
var token = regexp.MustCompile(`(?s)\\Q.*?\\E|\\[pP]\{.*?\}|\\.|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]|` +
	`\(\?[a-zA-Z-]*:|[$^:]`)

// unanchored is an expression for a part of a value, with another expression in place of each colon.
func unanchored(expression, colon string) string {
	return token.ReplaceAllStringFunc(expression, func(found string) string {
		switch found {
		case "^", "$", `\A`, `\z`:
			return "(?:)"
		case ":", `\:`:
			return colon
		}
		return found
	})
}

// What stands around an element of a list.
const beforeElement, afterElement = `(?:.*,)?[ \t]*`, `[ \t]*(?:,.*)?`

// someElement holds if a line fits, or an element in it. A text with commas also fits if its elements are in lines of
// their own.
func someElement(want entry.HeaderPermission) Condition {
	parts := strings.Split(literal(want), ",")
	c := Condition{Any: len(parts) == 1}
	if c.Any {
		c.Tests = []Header{{HeaderPermission: want}}
		if want.Contains == "" && !isPseudo(want.Name) {
			c.Tests = append(c.Tests, matches(want.Name, beforeElement+unanchored(expressionOf(want), ":")+afterElement))
		}
		return c
	}
	for i, part := range parts {
		expression := regexp.QuoteMeta(strings.Trim(part, " \t"))
		if i == 0 && want.Suffix+want.Contains != "" {
			expression = ".*" + expression
		}
		if i == len(parts)-1 && want.Prefix+want.Contains != "" {
			expression += ".*"
		}
		one := entry.HeaderPermission{Regex: expression, IgnoreCase: want.IgnoreCase}
		c.Tests = append(c.Tests, matches(want.Name, beforeElement+expressionOf(one)+afterElement))
	}
	return c
}

// inAnyCase widens someElement for a text that ignores case. Services that do so by Unicode take "ſ" for "s" and the
// Kelvin sign for "k", and many take "İ" and "ı" for "i".
func inAnyCase(c Condition, want entry.HeaderPermission) Condition {
	if !want.IgnoreCase || !strings.ContainsAny(literal(want), "sSkKiIİı") {
		return c
	}
	for i, h := range c.Tests {
		c.Tests[i] = matches(h.Name, anyI.Replace(cmp.Or(h.Regex, expressionOf(h.HeaderPermission))))
		c.Tests[i].Letters = true
	}
	if c.Any { // An Envoy that reads UTF-8 matches invalid bytes only against a text.
		c.Tests = append(c.Tests, Header{HeaderPermission: want})
	}
	return c
}

// anyI rewrites an expression that was made from a text. Its first pair spares the flag.
var anyI = strings.NewReplacer("(?i:", "(?i:", "i", "[iİı]", "I", "[iİı]", "İ", "[iİı]", "ı", "[iİı]")

// everyElement holds if all lines fit, and all elements in them. Empty elements do not count (RFC 9110, 5.6.1.2).
func everyElement(want entry.HeaderPermission) Condition {
	c, expression := Condition{Tests: []Header{{HeaderPermission: want}}}, expressionOf(want)
	if other := negation(expression); other != "" {
		c.Tests = append(c.Tests, lacks(want.Name, other))
	} else {
		c.Tests[0].Every = !isPseudo(want.Name)
	}
	if want.Exact != "" || !isList(want.Name) || aboutWholeList(want) {
		return c
	}
	c.Tests = append(c.Tests, elementsFit(want))
	return c
}

// elementsFit tests the elements of lines that fit as a whole.
func elementsFit(want entry.HeaderPermission) Header {
	if strings.HasPrefix(want.Prefix, "{") || strings.HasPrefix(strings.TrimPrefix(want.Regex, "^"), `\{`) {
		return lacks(want.Name, notOneObject())
	}
	expression := expressionOf(want)
	// Spaces before a comma double the length of the negation. If that is too much, they belong to the element.
	for _, spaced := range []string{`|.*[ \t]`, ""} {
		if other := negation(expression + `||.*,.*|[ \t].*` + spaced); other != "" { // elements that do not fit
			return lacks(want.Name, beforeElement+"(?:"+other+")"+afterElement)
		}
	}
	if want.Regex != "" || negation(expression) != "" {
		return lacks(want.Name, ".*,.*")
	}
	// A text without a negation, such as one beyond ASCII, gets an expression for a whole list.
	element := regexp.QuoteMeta(want.Prefix) + "[^,]*"
	if want.Suffix != "" {
		element = "[^,]*" + regexp.QuoteMeta(want.Suffix)
	}
	element = `[ \t]*` + expressionOf(entry.HeaderPermission{Regex: element, IgnoreCase: want.IgnoreCase}) + `?[ \t]*`
	list := matches(want.Name, element+"(?:,"+element+")*")
	list.Every = true
	return list
}

// notOneObject fits lines with commas, except for one object in braces, as in JSON. That is a single value, no list.
var notOneObject = sync.OnceValue(func() string {
	const depth = 5
	object := `\{[^{}]*\}`
	for range depth - 1 {
		object = `\{(?:[^{}]|` + object + `)*\}`
	}
	return negation(`[^,]*|` + object)
})

// counts are those of repetitions in an expression, such as {1,3}.
var counts = regexp.MustCompile(`\{[0-9]+,[0-9]*\}`)

// aboutWholeList tells whether a condition expects several elements: it has a comma, or searches the value for a text.
func aboutWholeList(h entry.HeaderPermission) bool {
	inner := strings.Trim(strings.TrimPrefix(h.Regex, "(?i)"), "^$")
	return h.Contains != "" || strings.HasPrefix(inner, ".*") && strings.HasSuffix(inner, ".*") ||
		strings.Contains(literal(h)+strings.ReplaceAll(counts.ReplaceAllString(h.Regex, ""), "[^,", ""), ",")
}

// singleValued are standard headers whose one value may have commas.
var singleValued = []string{"authorization", "content-disposition", "content-type", "cookie", "date", "from",
	"if-modified-since", "if-range", "if-unmodified-since", "proxy-authorization", "range", "referer", "user-agent"}

func isList(name string) bool {
	return !isPseudo(name) && !slices.Contains(singleValued, strings.ToLower(name))
}

// isPseudo tells whether a header is a part of the request line.
func isPseudo(name string) bool { return strings.HasPrefix(name, ":") }

func isHost(name string) bool {
	return strings.EqualFold(name, "host") || strings.EqualFold(name, ":authority")
}

// plainHost fits a name or an address, with or without a port. Nobody knows what services make of anything else, such
// as "a,b", "a@b" or "%61".
const plainHost = `(?:[0-9A-Za-z._~-]*|\[[0-9A-Fa-f:.]*\])(?::[0-9]*)?`

// hostConditions are those for the host. A condition without a port is about all ports.
func hostConditions(want entry.HeaderPermission) (maybe, sure Condition) {
	given, name := Header{HeaderPermission: want}, want
	spellings := "(?i:" + unanchored(expressionOf(want), `(?:\.*:0*)`) + `)\.*(?::[0-9]*)?`
	if name.Exact+name.Suffix != "" { // the condition itself may have a final dot, or a port that clients leave out
		bare := func(host string) string { return strings.TrimRight(defaultPort.ReplaceAllString(host, ""), ".") }
		if name.Exact, name.Suffix = bare(name.Exact), bare(name.Suffix); name != want && literal(name) != "" {
			port := ""
			if !defaultPort.MatchString(literal(want)) {
				port = "[0-9]*"
			}
			spellings += "|(?i:" + expressionOf(name) + `)\.*(?::` + port + ")?"
		}
	}
	return Condition{Any: true, Tests: []Header{given, matches(want.Name, spellings), lacks(want.Name, plainHost)}},
		Condition{Tests: []Header{given, matches(want.Name, plainHost)}}
}

var defaultPort = regexp.MustCompile(`:(?:80|443)$`)
