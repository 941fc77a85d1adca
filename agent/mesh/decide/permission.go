package decide

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"concord/catalog/entry"
)

// Form is what requests look like: all of its tests hold. The built-in proxy and Envoy read the same forms, so that
// they decide alike.
type Form struct {
	Path    []Text
	Headers []Condition
}

// Text is the form of a whole path, with one of the fields.
type Text struct{ Exact, Prefix, Regex string }

// Permission is one of an intention. A request can fit for one service and not for another, which reads it in another
// way. So a permission counts only if it fits surely, and it denies, or asks for a token, if it fits maybe.
type Permission struct {
	Allow       bool
	JWT         *entry.JWTRequirement // nil: it asks for no token
	Sure, Maybe Form

	sure, maybe tests
	about       string
}

// tests are those of a Form, ready for use.
type tests struct {
	path    []text
	headers []condition
	// usual has the form of paths that all services read in the same way. Most are like that, and it is faster. nil: path
	// counts for them, too.
	usual *text
}

func (t *tests) read(f *Form) (err error) {
	compiled := func(expression string) (re *regexp.Regexp) {
		if expression != "" && err == nil {
			re, err = regexp.Compile("^(?:" + expression + ")$")
		}
		return re
	}
	for _, p := range f.Path {
		t.path = append(t.path, text{exact: p.Exact, prefix: p.Prefix, regex: compiled(p.Regex)})
	}
	for _, c := range f.Headers {
		next := condition{any: c.Any}
		for _, h := range c.Tests {
			next.tests = append(next.tests, header{name: h.Name, present: h.Present, invert: h.Invert, missing: h.Missing,
				every: h.Every, value: text{exact: h.Exact, prefix: h.Prefix, suffix: h.Suffix, contains: h.Contains,
					fold: h.IgnoreCase, regex: compiled(h.Regex)}, overTLS: true})
		}
		t.headers = append(t.headers, next)
	}
	return err
}

// condition is a Condition, ready for use.
type condition struct {
	tests []header
	any   bool
}

func (c condition) holds(r *http.Request) bool {
	for i := range c.tests {
		if c.tests[i].fits(r) == c.any {
			return c.any
		}
	}
	return !c.any
}

// subject is a request that permissions look at.
type subject struct {
	*http.Request
	path      string // encoded
	ambiguous bool   // services may read the path in more than one way
}

func (t *tests) fit(s *subject) bool {
	if t.usual != nil && !s.ambiguous {
		if !t.usual.fits(s.path) {
			return false
		}
	} else if slices.ContainsFunc(t.path, func(form text) bool { return !form.fits(s.path) }) {
		return false
	}
	return !slices.ContainsFunc(t.headers, func(c condition) bool { return !c.holds(s.Request) })
}

// Permissions reads those of an intention, in their order. With literal, paths are compared as they are.
func Permissions(all []*entry.Permission, literal bool) (out []Permission, err error) {
	looks := func(p *entry.Permission) bool {
		return p.HTTP != nil && cmp.Or(p.HTTP.PathExact, p.HTTP.PathRegex, strings.TrimPrefix(p.HTTP.PathPrefix, "/")) != ""
	}
	if !literal && slices.ContainsFunc(all, looks) {
		out = []Permission{{Maybe: Form{Path: []Text{{Regex: hidden}}}, about: "the path is ambiguous, so "}}
		out[0].maybe.usual = &text{exact: "none"} // paths begin with a slash
	}
	for i, p := range all {
		next := Permission{Allow: p.Action == "allow", about: fmt.Sprintf("permission %d of ", i+1)}
		if p.JWT.Asks() {
			next.JWT = p.JWT
		}
		if p.HTTP != nil {
			err = next.read(p.HTTP, literal)
		}
		if err != nil {
			return nil, fmt.Errorf("permission %d: %w", i+1, err)
		}
		out = append(out, next)
	}
	for i := range out {
		if err := errors.Join(out[i].sure.read(&out[i].Sure), out[i].maybe.read(&out[i].Maybe)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (p *Permission) read(h *entry.HTTPPermission, literal bool) error {
	var err error
	if given := (Text{h.PathExact, h.PathPrefix, h.PathRegex}); literal && given != (Text{}) {
		p.Sure.Path, p.Maybe.Path = []Text{given}, []Text{given}
	} else if !literal {
		err = p.readPath(h)
	}
	for _, want := range h.Header {
		if _, wrong := whole(want.Regex, false); wrong != nil {
			return errors.Join(err, wrong)
		}
		maybe, sure := conditions(want)
		p.Maybe.Headers, p.Sure.Headers = append(p.Maybe.Headers, maybe), append(p.Sure.Headers, sure)
	}
	if len(h.Methods) > 0 {
		names := make([]string, len(h.Methods))
		for i, m := range h.Methods {
			names[i] = regexp.QuoteMeta(m)
		}
		any := strings.Join(names, "|")
		p.Sure.Headers = append(p.Sure.Headers, method(any))
		p.Maybe.Headers = append(p.Maybe.Headers, method("(?i)"+any))
	}
	return err
}

func method(expression string) Condition {
	return Condition{Tests: []Header{matches(":method", expression)}}
}

// readPath adds the tests of the path.
func (p *Permission) readPath(h *entry.HTTPPermission) error {
	given, tail := Text{Exact: h.PathExact, Prefix: h.PathPrefix}, ""
	if h.PathRegex != "" {
		usual, err := whole(h.PathRegex, false)
		if err != nil {
			return err
		}
		if given.Prefix = beginning(h.PathRegex); given.Prefix == "" {
			p.Sure.Path, p.Maybe.Path = respell(h.PathRegex)
			fold, err := whole(h.PathRegex, true)
			if !strings.Contains(h.PathRegex, "%") && !excludesCapitals(parse(h.PathRegex)) {
				p.sure.usual, p.maybe.usual = &text{regex: usual}, &text{regex: fold}
			}
			return err
		}
	}
	if given.Prefix != "" {
		tail = ".*"
	}
	literal := given.Exact + given.Prefix
	switch {
	case literal == "":
		return nil
	case given.Prefix == "/":
		p.Sure.Path, p.Maybe.Path = []Text{given}, []Text{given}
		return nil
	case !strings.Contains(literal, "%"):
		p.sure.usual = &text{exact: given.Exact, prefix: given.Prefix}
		p.maybe.usual = &text{exact: given.Exact, prefix: given.Prefix, fold: true}
	}
	p.Sure.Path, p.Maybe.Path = []Text{given}, []Text{{Regex: behindHost(wideText(literal) + parameters + tail)}}
	if strings.ContainsFunc(literal, mayBeEncoded) {
		p.Sure.Path = []Text{{Regex: narrowText(literal) + tail}}
	}
	if strings.HasPrefix(literal, "//") { // it is the name of a host for some services
		p.Sure.Path = []Text{{Regex: nothing}}
	}
	return nil
}

// mayBeEncoded tells whether a character of a path has another form that means the same.
func mayBeEncoded(c rune) bool { return c != '/' && (c > '~' || !isPlain(byte(c))) }
