package judges

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

// trap is a request that some services would read otherwise than a proxy that only looks at a part of it.
type trap struct {
	what string
	law  *law
	// good is let through, and bad is not: the lines of a request with "api" as the usual host. GOOD, ADMIN and
	// FORGED are tokens.
	good, bad []string
}

func (d *trap) text(h *hall, lines string) string {
	good, forged := h.sign(&token{Key: "k1"}), h.sign(&token{Key: "stranger"})
	admin := h.sign(&token{Key: "k1", Claims: map[string]any{"role": "admin"}})
	lines = strings.NewReplacer("GOOD", good, "ADMIN", admin, "FORGED", forged).Replace(lines)
	first, headers, _ := strings.Cut(lines, "\n")
	if headers != "" {
		headers = strings.ReplaceAll(headers, "\n", "\r\n") + "\r\n"
	}
	if !strings.HasPrefix(headers, "Host:") {
		headers = "Host: api\r\n" + headers
	}
	return "GET " + first + " HTTP/1.1\r\n" + headers + "Content-Length: 0\r\n\r\n"
}

// tokensAt is a law that asks for a token at some place.
func tokensAt(at ...*entry.JWTLocation) *law {
	return &law{Protocol: "http", Providers: []*entry.JWTProvider{{Head: entry.Head{Kind: "jwt-provider", Name: "idp"},
		JSONWebKeySet: keySet("k1"), Locations: at}},
		Intentions: &entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: "api"},
			JWT:     &entry.JWTRequirement{Providers: []*entry.JWTSource{{Name: "idp"}}},
			Sources: []*entry.Source{{Name: "web", Action: "allow"}}}}
}

// permit is a law with permissions.
func permit(open bool, all ...*entry.Permission) *law {
	return &law{Open: open, Protocol: "http", Intentions: &entry.ServiceIntentions{
		Head:    entry.Head{Kind: "service-intentions", Name: "api"},
		Sources: []*entry.Source{{Name: "web", Permissions: all}}}}
}

// headerTrap has one condition for a header, and the opposite default.
func headerTrap(action, name string, f entry.HeaderPermission, good, bad []string) trap {
	f.Name = name
	lines := func(values []string) (all []string) {
		for _, v := range values {
			all = append(all, "/\n"+name+": "+v)
		}
		return all
	}
	return trap{fmt.Sprintf("%s %+v", action, f), permit(action == "deny", &entry.Permission{Action: action,
		HTTP: &entry.HTTPPermission{Header: []entry.HeaderPermission{f}}}), lines(good), lines(bad)}
}

func of(values ...string) []string { return values }

// spellings are traps with hosts and lists.
func spellings() []trap {
	type form = entry.HeaderPermission
	one := headerTrap
	const long = ".payments.eu-west.internal.example.com"
	inner := of("inner", "INNER", "inner:80", "inner.", "Inner.:080", "inner:", "a,inner", "%69nner", "a@inner")
	root := of("root", "a, root", "root,a", "a,\troot\t,b", ",root", "\xff, root", "a\nX-Role: b, root")
	return []trap{
		one("deny", "Host", form{Exact: "inner"}, of("api", "API.:80", "inner.a", "dinner", "[::1]:80"), inner),
		one("deny", "Host", form{Exact: "Inner."}, of("api"), inner),
		one("deny", "Host", form{Exact: "inner:80"}, of("inner:8080"), inner),
		one("deny", "Host", form{Exact: "inner:8080"}, of("inner"), of("INNER.:08080")),
		one("deny", "Host", form{Suffix: "ner"}, of("inner.a"), inner),
		one("deny", "Host", form{Prefix: "in"}, of("api"), inner),
		one("deny", "Host", form{Regex: "^(?:a|in+er)$"}, of("api"), inner),
		one("deny", "Host", form{Regex: `inner:\d+`}, of("api:80"), of("INNER.:80")),
		one("allow", "Host", form{Exact: "inner", Invert: true}, of("api", "api:80"), inner),
		one("allow", "Host", form{Suffix: ".public"}, of("a.public"), of("inner", "inner:.public", "inner,a.public")),
		one("deny", "X-Role", form{Exact: "root"}, of("a", "a, b", "rooted, chroot"), root),
		one("deny", "X-Role", form{Exact: "Root", IgnoreCase: true}, of("a, b"), root),
		one("deny", "X-Role", form{Prefix: "ro"}, of("a, hero"), root),
		one("deny", "X-Role", form{Suffix: "ot"}, of("otter, a"), root),
		one("deny", "X-Role", form{Regex: `^x$|\Aro+t\z`}, of("a, b"), root),
		one("deny", "X-Role", form{Prefix: "a", Invert: true}, of("a", "a1, a2"), root),
		one("allow", "X-Role", form{Exact: "root", Invert: true}, of("a, b"), root),
		one("allow", "X-Role", form{Prefix: "a"}, of("a", "a1, a2"), root),
		one("allow", "X-Role", form{Regex: "[^r].*"}, of("a, b"), root),
		one("allow", "X-Role", form{Prefix: "user"}, of("user1,", "user1, ,user2"), of("user1,,root", "user1,root,", ",")),
		one("deny", "X-Role", form{Prefix: "user", Invert: true}, of("user1,"), of("user1,,root")),
		one("allow", "X-Role", form{Regex: ".+"}, of("a,,b", "a,"), of("")),
		one("allow", "X-Role", form{Suffix: "1"}, of("a1 , b1"), of("root , b1")),
		one("allow", "X-Role", form{Prefix: "größe"}, of("größe1", "größe1, größe2,"), of("größe1, root", "größe1, grüße")),
		one("deny", "X-Role", form{Suffix: "é", Invert: true}, of("aé , bé"), of("root, bé", "aè, bé")),
		one("allow", "X-Role", form{Suffix: long}, of("a"+long+", b"+long), of("root, "+long, long+"\nX-Role: root, "+long)),
		one("allow", "X-Role", form{Regex: "é.*"}, of("éa"), of("é, root")),
		one("allow", "X-Context", form{Regex: `\{.*\}`}, of(`{"a":1,"b":2}`, `{"a":{"b":[1,{}]},"c":2}`),
			of("{a}, root, {b}", "{a}\nX-Context: {a}, root, {b}")),
		one("allow", "X-Context", form{Prefix: `{"a":1`}, of(`{"a":1,"b":2}`), of(`{"a":1}, {"a":2}`, `{"a":1, root`)),
		one("allow", "Accept", form{Regex: "application/json(,.*)?"}, of("application/json, */*"), of("a, application/json")),
		one("allow", "X-Role", form{Contains: "dev"}, of("dev", "ops, dev"), of("ops")),
		one("allow", "X-Role", form{Regex: "(.*,)?dev(,.*)?"}, of("ops,dev"), of("ops")),
		one("allow", "User-Agent", form{Prefix: "Mozilla"}, of("Mozilla/5.0 (KHTML, like Gecko)"), of("curl")),
	}
}

// repetitions are traps with a header in several lines, for conditions that have no negation.
func repetitions() (all []trap) {
	type form = entry.HeaderPermission
	long := strings.Repeat("user", 60)
	for _, c := range []struct {
		form
		first, second, other string // two lines that fit, and one that does not
	}{
		{form{Name: "X-Role", Exact: "gäst"}, "gäst", "gäst", "root"},
		{form{Name: "X-Role", Exact: "CN=Jörg,O=shop"}, "CN=Jörg,O=shop", "CN=Jörg,O=shop", "CN=root,O=shop"},
		{form{Name: "X-Role", Exact: "a\u0080"}, "a\u0080", "a\u0080", "aé"},
		{form{Name: "X-Role", Prefix: "Gäst", IgnoreCase: true}, "gäst1", "gäst2, GäST3", "gäst1, root"},
		{form{Name: "X-Role", Suffix: "é"}, "aé", "bé, cé", "aè"},
		{form{Name: "X-Role", Contains: "gäst"}, "ops, gäst", "gäste", "ops, \xff"},
		{form{Name: "X-Role", Regex: "gäst[0-9]+"}, "gäst1", "gäst22", "gäst"},
		{form{Name: "X-Role", Prefix: long}, long, long + "1, " + long, "root"},
		{form{Name: "X-'Role", Regex: "[ab]*a[ab]{9}"}, "abbbbbbbbb", "baaaaaaaaaa", "bbbbbbbbbb"},
	} {
		request := func(lines ...string) string {
			return "/\n" + c.Name + ": " + strings.Join(lines, "\n"+c.Name+": ")
		}
		seven := slices.Repeat([]string{c.first}, 7)
		good := []string{request(c.first), request(c.second), request(c.first, c.second),
			request(append(seven, c.second)...)}
		bad := []string{"/", request(c.other), request(c.first, c.other), request(c.other, c.second),
			request(c.first, ""), request(append(seven, c.other)...), request(append(seven, c.first, c.other)...),
			request(append(seven, c.first, c.first)...)}
		with := func(action string, invert bool) *entry.Permission {
			f := c.form
			f.Invert = invert
			return &entry.Permission{Action: action, HTTP: &entry.HTTPPermission{Header: []form{f}}}
		}
		rest := &entry.Permission{Action: "deny", HTTP: &entry.HTTPPermission{PathPrefix: "/"}}
		all = append(all, trap{fmt.Sprintf("allow %+v", c.form), permit(false, with("allow", false)), good, bad},
			trap{fmt.Sprintf("deny all but %+v", c.form), permit(true, with("deny", true)), good, bad})
		if c.Contains != "" {
			all = append(all, trap{"an allow before a deny", permit(true, with("allow", false), rest), good, bad})
		}
	}
	return all
}

// claims are traps with two valid tokens in one header, of which only one has the claim.
func claims() (all []trap) {
	for _, at := range []entry.JWTLocationHeader{{Name: "X-Tok"}, {Name: "X-Tok", Forward: true},
		{Name: "X-Tok", ValuePrefix: "T "}} {
		line := "\nX-Tok: " + at.ValuePrefix
		l := tokensAt(&entry.JWTLocation{Header: &at})
		l.Intentions.JWT.Providers[0].VerifyClaims = []*entry.JWTClaim{{Path: []string{"role"}, Value: "admin"}}
		all = append(all, trap{fmt.Sprintf("a claim at %+v", at), l, []string{"/" + line + "ADMIN"},
			[]string{"/" + line + "GOOD", "/" + line + "ADMIN" + line + "GOOD", "/" + line + "GOOD" + line + "ADMIN",
				"/" + line + "ADMIN" + line + "ADMIN"}},
			trap{fmt.Sprintf("no claim at %+v", at), tokensAt(&entry.JWTLocation{Header: &at}),
				[]string{"/" + line + "ADMIN" + line + "GOOD"}, []string{"/" + line + "GOOD" + line + "FORGED"}})
	}
	return all
}

func TestTraps(t *testing.T) {
	t.Parallel()
	h := newHall(t)
	role := func(action string, form entry.HeaderPermission) *entry.Permission {
		form.Name = "X-Role"
		return &entry.Permission{Action: action, HTTP: &entry.HTTPPermission{Header: []entry.HeaderPermission{form}}}
	}
	path := func(action, prefix string) *entry.Permission {
		return &entry.Permission{Action: action, HTTP: &entry.HTTPPermission{PathPrefix: prefix}}
	}
	header := func(name, prefix string, forward bool) *entry.JWTLocation {
		return &entry.JWTLocation{Header: &entry.JWTLocationHeader{Name: name, ValuePrefix: prefix, Forward: forward}}
	}
	cookie := &entry.JWTLocation{Cookie: &entry.JWTLocationName{Name: "c"}}
	traps := []trap{
		{"cookies", tokensAt(cookie), []string{"/\nCookie: c=GOOD", "/\nCookie: a=b; c=GOOD", "/\nCookie: cc=x; c=GOOD; xc=y",
			"/\nCookie: a=b\nCookie: c=GOOD"},
			[]string{"/", "/\nCookie: c=FORGED", "/\nCookie: c=GOOD\nCookie: c=FORGED", "/\nCookie: c=FORGED\nCookie: c=GOOD",
				"/\nCookie: c=GOOD; c=FORGED", "/\nCookie: c=GOOD; c =FORGED", "/\nCookie: c=GOOD;c=FORGED",
				"/\nCookie: c=GOOD\nCookie: a=b; c=FORGED", "/\nCookie: c=GOOD\nCookie: c =FORGED",
				"/\nCookie: c=GOOD;\tc=FORGED", "/\nCookie: c=GOOD; c\t=FORGED"}},
		{"parameters that the service gets", tokensAt(&entry.JWTLocation{QueryParam: &entry.JWTLocationName{Name: "t"}},
			header("X-Other", "", true)), []string{"/?t=GOOD", "/?a=b&t=GOOD&tt=x"},
			[]string{"/?t=GOOD&t=FORGED", "/?t=FORGED&t=GOOD", "/?t=GOOD&%74=FORGED", "/?%74=GOOD&t=FORGED",
				"/?t=GOOD&a=b&t=FORGED", "/?t=GOOD;t=FORGED"}},
		{"headers with a prefix", tokensAt(header("X-Tok", "T ", true)), []string{"/\nX-Tok: T GOOD"},
			[]string{"/\nX-Tok: FORGED", "/\nX-Tok: T GOOD\nX-Tok: FORGED", "/\nX-Tok: T GOOD\nX-Tok: T FORGED",
				"/\nX-Tok: FORGED\nX-Tok: T GOOD", "/\nX-Tok: T GOOD, T FORGED"}},
		{"headers", tokensAt(header("Authorization", "Bearer ", true)), []string{"/\nAuthorization: Bearer GOOD"},
			[]string{"/\nAuthorization: Bearer GOOD\nAuthorization: Bearer FORGED",
				"/\nAuthorization: Bearer GOOD\nAuthorization: FORGED"}},
		{"paths", permit(false, path("deny", "/admin"), path("allow", "/")), []string{"/", "/x/admin", "//h/x"},
			[]string{"/admin", "//h/admin", "///h/admin", `/\h/admin`, "http://h/admin", "http://h//x/admin",
				"x:http://h/admin", "x:admin"}},
		{"values that do not fit", permit(false, role("allow", entry.HeaderPermission{Regex: "acme-[0-9]+"})),
			[]string{"/\nX-Role: acme-1", "/\nX-Role: acme-1\nX-Role: acme-22"},
			[]string{"/", "/\nX-Role: evil\nX-Role: acme-1", "/\nX-Role: acme-1\nX-Role: evil",
				"/\nX-Role: acme-1\nX-Role: acme-", "/\nX-Role: acme-1\nX-Role:"}},
		{"texts that others lack", permit(false, role("allow", entry.HeaderPermission{Contains: "ana"})),
			[]string{"/\nX-Role: banana", "/\nX-Role: ana\nX-Role: aana"},
			[]string{"/\nX-Role: anna\nX-Role: banana", "/\nX-Role: banana\nX-Role: anan\nX-Role: an"}},
		{"a list in several headers", permit(true, role("deny", entry.HeaderPermission{Exact: "a,b"})),
			[]string{"/", "/\nX-Role: a"}, []string{"/\nX-Role: a,b", "/\nX-Role: a\nX-Role: b"}},
		{"no header", permit(true, role("deny", entry.HeaderPermission{Exact: "admin", Invert: true})),
			[]string{"/\nX-Role: admin"}, []string{"/", "/\nX-Role: guest", "/\nX-Role: admin\nX-Role: guest"}},
		{"no header for an expression", permit(true, role("deny", entry.HeaderPermission{Regex: "a+", Invert: true})),
			[]string{"/\nX-Role: aa"}, []string{"/", "/\nX-Role: guest", "/\nX-Role: a\nX-Role: guest"}},
	}
	both := permit(true, path("deny", "/admin"))
	both.Intentions.Sources = []*entry.Source{{Name: "Web", Action: "allow"}, {Name: "WEB", Action: "allow"},
		{Name: "web", Action: "deny"}}
	denies := permit(false)
	denies.Intentions.Sources = []*entry.Source{{Name: "Web", Permissions: []*entry.Permission{path("allow", "/")}},
		{Name: "web", Permissions: []*entry.Permission{path("allow", "/a"), path("deny", "/admin")}}}
	nobody, wrongCase := tokensAt(), tokensAt()
	nobody.Intentions.JWT.Providers = nil
	wrongCase.Intentions.JWT.Providers[0].Name = "IDP"
	traps = append(traps, trap{"a name twice", both, nil, []string{"/"}},
		trap{"permissions for a name twice", denies, []string{"/x"}, []string{"/admin"}},
		trap{"no provider", nobody, []string{"/", "/\nAuthorization: Bearer GOOD"}, nil},
		trap{"another spelling of the provider", wrongCase, []string{"/\nAuthorization: Bearer GOOD"},
			[]string{"/", "/\nAuthorization: Bearer FORGED"}})
	traps = slices.Concat(traps, spellings(), repetitions(), claims())
	for _, one := range traps {
		one.law.Gateways, one.law.Port = true, true
	}
	h.spring(t, traps)
}

// spring sends the requests of traps to all proxies.
func (h *hall) spring(t require.TestingT, traps []trap) {
	var laws []*law
	for _, one := range traps {
		laws = append(laws, one.law)
	}
	list, err := h.open(laws...)
	require.NoError(t, err)
	require.Len(t, list, len(traps))
	for i, one := range traps {
		for judge, at := range list[i].places {
			for passes, all := range map[bool][]string{true: one.good, false: one.bad} {
				for _, lines := range all {
					l := &line{at: at, tls: h.callers["web"].config}
					answer := l.ask(one.text(h, lines))
					l.close()
					if passes != strings.HasPrefix(answer, reached) {
						t.Errorf("%s, %s: %q gets %s", one.what, judge, lines, answer)
					}
				}
			}
		}
		list[i].stop()
	}
}
