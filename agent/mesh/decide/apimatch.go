package decide

import (
	"cmp"
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"concord/catalog/entry"
	"concord/internal/text/pattern"
)

// A rule of an http-route and the router of its service both have forms of paths, and may replace what fits. The router
// sees what the rule has made of the path. Envoy knows one form for each route, so the two become one here.

// paths is a form of paths: exact, prefix or regex.
type paths struct{ kind, value string }

// path is the form of the paths that a rule is for.
func (r *APIRule) path() paths {
	return paths{cmp.Or(r.match.Path.Match, "prefix"), cmp.Or(r.match.Path.Value, "/")}
}

// becomes is what a rule makes of the part of a path that fits it.
func (r *APIRule) becomes() string {
	if f := r.Filters.URLRewrite; f != nil && f.Path != "" {
		return f.Path
	}
	return r.path().value
}

// Unslashed is the rule. If it replaces a prefix by one with a slash at the end, services would get "//". So there is
// another rule before it, whose prefix has that slash, too.
func (r *APIRule) Unslashed() []*APIRule {
	p, to := r.path(), r.becomes()
	if p.kind != "prefix" || strings.HasSuffix(p.value, "/") || !strings.HasSuffix(to, "/") {
		return []*APIRule{r}
	}
	first := *r
	first.match.Path = entry.PathMatch{Match: "prefix", Value: p.value + "/"}
	return []*APIRule{&first, r}
}

var errRewritten = errors.New("its regular expression must begin with the path prefix that the http-route's " +
	"URLRewrite produces: until then, no request matches that route")

// within is the form of requests that fit a rule and a route of the service behind it; nil: there are none. It also
// says in d what becomes of their paths.
func (r *APIRule) within(way *entry.Route, d *entry.RouteDestination) (*entry.HTTPMatch, error) {
	own := &entry.HTTPMatch{}
	if way.Match != nil && way.Match.HTTP != nil {
		own = way.Match.HTTP
	}
	form := r.Form().HTTP
	form.Header, form.QueryParam = append(form.Header, own.Header...), append(form.QueryParam, own.QueryParam...)
	if len(form.Methods) == 0 {
		form.Methods = own.Methods
	} else if len(own.Methods) > 0 && !slices.Contains(own.Methods, form.Methods[0]) {
		return nil, nil
	}
	p, to, next, fold := r.path(), r.becomes(), pathsOf(own), own.CaseInsensitive
	one := p.kind == "exact" || p.kind == "regex" && to != p.value // all paths become the same one
	switch {
	case one && next.fits(to, fold), p.kind == "prefix" && next.kind == "prefix" && begins(to, next.value, fold),
		next == (paths{"prefix", "/"}) && d.PrefixRewrite == "": // the service asks for nothing more
		if d.PrefixRewrite != "" && next.kind != "regex" {
			to = d.PrefixRewrite + to[len(next.value):]
		}
	case one:
		return nil, nil
	case next.kind == "regex" && p.kind == "prefix":
		rest, ok := after(to, next.value)
		if !ok {
			return nil, errRewritten
		}
		form.Header = append(form.Header, paths{"regex", regexp.QuoteMeta(p.value) + rest}.header(fold))
	case p.kind == "regex":
		form.Header = append(form.Header, p.header(false))
		p, to = next, cmp.Or(d.PrefixRewrite, next.value)
	case begins(next.value, to, fold): // the service asks for more of the path
		more := paths{next.kind, p.value + next.value[len(to):]}
		if fold && d.PrefixRewrite == "" { // the path keeps its letters
			form.Header = append(form.Header, more.header(fold))
			break
		}
		form.Header = append(form.Header, p.header(false))
		p, to = more, cmp.Or(d.PrefixRewrite, next.value)
	default:
		return nil, nil
	}
	form.PathExact, form.PathPrefix, form.PathRegex = "", "", ""
	switch p.kind {
	case "exact":
		form.PathExact = p.value
	case "prefix":
		form.PathPrefix = p.value
	case "regex":
		form.PathRegex = p.value
	}
	form.CaseInsensitive = fold && p != r.path()
	if d.PrefixRewrite = ""; to != p.value {
		d.PrefixRewrite = to
	}
	return form, nil
}

// pathsOf is the form of paths that a route of a service is for.
func pathsOf(m *entry.HTTPMatch) paths {
	switch {
	case m.PathExact != "":
		return paths{"exact", m.PathExact}
	case m.PathRegex != "":
		return paths{"regex", m.PathRegex}
	}
	return paths{"prefix", cmp.Or(m.PathPrefix, "/")}
}

// fits tells whether a path has the form.
func (p paths) fits(path string, fold bool) bool {
	switch p.kind {
	case "exact":
		return path == p.value || fold && strings.EqualFold(path, p.value)
	case "prefix":
		return begins(path, p.value, fold)
	}
	e, err := pattern.Whole(p.value, fold)
	return err == nil && e.MatchString(path)
}

func begins(path, prefix string, fold bool) bool {
	return len(path) >= len(prefix) && (paths{"exact", prefix}).fits(path[:len(prefix)], fold)
}

// header is the same form for the pseudo-header that has the path with the query.
func (p paths) header(fold bool) entry.HTTPHeader {
	expression := p.value
	switch p.kind {
	case "exact":
		expression = regexp.QuoteMeta(p.value)
	case "prefix":
		if !fold {
			return entry.HTTPHeader{Name: ":path", Prefix: p.value}
		}
		expression = regexp.QuoteMeta(p.value) + ".*"
	}
	if fold {
		expression = "(?i)" + expression
	}
	return entry.HTTPHeader{Name: ":path", Regex: "(?:" + expression + `)(?:\?.*)?`}
}

// after is what an expression says about the rest of a path that begins with some text.
func after(text, expression string) (rest string, ok bool) {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return "", false
	}
	parts := []*syntax.Regexp{tree}
	if tree.Op == syntax.OpConcat {
		parts = tree.Sub
	}
	if len(parts) > 1 && parts[0].Op == syntax.OpBeginText {
		parts = parts[1:]
	}
	if parts[0].Op != syntax.OpLiteral || parts[0].Flags&syntax.FoldCase != 0 {
		return "", false
	}
	rest, ok = strings.CutPrefix(string(parts[0].Rune), text)
	rest = regexp.QuoteMeta(rest)
	spell := (*syntax.Regexp).String
	if hasHighEscape(expression) { // String would write `Ā?`, where Envoy takes only the last byte for optional
		spell = unescaped
	}
	for _, p := range parts[1:] {
		rest += "(?:" + spell(p) + ")"
	}
	return rest, ok
}

// Form is that of the requests of a rule, as routers have it.
func (r *APIRule) Form() *entry.RouteMatch {
	m, h := &r.match, &entry.HTTPMatch{}
	switch m.Path.Match {
	case "exact":
		h.PathExact = m.Path.Value
	case "regex":
		h.PathRegex = m.Path.Value
	default:
		h.PathPrefix = m.Path.Value
	}
	if m.Method != "" {
		h.Methods = []string{m.Method}
	}
	for _, t := range m.Headers {
		one := entry.HTTPHeader{Name: t.Name, Invert: t.Invert}
		switch t.Match {
		case "exact":
			one.Exact = t.Value
		case "prefix":
			one.Prefix = t.Value
		case "suffix":
			one.Suffix = t.Value
		case "regex":
			one.Regex = t.Value
		default:
			one.Present = true
		}
		h.Header = append(h.Header, one)
	}
	for _, t := range m.Query {
		one := entry.QueryParam{Name: t.Name}
		switch t.Match {
		case "exact":
			one.Exact = t.Value
		case "regex":
			one.Regex = t.Value
		default:
			one.Present = true
		}
		h.QueryParam = append(h.QueryParam, one)
	}
	return &entry.RouteMatch{HTTP: h}
}
