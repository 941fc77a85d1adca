package judges

import (
	"bufio"
	"cmp"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
	"concord/internal/prng"
)

// A permission holds for all ways in which services may read a path. That needs no proxies, so there is time for more
// expressions and paths.
func TestPaths(t *testing.T) {
	t.Parallel()
	d := drawer{prng.New(*seed)}
	for range 10 * *laws {
		h := &entry.HTTPPermission{PathRegex: d.expression()}
		if d.Chance(1, 3) {
			h = &entry.HTTPPermission{PathPrefix: pick(d, append(paths, "//x")...)}
		}
		rules := map[string]*decide.Rules{}
		for action, open := range map[string]bool{"allow": false, "deny": true} {
			var err error
			rules[action], err = decide.NewRules("api", state.Access{DefaultAllow: open, Intentions: []state.Intention{{
				Source: entry.Source{Name: "web", Permissions: []*entry.Permission{{Action: action, HTTP: h}}}}}})
			require.NoError(t, err)
		}
		for range 20 {
			r := &request{Method: "GET", Target: d.target()}
			in, err := http.ReadRequest(bufio.NewReader(strings.NewReader(r.text(nil))))
			if err != nil {
				continue
			}
			decide.Normalize(in)
			all := r.readings(cmp.Or(in.URL.EscapedPath(), "/"))
			for action, one := range rules {
				if !one.Request(decide.Caller{Service: "web"}, in).Allowed {
					if fits := all[0].fits(h); len(all) == single && r.plain() && fits == (action == "allow") {
						t.Fatalf("seed %d: %s %+v refuses %s", *seed, action, *h, r.Target)
					}
					continue
				}
				for _, is := range all {
					if is.fits(h) != (action == "allow") {
						t.Fatalf("seed %d: %s %+v lets %s through, which some services take for %s", *seed, action, *h, r.Target, is.path)
					}
				}
			}
		}
	}
}

// expression draws one for paths.
func (d drawer) expression() string {
	part := func() string {
		return pick(d, "/", "/", "/",
			".", ".*", ".+", "a", "admin", "panel", "[a-z]", "[^/]", "[^/]*", "[^/]+", "[^a]", "%20",
			"é", "[/x]", "[é-ü]", ";", "x", "x?", "(a|/)", "(?i:Admin)", "(?:/[^/]+){1,2}", `\.`, `\w`, "b{2}", "$", "^", "[ :]")
	}
	text := pick(d, "", "/", "/", "/")
	for range 1 + d.IntN(5) {
		text += part()
	}
	return text
}
