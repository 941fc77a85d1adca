package decide

import (
	"errors"
	"net/http"
	"regexp"
	"strings"
)

// A route that replaces the prefix "/public" by "/static/" would turn "/public../admin" into "/static/../admin". So
// both kinds of proxy refuse a request if the rest of its path puts a ".." segment into the new one.

// ErrEscapes is why they do.
var ErrEscapes = errors.New(`the rewritten path would have a ".." segment`)

const (
	dot       = `(?:\.|%2[eE])`
	separator = `(?:[/\\]|%2[fF]|%5[cC])`
	// afterSegment is what follows the name of a segment: parameters, more segments, the query, or a NUL, at which C
	// ends a string.
	afterSegment = `(?:(?:[;?#]|%3[bB]|%00|` + separator + `).*)?`
)

// escapingRests are what must not follow a new prefix, by the number of dots in its last segment. The last one is for
// all other segments.
var escapingRests = func() (all [3]*regexp.Regexp) {
	for dots := range all {
		starts := `[^?]*` + separator + dot + dot
		if dots < 2 {
			starts += "|" + strings.Repeat(dot, 2-dots)
		}
		all[dots] = regexp.MustCompile(`^(?:` + starts + `)` + afterSegment + `$`)
	}
	return all
}()

func escapingRest(rewrite string) *regexp.Regexp {
	last := decodePlain(rewrite[strings.LastIndexByte(rewrite, '/')+1:])
	if last != "" && last != "." {
		return escapingRests[2]
	}
	return escapingRests[len(last)]
}

// Confines tells whether a rewrite has a prefix that a path could leave. Nothing is above the root.
func Confines(rewrite string) bool { return rewrite != "" && rewrite != "/" }

// Escaping is an expression for the targets, with or without a query, that escape when a prefix is rewritten.
func Escaping(prefix, rewrite string) string {
	return "(?i:" + regexp.QuoteMeta(prefix) + ")" + strings.TrimPrefix(escapingRest(rewrite).String(), "^")
}

// way begins the way of a request that fits the route. If an expression fits its path, a rewrite replaces all of it.
func (r *route) way(path string) Way {
	w := Way{Route: r.detail}
	if r.detail == nil || r.detail.PrefixRewrite == "" {
		return w
	}
	if r.path.regex == nil {
		w.rest = path[min(len(r.prefix), len(path)):]
	}
	w.Escapes = Confines(r.detail.PrefixRewrite) && escapingRest(r.detail.PrefixRewrite).MatchString(w.rest)
	return w
}

// percentSigns finds each one, with its two digits if it begins an escape.
var percentSigns = regexp.MustCompile(`%(?:[[:xdigit:]]{2})?`)

// wellFormed encodes the percent signs that begin no escape. With one of them, a request would keep its own path.
func wellFormed(path string) string {
	return percentSigns.ReplaceAllStringFunc(path, func(found string) string {
		if found == "%" {
			return "%25"
		}
		return found
	})
}

// Rewrite changes the path of a request as its route says.
func (w *Way) Rewrite(r *http.Request) {
	if w.Route == nil || w.Route.PrefixRewrite == "" {
		return
	}
	prefix, _, _ := strings.Cut(w.Route.PrefixRewrite, "?")
	prefix = wellFormed(escape(prefix))
	setPath(r.URL, "/"+strings.TrimLeft(prefix+w.rest, "/")) // with two slashes it could be the name of a host
}
