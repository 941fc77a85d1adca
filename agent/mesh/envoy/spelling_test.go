//go:build system

package envoy

import (
	"math/rand/v2"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

var aParameter = regexp.MustCompile(";[^/]*")

// meanings are the paths that services may take a path for. Some leave out what follows a ";", before or after they
// decode the path.
func meanings(raw string) (all []string) {
	decoded, _ := url.PathUnescape(raw)
	for _, p := range []string{raw, aParameter.ReplaceAllString(raw, ""), aParameter.ReplaceAllString(decoded, "")} {
		if p != decoded {
			p, _ = url.PathUnescape(p)
		}
		p = strings.ReplaceAll(p, `\`, "/")
		clean := path.Clean(p)
		if strings.HasSuffix(p, "/") && clean != "/" {
			clean += "/"
		}
		all = append(all, clean)
	}
	return all
}

// What a permission denies does not get to the service in another spelling, and what gets there is what it allows.
func TestEverySpelling(t *testing.T) {
	t.Parallel()
	v := newLive(t)
	from := func(source, action string, h entry.HTTPPermission) state.Intention {
		return state.Intention{Source: entry.Source{Name: source, Permissions: []*entry.Permission{{Action: action,
			HTTP: &h}}}}
	}
	open := state.Access{DefaultAllow: true, Intentions: []state.Intention{
		from("prefix", "deny", entry.HTTPPermission{PathPrefix: "/admin/a b"}),
		from("exact", "deny", entry.HTTPPermission{PathExact: "/admin"}),
		from("regex", "deny", entry.HTTPPermission{PathRegex: "/(admin|root)/[^/]+:x"})}}
	closed := state.Access{Intentions: []state.Intention{
		from("allowed", "allow", entry.HTTPPermission{PathPrefix: "/ok"})}}
	wrong := map[string]func(meaning string) bool{
		"prefix":  func(m string) bool { return strings.HasPrefix(strings.ToLower(m), "/admin/a b") },
		"exact":   func(m string) bool { return strings.EqualFold(m, "/admin") },
		"regex":   regexp.MustCompile("(?i)^/(admin|root)/[^/]+:x$").MatchString,
		"allowed": func(m string) bool { return !strings.HasPrefix(m, "/ok") }}

	at := map[string]string{}
	for name, access := range map[string]state.Access{"open": open, "closed": closed} {
		p, address := v.proxy(catalog.KindProxy, "api")
		p.Registration.Config.Config["protocol"], p.Access, at[name] = "http", access, address
	}
	v.start()
	random := rand.New(rand.NewPCG(1, 1))
	one := func(list ...string) string { return list[random.IntN(len(list))] }
	for _, source := range []string{"prefix", "exact", "regex", "allowed"} {
		address, begin := at["open"], "/"
		if source == "allowed" {
			address, begin = at["closed"], "/ok/"
		}
		c, answers := v.from(source, address, ""), map[int]int{}
		for range 300 {
			spelling := begin
			for range random.IntN(4) {
				spelling += one("x", "ok", "..", ".", "%2e%2e", ";", ";y", "%3by", "/", "/", "%2F", "%5c", `\`, "//")
			}
			for _, part := range []string{one("admin", "%61dmin", "ADMIN", "root", "ok"), one("a%20b", "x:x", "x%3Ax", "", "")} {
				spelling += one("/", "/", "//", "%2f", `\`, "/./", ";/", "") + part + one("", "", "", ";z", "/")
			}
			status, text := c.get(spelling)
			if answers[status]++; status != 200 {
				continue
			}
			_, got, _ := strings.Cut(text, " ")
			for _, m := range meanings(got) {
				require.False(t, wrong[source](m), "%s: the service gets %s, which may mean %s", spelling, got, m)
			}
		}
		require.Greater(t, answers[200], 20, "%s: %v", source, answers)
		require.Greater(t, answers[403], 20, "%s: %v", source, answers)
	}
}
