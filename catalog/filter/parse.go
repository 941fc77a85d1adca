package filter

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"concord/internal/text/pattern"
)

// parser reads an expression from left to right, and no part of it twice. It remembers what could have stood at the
// last place that it reached, because Consul's errors name all of that.
type parser struct {
	text  string
	at    int
	about reflect.Type
	last  unfolded

	folding int // the pattern.Folding of all expressions so far

	rights   *Rights // see CompileRights
	contrary bool    // an odd number of "not" stands before what comes next

	far  int      // the last place where something else could have stood
	want []string // what that is, as Consul's grammar writes it
}

// Kinds of characters, as Consul's grammar writes them.
const (
	blank   = `[ \t\r\n]`
	initial = `[a-zA-Z]`
	inner   = `[a-zA-Z0-9_]`
	theEnd  = `EOF`
)

// could notes what could stand here.
func (p *parser) could(what ...string) {
	if p.at > p.far {
		p.far, p.want = p.at, p.want[:0]
	}
	if p.at == p.far {
		p.want = append(p.want, what...)
	}
}

// unexpected is the error about the last place that the parser reached.
func (p *parser) unexpected() error {
	slices.Sort(p.want)
	want := slices.Compact(p.want)
	if i := slices.Index(want, theEnd); i >= 0 {
		want = append(slices.Delete(want, i, i+1), theEnd)
	}
	list := want[len(want)-1]
	if len(want) > 1 {
		list = strings.Join(want[:len(want)-1], ", ") + " or " + list
	}
	return fmt.Errorf("%s: no match found, expected: %s", p.place(p.far), list)
}

// broken is the error about a part of an expression that breaks off here.
func (p *parser) broken(part, why string) error {
	return fmt.Errorf("%s: rule %q: %s", p.place(p.at), part, why)
}

func (p *parser) place(at int) string {
	line, column := 1+strings.Count(p.text[:at], "\n"), at-strings.LastIndexByte(p.text[:at], '\n')
	return fmt.Sprintf("%d:%d (%d)", line, column, at)
}

func (p *parser) blanks() {
	for p.at < len(p.text) && strings.IndexByte(" \t\r\n", p.text[p.at]) >= 0 {
		p.at++
	}
	p.could(blank)
}

// take skips a word or a sign if it comes next.
func (p *parser) take(text string) bool {
	if !strings.HasPrefix(p.text[p.at:], text) {
		p.could(strconv.Quote(text))
		return false
	}
	p.at += len(text)
	return true
}

// word skips a word with blanks behind it, if it comes next.
func (p *parser) word(w string) bool {
	from := p.at
	if !p.take(w) {
		return false
	}
	if p.blanks(); p.at == from+len(w) {
		p.at = from
		return false
	}
	return true
}

// joined skips a word between blanks, if it comes next.
func (p *parser) joined(w string) bool {
	from := p.at
	if p.blanks(); p.at > from && p.word(w) {
		return true
	}
	p.at = from
	return false
}

func letter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
func digit(c byte) bool  { return '0' <= c && c <= '9' }

// name skips an identifier, if one comes next.
func (p *parser) name() string {
	from := p.at
	for p.at < len(p.text) && (letter(p.text[p.at]) || p.at > from && (digit(p.text[p.at]) || p.text[p.at] == '_')) {
		p.at++
	}
	if p.at == from {
		p.could(initial)
	} else {
		p.could(inner)
	}
	return p.text[from:p.at]
}

func (p *parser) or() (matcher, error) {
	left, err := p.and()
	for err == nil && p.joined("or") {
		var right matcher
		one := left
		right, err = p.and()
		left = func(v reflect.Value) bool { return one(v) || right(v) }
	}
	return left, err
}

func (p *parser) and() (matcher, error) {
	left, err := p.not()
	for err == nil && p.joined("and") {
		var right matcher
		one := left
		right, err = p.not()
		left = func(v reflect.Value) bool { return one(v) && right(v) }
	}
	return left, err
}

func (p *parser) not() (matcher, error) {
	contrary := false
	for p.blanks(); p.word("not"); {
		contrary = !contrary
	}
	if !contrary {
		return p.group()
	}
	p.contrary = !p.contrary
	one, err := p.group()
	p.contrary = !p.contrary
	return func(v reflect.Value) bool { return !one(v) }, err
}

func (p *parser) group() (matcher, error) {
	if !p.take("(") {
		return p.comparison()
	}
	inner, err := p.or()
	if err != nil {
		return nil, err
	}
	if p.blanks(); !p.take(")") {
		return nil, p.broken("grouping", "Unmatched parentheses")
	}
	return inner, nil
}

// comparison reads "selector operator value", "selector is empty" or "value in selector".
func (p *parser) comparison() (matcher, error) {
	selector, value, err := p.operand()
	if err != nil {
		return nil, err
	}
	c := &comparison{selector: selector, text: value, last: &p.last, rights: p.rights, contrary: p.contrary}
	if c.operator, err = p.operator(selector != nil); err != nil {
		return nil, err
	}
	switch {
	case c.kind == empty:
	case c.kind == in && !c.reversed:
		at := p.at
		if c.selector, _, err = p.operand(); err == nil && c.selector == nil || p.at == at {
			p.at = at
			err = p.broken("match", "Invalid selector")
		}
	default:
		_, c.text, err = p.operand()
	}
	if err != nil {
		return nil, err
	}
	if p.about == nil {
		return nil, nil
	}
	if c.kind == matches {
		if p.folding += pattern.Folding(c.text); p.folding > pattern.MaxFolding {
			return nil, errors.New("the regular expressions have too many large ranges of letters: use smaller ones")
		}
	}
	return c.compile(p.about, 0)
}

// operator reads an operator with the blanks around it. Only "in" can follow a value.
func (p *parser) operator(selector bool) (operator, error) {
	from := p.at
	p.blanks()
	apart := p.at > from
	switch {
	case !selector:
	case p.take("=="):
		p.blanks()
		return operator{kind: equal}, nil
	case p.take("!="):
		p.blanks()
		return operator{kind: equal, not: true}, nil
	case apart && p.word("is"):
		o := operator{kind: empty, not: p.word("not")}
		if !p.take("empty") {
			return o, p.unexpected()
		}
		return o, nil
	}
	if !apart {
		return operator{}, p.unexpected()
	}
	not := p.word("not")
	switch {
	case p.word("in"):
		return operator{kind: in, not: not}, nil
	case selector && p.word("contains"):
		return operator{kind: in, not: not, reversed: true}, nil
	case selector && p.word("matches"):
		return operator{kind: matches, not: not}, nil
	}
	return operator{}, p.unexpected()
}

// operand reads a selector or a value. A selector may also stand for its own text.
func (p *parser) operand() (selector []string, value string, err error) {
	first := p.name()
	if first == "" {
		value, err = p.literal()
		return nil, value, err
	}
	for selector = []string{first}; ; {
		part := ""
		switch {
		case p.take("."):
			if part = p.name(); part == "" {
				return nil, "", p.unexpected()
			}
		case p.take("["):
			if part, err = p.index(); err != nil {
				return nil, "", err
			}
		default:
			return selector, strings.Join(selector, "."), nil
		}
		selector = append(selector, part)
	}
}

// index reads a quoted name and the bracket behind it.
func (p *parser) index() (string, error) {
	if p.blanks(); p.at == len(p.text) || p.text[p.at] != '"' && p.text[p.at] != '`' {
		return "", p.broken("index", "Invalid index")
	}
	part, err := p.quoted()
	if err != nil {
		return "", err
	}
	if p.blanks(); !p.take("]") {
		return "", p.broken("index", "Unclosed index expression")
	}
	return part, nil
}

// literal reads a quoted text or a number.
func (p *parser) literal() (string, error) {
	p.could(`"-"`, `"0"`, `"\""`, "\"`\"", `[1-9]`)
	switch {
	case p.at == len(p.text):
	case p.text[p.at] == '"' || p.text[p.at] == '`':
		return p.quoted()
	case p.text[p.at] == '-' || digit(p.text[p.at]):
		return p.number()
	}
	return "", p.unexpected()
}

func (p *parser) quoted() (string, error) {
	n := strings.IndexByte(p.text[p.at+1:], p.text[p.at])
	if n < 0 {
		p.at = len(p.text)
		return "", p.broken("string", "Unterminated string literal")
	}
	value, err := strconv.Unquote(p.text[p.at : p.at+n+2])
	if err != nil {
		return "", p.broken("string", err.Error())
	}
	p.at += n + 2
	return value, nil
}

func (p *parser) number() (string, error) {
	from := p.at
	for p.at++; p.at < len(p.text) && (digit(p.text[p.at]) || p.text[p.at] == '.'); p.at++ {
	}
	if p.at < len(p.text) && strings.IndexByte(" \t\r\n)", p.text[p.at]) < 0 {
		return "", p.broken("number", "Invalid number literal")
	}
	p.could(`"."`, `[0-9]`)
	return p.text[from:p.at], nil
}
