package judges

import (
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"concord/catalog/entry"
	"concord/internal/prng"
)

// drawer draws laws, and requests that come near to what they are about.
type drawer struct{ *prng.Rand }

func pick[T any](d drawer, from ...T) T { return from[d.IntN(len(from))] }

// some returns between least and most drawn values.
func some[T any](d drawer, least, most int, draw func() T) (list []T) {
	for range least + d.IntN(most-least+1) {
		list = append(list, draw())
	}
	return list
}

var providers = []string{"idp", "second", "third"}

func (d drawer) law() *law {
	l := &law{Open: d.Chance(1, 2), Protocol: pick(d, "http", "http", "http", "http", "http", "http", "tcp")}
	for _, name := range providers {
		l.Providers = append(l.Providers, d.provider(name))
	}
	if d.Chance(1, 5) {
		l.Hidden = pick(d, providers, providers[:1], providers[1:])
	}
	if d.Chance(9, 10) {
		l.Intentions = &entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: "api"},
			JWT: d.requirement(5), Sources: d.sources(l.Protocol == "http")}
	}
	if d.Chance(1, 4) {
		l.ToAll = &entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: "*"}, JWT: d.requirement(8),
			Sources: d.sources(false)}
	}
	if d.Chance(1, 4) {
		l.Paths = &entry.RequestNormalization{MergeSlashes: d.Chance(1, 2), PathWithEscapedSlashesAction: pick(d, "",
			"KEEP_UNCHANGED", "REJECT_REQUEST", "UNESCAPE_AND_FORWARD", "UNESCAPE_AND_REDIRECT")}
	}
	return l
}

func (d drawer) sources(permissions bool) (list []*entry.Source) {
	seen := map[string]bool{}
	for _, s := range some(d, 1, 4, func() *entry.Source {
		return &entry.Source{Name: pick(d, "web", "web", "WEB", "db", "*"), Peer: pick(d, "", "", "", "east")}
	}) {
		if id := s.Name + "@" + s.Peer; seen[id] {
			continue
		} else {
			seen[id] = true
		}
		if permissions && d.Chance(3, 4) {
			s.Permissions = some(d, 1, 4, d.permission)
		} else {
			s.Action = pick(d, "allow", "deny")
		}
		list = append(list, s)
	}
	return list
}

// paths are what permissions and requests have in common.
var paths = []string{"/", "/admin", "/admin/", "/admin/panel", "/public", "/public/files/a", "/a b", "/v1/items:delete",
	"/caf%C3%A9/x"}

func (d drawer) permission() *entry.Permission {
	h := &entry.HTTPPermission{}
	switch d.IntN(8) {
	case 0, 1:
		h.PathExact = pick(d, paths...)
	case 2, 3, 4:
		h.PathPrefix = pick(d, paths...)
	case 5:
		h.PathRegex = pick(d, "/admin.*", "^/admin/?$", "/[a-z]+", "/(public|admin)/[^/]+", ".*/files/.*", "(?i)/ADMIN(/.*)?",
			"/a b", "/[^/]*/[^/]*", `/.+\.php`, "/admin(/panel){1,2}", "/v[0-9]/items:.*")
	}
	if d.Chance(1, 3) {
		h.Header = some(d, 1, 2, d.header)
	}
	if d.Chance(1, 4) || h.PathExact+h.PathPrefix+h.PathRegex == "" && len(h.Header) == 0 {
		h.Methods = pick(d, []string{"GET"}, []string{"get", "POST"}, []string{"DELETE"})
	}
	return &entry.Permission{Action: pick(d, "allow", "deny"), HTTP: h, JWT: d.requirement(4)}
}

var roles = []string{"admin", "guest", "administrator", "Admin", "badmin", "",
	"guest, admin", "admin,guest", "admin ,\tother", "other, guest", "guest,", "admin, administrator",
	"gäst", "gäste, gäst", "GÄST", "göst", "admin, GÄSTE", "g€st", "g\xe4st"}

// hosts are spellings of two names.
var hosts = []string{"inner", "inner", "INNER", "inner:80", "inner.", "Inner.:8080", "inner:", "API", "api.:80"}

func (d drawer) header() entry.HeaderPermission {
	h := entry.HeaderPermission{Name: pick(d, "x-role", "X-Role", "x-other"), Invert: d.Chance(1, 4)}
	if d.Chance(1, 5) { // where tokens are
		h.Name, h.Present = pick(d, "authorization", "X-A"), true
		return h
	}
	text := pick(d, "admin", "guest", "min", "admin", "guest", "min", "admin,guest", "gäst")
	expression := pick(d, "admin.*", "^guest$", "(?i)admin", "[a-z]+", "^admin$|^other$", "[^g].*", "gäst|admin",
		"g[äö]st", "g.st", "g..st", "(?i)gä+ste?", "g[^ä].*")
	if d.Chance(1, 4) {
		h.Name, text = pick(d, "Host", ":authority"), pick(d, "inner", "api", "ner")
		expression = pick(d, "^in+er$", "[a-z]+", "(api|inner)")
	}
	switch d.IntN(6) {
	case 0:
		h.Present = true
	case 1:
		h.Exact = text
	case 2:
		h.Prefix = text
	case 3:
		h.Suffix = text
	case 4:
		h.Contains = text
	default:
		h.Regex = expression
	}
	h.IgnoreCase = !h.Present && h.Regex == "" && d.Chance(1, 3)
	return h
}

// requirement asks for a token in one of so many cases.
func (d drawer) requirement(of uint64) *entry.JWTRequirement {
	if !d.Chance(1, of) {
		return nil
	}
	least := 1
	if d.Chance(1, 20) {
		least = 0
	}
	return &entry.JWTRequirement{Providers: some(d, least, 2, func() *entry.JWTSource {
		name := pick(d, append(providers, "IDP")...)
		return &entry.JWTSource{Name: name, VerifyClaims: some(d, 0, 2, func() *entry.JWTClaim {
			return &entry.JWTClaim{Path: pick(d, []string{"role"}, []string{"role"}, []string{"user", "roles"},
				[]string{"role", "x"}),
				Value: pick(d, "admin", "admin", "admin", "guest", "5", "true", "null", "")}
		})}
	})}
}

func (d drawer) provider(name string) *entry.JWTProvider {
	p := &entry.JWTProvider{Head: entry.Head{Kind: "jwt-provider", Name: name}, Issuer: pick(d, "", "one", "one", "two"),
		Audiences: pick(d, nil, nil, []string{"api"}, []string{"https://api/", "x"}), JSONWebKeySet: keySet(pick(d, keys...))}
	if d.Chance(1, 10) {
		p.JSONWebKeySet.Local.JWKS = base64.StdEncoding.EncodeToString([]byte(pick(d, "", "{", `{"keys":[]}`, `{"keys":7}`)))
	}
	if d.Chance(1, 2) {
		p.Locations = some(d, 1, 3, func() *entry.JWTLocation {
			switch d.IntN(4) {
			case 0:
				return &entry.JWTLocation{QueryParam: &entry.JWTLocationName{Name: "t"}}
			case 1:
				return &entry.JWTLocation{Cookie: &entry.JWTLocationName{Name: "c"}}
			case 2:
				return &entry.JWTLocation{Header: &entry.JWTLocationHeader{Name: "Authorization", ValuePrefix: "Bearer ",
					Forward: d.Chance(1, 2)}}
			}
			return &entry.JWTLocation{Header: &entry.JWTLocationHeader{Name: pick(d, "X-A", "X-B"), Forward: d.Chance(1, 2)}}
		})
	}
	if d.Chance(1, 4) {
		p.Forwarding = &entry.JWTForwarding{HeaderName: "X-Claims"}
	}
	return p
}

var keys = []string{"k1", "k2"}

// request draws one that comes near to what a law allows.
func (d drawer) request(l *law) *request {
	r := &request{Caller: pick(d, "web", "web", "web", "web", "web", "db", "other", "web@east", "db@east", "agent",
		"elsewhere"), Method: pick(d, "GET", "GET", "GET", "GET", "POST", "DELETE", "get", "PURGE"), Target: d.target()}
	if d.Chance(1, 2) {
		r.Headers = some(d, 1, 3, func() [2]string {
			return [2]string{pick(d, "x-role", "X-ROLE", "x-other"), pick(d, roles...)}
		})
	}
	if r.Target[0] == '/' && d.Chance(1, 3) {
		r.Host = pick(d, hosts...)
	}
	if d.Chance(1, 20) {
		r.Headers = append(r.Headers, [2]string{"Connection", "x-role"})
	}
	if d.Chance(1, 2) {
		r.Tokens = some(d, 1, 2, func() token { return d.good(l) })
	}
	if d.Chance(1, 4) {
		r.Tokens = append(r.Tokens, d.token())
	}
	r.Crumbs = d.Chance(1, 2)
	return r
}

// good draws a token that one of the providers has issued, with claims that the intentions ask for.
func (d drawer) good(l *law) token {
	p := pick(d, l.Providers...)
	t := token{Header: "Authorization", Prefix: "Bearer ", Key: keys[0], Claims: map[string]any{}}
	if len(p.Locations) > 0 {
		switch at := pick(d, p.Locations...); {
		case at.Header != nil:
			t.Header, t.Prefix = at.Header.Name, at.Header.ValuePrefix
		case at.QueryParam != nil:
			t.Header, t.Query = "", at.QueryParam.Name
		default:
			t.Header, t.Cookie = "", at.Cookie.Name
		}
	} else if d.Chance(1, 4) {
		t.Header, t.Query = "", "access_token"
	}
	if p.JSONWebKeySet.Local.JWKS == keySet(keys[1]).Local.JWKS {
		t.Key = keys[1]
	}
	if p.Issuer != "" {
		t.Claims["iss"] = p.Issuer
	}
	if len(p.Audiences) > 0 {
		t.Claims["aud"] = pick(d, p.Audiences...)
	}
	if d.Chance(3, 4) {
		t.Claims["role"] = pick[any](d, "admin", []string{"guest", "admin"})
		t.Claims["user"] = map[string]any{"roles": t.Claims["role"]}
	}
	return t
}

// target spells a path as clients may, or attackers.
func (d drawer) target() string {
	t := strings.ReplaceAll(pick(d, append(paths, "/group%2Fproject", "/index.php", "/admin/x/y")...), " ", "%20")
	for range d.IntN(3) * d.IntN(2) {
		at := d.IntN(len(t))
		switch d.IntN(7) {
		case 0:
			t = t[:at] + fmt.Sprintf(pick(d, "%%%02x", "%%%02X"), t[at]) + t[at+1:]
		case 1:
			t = strings.Replace(t, "/", "//", 1+d.IntN(2))
		case 2:
			t = pick(d, "/x/..", "/x/%2e%2E", "/.", "/..", "/x/..;a", "/x/.;b", "//h", `/\h`) + t
		case 3:
			t = t[:at] + strings.Replace(t[at:], "/", pick(d, "%2f", "%2F", "%5c", `\`, "/%2e/"), 1)
		case 4:
			t = t[:at] + strings.Replace(t[at:], "/", pick(d, ";a=b/", "/;/", "%3b/"), 1)
		case 5:
			t += pick(d, ";x=y", "%3Bz", "/", "/..", "%2f..", "?q=/admin", "%", "%zz", "/.")
		case 6:
			t = t[:at] + pick(d, "x", "A", "~", "%00", "%ff") + t[at:]
		}
	}
	if d.Chance(1, 20) {
		t = "http://api" + t
	}
	return t
}

func (d drawer) token() token {
	t := token{Key: pick(d, append(keys, keys[0], "stranger")...), Claims: map[string]any{}}
	switch d.IntN(8) {
	case 0:
		t.Query = pick(d, "access_token", "t")
	case 1:
		t.Cookie = "c"
	case 2:
		t.Header = pick(d, "X-A", "x-b")
	default:
		t.Header, t.Prefix = "Authorization", pick(d, "Bearer ", "Bearer ", "Bearer ", "Basic ")
	}
	if d.Chance(9, 10) {
		t.Claims["iss"] = pick(d, "one", "one", "two")
	}
	if d.Chance(9, 10) {
		t.Claims["aud"] = pick[any](d, "api", []string{"api", "y"}, "http://api", "other")
	}
	if d.Chance(1, 3) {
		t.Claims["exp"] = pick[any](d, day(1), day(1), day(-1), 0, nil, "soon")
	}
	if d.Chance(1, 8) {
		t.Claims["nbf"] = pick[any](d, day(1), day(-1))
	}
	value := func() any {
		return pick[any](d, "admin", "admin", "guest", 5, true, nil, []any{"x", "admin"}, []any{}, []any{5, nil, true},
			map[string]any{"x": "admin"}, "")
	}
	if d.Chance(3, 4) {
		t.Claims["role"] = value()
	}
	if d.Chance(1, 2) {
		t.Claims["user"] = pick(d, any(map[string]any{"roles": value()}), value())
	}
	return t
}

// day is a time so many days from now, as tokens have it.
func day(n int) int64 { return time.Now().Add(time.Duration(n)*24*time.Hour).Unix() / 1000 * 1000 }
