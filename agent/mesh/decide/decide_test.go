package decide

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

func TestRules(t *testing.T) {
	t.Parallel()
	intention := func(source, action string, precedence int, p ...*entry.Permission) state.Intention {
		return state.Intention{Source: entry.Source{Name: source, Action: action, Precedence: precedence, Permissions: p}}
	}
	permission := func(action string, h entry.HTTPPermission) *entry.Permission {
		return &entry.Permission{Action: action, HTTP: &h}
	}
	jwt := intention("mobile", "allow", 9)
	jwt.JWT = &entry.JWTRequirement{Providers: []*entry.JWTSource{{Name: "idp"}}}
	r, err := NewRules("api", state.Access{DefaultAllow: true, Intentions: []state.Intention{
		intention("web", "", 9, permission("allow", entry.HTTPPermission{PathPrefix: "/public", Methods: []string{"GET"}}),
			permission("deny", entry.HTTPPermission{PathPrefix: "/public"}),
			permission("deny", entry.HTTPPermission{Header: []entry.HeaderPermission{{Name: "x-bad", Contains: "YES",
				IgnoreCase: true}}}),
			permission("deny", entry.HTTPPermission{PathRegex: "/v[0-9]+/.*"})),
		intention("db", "allow", 9), jwt, intention("*", "deny", 8), intention("late", "allow", 6)}})
	require.NoError(t, err)

	for caller, want := range map[string][2]bool{ // over TCP, over HTTP
		"web": {false, true}, "WEB": {false, true}, "db": {true, true}, "mobile": {false, true},
		"late": {false, false}, "x": {false, false},
	} {
		require.Equal(t, want[0], r.Connect(Caller{Service: caller}, false).Allowed, caller)
		require.Equal(t, want[1], r.Connect(Caller{Service: caller}, true).Allowed, caller)
	}
	require.Equal(t, "the intention * => api denies it", r.Connect(Caller{Service: "x"}, true).Why)
	require.True(t, r.Connect(Caller{Service: "web", Peer: "abroad"}, true).Allowed, "intentions are about this cluster")

	for _, c := range []struct {
		method, path, header string
		want                 bool
	}{
		{"GET", "/public/a", "", true},
		{"POST", "/public/a", "", false},
		{"POST", "//public/a", "", false},
		{"POST", "/other", "", true},
		{"POST", "/other", "so yes", false},
		{"GET", "/v1/x", "", false},
		{"GET", "/a/../v1/x", "", false},
		{"GET", "/x/v1/x", "", true},
	} {
		req := httptest.NewRequest(c.method, c.path, nil)
		if c.header != "" {
			req.Header.Set("X-Bad", c.header)
		}
		Normalize(req)
		a := r.Request(Caller{Service: "web"}, req)
		require.Equal(t, c.want, a.Allowed, "%v: %s", c, a.Why)
	}
	a := r.Request(Caller{Service: "mobile"}, httptest.NewRequest("GET", "/", nil))
	require.Len(t, a.JWT, 1)
	_, err = NewRules("api", state.Access{Intentions: []state.Intention{intention("web", "", 9,
		permission("allow", entry.HTTPPermission{PathRegex: "("}))}})
	require.ErrorContains(t, err, "permission 1")
}

// A client cannot hide a value of a header behind another one.
func TestHeadersWithSeveralValues(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		action string
		form   entry.HeaderPermission
		values []string
		want   bool
	}{
		{"deny", entry.HeaderPermission{Exact: "guest"}, []string{"a", "guest"}, true},
		{"deny", entry.HeaderPermission{Exact: "guest"}, []string{"guest", "a"}, true},
		{"deny", entry.HeaderPermission{Regex: "gue.*"}, []string{"a", "guest"}, true},
		{"deny", entry.HeaderPermission{Exact: "guest"}, []string{"a", "b"}, false},
		{"deny", entry.HeaderPermission{Exact: "a,b"}, []string{"a", "b"}, true},
		{"deny", entry.HeaderPermission{Exact: "admin", Invert: true}, []string{"admin", "guest"}, true},
		{"deny", entry.HeaderPermission{Exact: "admin", Invert: true}, []string{"admin"}, false},
		{"deny", entry.HeaderPermission{Exact: "admin", Invert: true}, nil, true},
		{"deny", entry.HeaderPermission{Regex: "a+", Invert: true}, []string{"a", "guest"}, true},
		{"deny", entry.HeaderPermission{Exact: "admin"}, nil, false},
		{"allow", entry.HeaderPermission{Exact: "guest", Invert: true}, nil, false},
		{"allow", entry.HeaderPermission{Regex: "acme-[0-9]+"}, []string{"evil", "acme-1"}, false},
		{"allow", entry.HeaderPermission{Regex: "acme-[0-9]+"}, []string{"acme-2", "acme-1"}, true},
		{"allow", entry.HeaderPermission{Contains: "acme"}, []string{"acme", "evil"}, false},
		{"allow", entry.HeaderPermission{Exact: "guest", Invert: true}, []string{"admin", "guest"}, false},
		{"allow", entry.HeaderPermission{Exact: "guest", Invert: true}, []string{"admin", "user"}, true},
	} {
		c.form.Name = "x-role"
		p, err := Permissions([]*entry.Permission{{Action: c.action, HTTP: &entry.HTTPPermission{
			Header: []entry.HeaderPermission{c.form}}}}, false)
		require.NoError(t, err)
		r := httptest.NewRequest("GET", "/", nil)
		r.Header["X-Role"] = c.values
		counts := &p[0].sure
		if c.action == "deny" {
			counts = &p[0].maybe
		}
		require.Equal(t, c.want, counts.fit(&subject{Request: r, path: "/"}), "%+v", c)
	}
}

// A permission that denies fits all that some service takes for the path. One that allows fits what all services do.
func TestSpellings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		form        entry.HTTPPermission
		path        string
		sure, maybe bool
	}{
		{entry.HTTPPermission{PathExact: "/a/b"}, "/a/b", true, true},
		{entry.HTTPPermission{PathExact: "/a/b"}, "/A/b", false, true},
		{entry.HTTPPermission{PathExact: "/a/b"}, "/a%2fb", false, true},
		{entry.HTTPPermission{PathExact: "/a/b"}, "/;/a;x=1//b;y", false, true},
		{entry.HTTPPermission{PathExact: "/a/b"}, "/a/b/", false, false},
		{entry.HTTPPermission{PathExact: "/a/b"}, "//host/a/b", false, true},
		{entry.HTTPPermission{PathPrefix: "/a"}, "//host/b/a", false, false},
		{entry.HTTPPermission{PathExact: "/"}, "//host", false, true},
		{entry.HTTPPermission{PathPrefix: "//a"}, "//a/b", false, true},
		{entry.HTTPPermission{PathPrefix: "/a/"}, "/a//b%2Fc", true, true},
		{entry.HTTPPermission{PathPrefix: "/a b"}, "/a%20bc", true, true},
		{entry.HTTPPermission{PathPrefix: "/a%20b"}, "/a%20bc", true, true},
		{entry.HTTPPermission{PathExact: "/a%2Fb"}, "/a%2fb", true, true},
		{entry.HTTPPermission{PathExact: "/a%2Fb"}, "/a/b", false, true},
		{entry.HTTPPermission{PathExact: "/v:x"}, "/v%3Ax", true, true},
		{entry.HTTPPermission{PathExact: "/é"}, "/%c3%A9", true, true},
		{entry.HTTPPermission{PathRegex: "/a/[^/]+"}, "/a/b%2Fc", false, true},
		{entry.HTTPPermission{PathRegex: "/a/[^/]+"}, "/a/b%5Cc", false, true},
		{entry.HTTPPermission{PathRegex: "/a/[^/]+"}, "/a/b%20%e2%82%ac", true, true},
		{entry.HTTPPermission{PathRegex: "/a/[^/]*/b"}, "/a//b", false, true},
		{entry.HTTPPermission{PathRegex: "/a/.*"}, "/a//b", true, true},
		{entry.HTTPPermission{PathRegex: "^/(a|b){2}(?i)C?$"}, "/ab%63", true, true},
	} {
		for _, action := range []string{"allow", "deny"} {
			all, err := Permissions([]*entry.Permission{{Action: action, HTTP: &c.form}}, false)
			require.NoError(t, err)
			r := httptest.NewRequest("GET", c.path, nil)
			Normalize(r)
			at := &subject{Request: r, path: r.URL.EscapedPath()}
			at.ambiguous = ambiguous(at.path)
			require.False(t, all[0].maybe.fit(at), "%+v", c)
			require.Equal(t, []bool{c.sure, c.maybe}, []bool{all[1].sure.fit(at), all[1].maybe.fit(at)}, "%+v", c)
		}
	}
}

// In doubt, the permissions behind have to allow a request, too, and its tokens are needed in any case.
func TestDoubt(t *testing.T) {
	t.Parallel()
	on := func(action, prefix string, token bool) *entry.Permission {
		p := &entry.Permission{Action: action, HTTP: &entry.HTTPPermission{PathPrefix: prefix}}
		if token {
			p.JWT = &entry.JWTRequirement{Providers: []*entry.JWTSource{{Name: "idp"}}}
		}
		return p
	}
	for _, c := range []struct {
		permissions []*entry.Permission
		allowed     bool
		tokens      int
	}{
		{[]*entry.Permission{on("allow", "/a/b", false)}, false, 0},
		{[]*entry.Permission{on("allow", "/a/b", false), on("allow", "/", false)}, true, 0},
		{[]*entry.Permission{on("allow", "/a/b", true), on("allow", "/", false)}, true, 1},
		{[]*entry.Permission{on("allow", "/a/b", false), on("deny", "/", false)}, false, 0},
		{[]*entry.Permission{on("deny", "/a/b", false), on("allow", "/", false)}, false, 0},
		{[]*entry.Permission{on("deny", "/b", false), on("allow", "/", false)}, true, 0},
	} {
		r, err := NewRules("api", state.Access{Intentions: []state.Intention{{Source: entry.Source{Name: "web",
			Permissions: c.permissions}}}})
		require.NoError(t, err)
		a := r.Request(Caller{Service: "web"}, httptest.NewRequest("GET", "/a%2Fb", nil))
		require.Equal(t, c.allowed, a.Allowed, a.Why)
		require.Len(t, a.JWT, c.tokens, a.Why)
	}
}

// A real Envoy writes these paths like that.
func TestNormalize(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{
		"/a/b": "/a/b", "/a%2fb%5C": "/a%2fb%5C", "/a/./b/": "/a/b/", "/a/%2e%2E/b": "/b", "/..": "/", "//a": "//a",
		"/.":         "/",
		"/a//b/../c": "/a//c", "/a/.": "/a/", "/a/b/..": "/a/", "/a/..%2fb": "/a/..%2fb", "/a/%2e%2e%2fb": "/a/..%2fb",
		"/a/..;/b": "/b", "/a/..;x=1/b": "/b", "/a/b;x/..c;": "/a/b;x/..c;", "/a/.;x/b": "/a/b",
		"/a/%2e%2e;x/b": "/a/..;x/b", "*": "*",
		"/%7e%2d%5f%41%5a%30": "/~-_AZ0", "/%2561%20%3a": "/%2561%20%3a", "/a.b/.c": "/a.b/.c", "/a?b=%61/../c": "/a",
	} {
		u, err := url.ParseRequestURI(given)
		require.NoError(t, err)
		r := &http.Request{URL: u}
		Normalize(r)
		require.Equal(t, want, r.URL.EscapedPath(), given)
	}
}

// entries are configuration entries by kind and name.
type entries map[[2]string]entry.Entry

func (e entries) Entry(kind, name string) entry.Entry { return e[[2]string{kind, name}] }
func (entries) All(string) []entry.Entry              { return nil }
func (entries) Users(string) []string                 { return nil }

func TestRoutes(t *testing.T) {
	t.Parallel()
	match := func(h entry.HTTPMatch) *entry.RouteMatch { return &entry.RouteMatch{HTTP: &h} }
	e := entries{
		{"proxy-defaults", "global"}: &entry.ProxyDefaults{Config: map[string]any{"protocol": "http"}},
		{"service-router", "web"}: &entry.ServiceRouter{Routes: []entry.Route{
			{Match: match(entry.HTTPMatch{PathPrefix: "/Admin", CaseInsensitive: true, Methods: []string{"GET"},
				Header:     []entry.HTTPHeader{{Name: "x-debug", Prefix: "1"}, {Name: "x-off", Present: true, Invert: true}},
				QueryParam: []entry.QueryParam{{Name: "q", Regex: "[0-9]+"}}}),
				Destination: &entry.RouteDestination{Service: "admin", PrefixRewrite: "/",
					RequestHeaders: &entry.HeaderModifiers{Add: map[string]string{"x-a": "2"}, Remove: []string{"x-debug"}}}},
			{Match: match(entry.HTTPMatch{PathExact: "/exact"}), Destination: &entry.RouteDestination{Service: "exact"}},
		}},
		{"service-splitter", "web"}: &entry.ServiceSplitter{Head: entry.Head{Name: "web"}, Splits: []entry.Split{
			{Weight: 90, Service: "web"}, {Weight: 10, Service: "canary",
				ResponseHeaders: &entry.HeaderModifiers{Set: map[string]string{"x-version": "canary"}}}}},
	}
	c, err := entry.Compile(e, "web", entry.ChainOptions{Datacenter: "dc1"})
	require.NoError(t, err)
	chain, err := NewChain(c)
	require.NoError(t, err)
	_, ok := chain.Plain()
	require.False(t, ok, "connections without requests cannot be routed")
	for _, k := range []struct {
		path, debug string
		roll        float64
		to, rewrite string
	}{
		{"/admin/x?q=12", "1", 0, "admin", "/x"},
		{"/admin?q=12", "1", 0, "admin", "/"},
		{"/admin//evil/x?q=12", "1", 0, "admin", "/evil/x"},
		{"/admin/x?q=12", "2", 0, "web", "/admin/x"},
		{"/admin/x?q=a", "1", 0, "web", "/admin/x"},
		{"/exact", "", 0, "exact", "/exact"},
		{"/exact/x", "", 0.89, "web", "/exact/x"},
		{"/", "", 0.91, "canary", "/"},
		{"/", "", 1, "canary", "/"},
	} {
		r := httptest.NewRequest("GET", k.path, nil)
		if k.debug != "" {
			r.Header.Set("X-Debug", k.debug)
		}
		w, ok := chain.Route(r, k.roll)
		require.True(t, ok)
		require.Equal(t, k.to, c.Targets[w.Resolver.Resolver.Target].Service, "%+v", k)
		w.Rewrite(r)
		w.Request(r.Header)
		require.Equal(t, k.rewrite, r.URL.Path)
		require.Empty(t, r.URL.Host)
		require.Equal(t, k.to == "admin", r.Header.Get("X-A") == "2" && r.Header.Get("X-Debug") == "")
		answer := http.Header{}
		w.Response(answer)
		require.Equal(t, k.to == "canary", answer.Get("X-Version") == "canary")
	}
}
