// Package decide says what configuration entries mean for a single connection or request: whether intentions allow it,
// and where a discovery chain leads it. Proxies ask it, and so does the command that explains their answers.
package decide

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"concord/internal/text/pattern"
)

// text is the form of a value. The zero value fits any.
type text struct {
	exact, prefix, suffix, contains string
	regex                           *regexp.Regexp
	fold                            bool
}

// whole compiles an expression that has to fit the whole text, as Envoy has it.
func whole(expression string, fold bool) (*regexp.Regexp, error) {
	if expression == "" {
		return nil, nil
	}
	r, err := pattern.Whole(expression, fold)
	if err != nil {
		return nil, fmt.Errorf("the expression %q: %w", expression, err)
	}
	return r, nil
}

// Path returns what tells whether a path has one of these forms. The empty ones do not count.
func Path(exact, prefix, expression string) (fits func(path string) bool, err error) {
	t := &text{exact: exact, prefix: prefix}
	t.regex, err = whole(expression, false)
	return t.fits, err
}

func (t *text) fits(value string) bool {
	if t.regex != nil {
		return t.regex.MatchString(value)
	}
	exact, prefix, suffix, contains := t.exact, t.prefix, t.suffix, t.contains
	switch {
	case t.fold && exact != "":
		return strings.EqualFold(value, exact)
	case t.fold && prefix != "":
		return len(value) >= len(prefix) && strings.EqualFold(value[:len(prefix)], prefix)
	case t.fold:
		value = strings.ToLower(value)
		exact, prefix, suffix, contains = strings.ToLower(exact), strings.ToLower(prefix), strings.ToLower(suffix),
			strings.ToLower(contains)
	}
	return (exact == "" || value == exact) && strings.HasPrefix(value, prefix) && strings.HasSuffix(value, suffix) &&
		strings.Contains(value, contains)
}

// header is the form of a header, as in Envoy. A request without the header fits only the inverted form of its
// presence, or with missing.
type header struct {
	name            string
	present, invert bool
	missing         bool // a request without the header counts as one with an empty value
	every           bool // all values have to fit, and not only one
	value           text
	joined          bool // all values count as one text, too: some services read them like that
	overTLS         bool // the request has come over TLS, as all do that an intention judges
}

// fits looks at each value of the header, so that a client cannot hide one behind another.
func (h *header) fits(r *http.Request) bool {
	values := h.valuesIn(r)
	switch {
	case h.present:
		return len(values) > 0 != h.invert
	case len(values) == 0:
		return h.missing && h.value.fits("") != h.invert
	case h.every:
		strays := func(value string) bool { return !h.value.fits(value) }
		return (len(values) <= MaxLines && !slices.ContainsFunc(values, strays)) != h.invert
	}
	return (slices.ContainsFunc(values, h.value.fits) || h.joined && h.value.fits(strings.Join(values, ","))) != h.invert
}

// valuesIn returns the values of the header. HTTP/2 calls parts of the first line headers, too.
func (h *header) valuesIn(r *http.Request) []string {
	switch name := h.name; {
	case isHost(name):
		return []string{r.Host}
	case strings.EqualFold(name, ":method"):
		return []string{r.Method}
	case strings.EqualFold(name, ":path"):
		return []string{r.URL.RequestURI()}
	case strings.EqualFold(name, ":scheme"):
		return []string{schemeOf(r, h.overTLS)}
	}
	return r.Header.Values(h.name)
}

// schemeOf is the scheme that Envoy gives a request of HTTP/1.1: the one that an earlier proxy has named, or else that
// of the connection. It serves for HTTP/2 as well, whose own scheme net/http does not show.
func schemeOf(r *http.Request, overTLS bool) string {
	if told := strings.ToLower(r.Header.Get("X-Forwarded-Proto")); told == "http" || told == "https" {
		return told
	}
	if overTLS {
		return "https"
	}
	return "http"
}

// form is what a request looks like: its path, headers, parameters and method.
type form struct {
	path    text
	headers []header
	query   []parameter
	methods []string
}

type parameter struct {
	name  string
	value text
}

func (f *form) fits(r *http.Request, path string) bool {
	if !f.path.fits(path) || len(f.methods) > 0 && !slices.Contains(f.methods, r.Method) {
		return false
	}
	for i := range f.headers {
		if !f.headers[i].fits(r) {
			return false
		}
	}
	if len(f.query) == 0 {
		return true
	}
	given := r.URL.Query()
	return !slices.ContainsFunc(f.query, func(p parameter) bool {
		return !given.Has(p.name) || !p.value.fits(given.Get(p.name))
	})
}
