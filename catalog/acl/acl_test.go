package acl_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
	"concord/catalog/acl/policy"
	"concord/internal/field"
)

func parse(t *testing.T, text string) *acl.Rules {
	t.Helper()
	r, err := policy.Parse(text)
	require.NoError(t, err, text)
	return r
}

// Which rule counts, and what it grants. The policies of a token are apart, so that none can hide another's rule.
func TestAllows(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		policies []string
		open     bool
		name     string // of each of these needs
		allowed  string
		denied   string
	}{
		{nil, false, "a", "", "acl:read key:read key:list key:write operator:read mesh:read service:read intentions:read"},
		{nil, true, "a", "key:list key:write operator:write mesh:write intentions:write", "acl:read acl:write"},
		{[]string{`key "a" { policy = "read" }`}, false, "a", "key:read", "key:list key:write session:read"},
		{[]string{`key "a" { policy = "list" }`}, false, "a", "key:read key:list", "key:write"},
		{[]string{`key "a" { policy = "write" }`}, false, "a", "key:read key:list key:write", ""},
		{[]string{`key "a" { policy = "write" }`}, false, "ab", "", "key:read"},
		{[]string{`key_prefix "a" { policy = "write" }`}, false, "ab", "key:write", ""},
		{[]string{`key_prefix "a" { policy = "write" }`}, false, "b", "", "key:read"},
		{[]string{`key_prefix "a" { policy = "write" }`, `key_prefix "ab" { policy = "read" }`}, false, "abc", "key:read",
			"key:write"},
		{[]string{`key_prefix "a" { policy = "deny" }`, `key "a" { policy = "write" }`}, false, "a", "key:write", ""},
		{[]string{`key "a" { policy = "read" }`, `key "a" { policy = "list" }`}, false, "a", "key:list", "key:write"},
		{[]string{`key "a" { policy = "write" }`, `key "a" { policy = "list" }`}, false, "a", "key:write", ""},
		{[]string{`key "a" { policy = "write" }`, `key "a" { policy = "deny" }`}, true, "a", "", "key:read key:write"},
		{[]string{`operator = "write"`}, false, "", "operator:write mesh:write peering:write", "acl:read keyring:read"},
		{[]string{`operator = "write"`, `mesh = "read"`}, false, "", "mesh:read peering:write", "mesh:write"},
		{[]string{`acl = "read"`}, false, "", "acl:read", "acl:write"},
		{[]string{`service "a" { policy = "write" }`}, false, "a", "intentions:read", "intentions:write"},
		{[]string{`service "a" { policy = "deny" intentions = "write" }`}, false, "a", "intentions:write", "service:read"},
		{[]string{`service "a" { policy = "deny" }`}, true, "a", "", "intentions:read"},
	} {
		var rules []*acl.Rules
		for _, text := range c.policies {
			rules = append(rules, parse(t, text))
		}
		a := acl.NewAuthorizer(c.open, rules...)
		for text, want := range map[string]bool{c.allowed: true, c.denied: false} {
			for _, need := range strings.Fields(text) {
				kind, access, _ := strings.Cut(need, ":")
				n := acl.Need{Resource: acl.Resource(kind), Access: acl.Access(access)}
				require.Equal(t, need, n.String())
				require.Equal(t, want, a.Allows(n, c.name), "%v open=%v: %s on %q", c.policies, c.open, need, c.name)
			}
		}
	}
}

// The built-in rules grant what their texts say, which is what users see.
func TestBuiltinRules(t *testing.T) {
	t.Parallel()
	for _, b := range acl.Builtins {
		require.Equal(t, parse(t, b.Text), b.Rules, b.Name)
	}
	for _, template := range acl.Templates {
		require.Same(t, template, acl.FindTemplate(template.Name))
		require.Equal(t, parse(t, template.Render("web")), template.Rules("web"), template.Name)
		require.Equal(t, template.Schema != "", template.Render("web") != template.Text, template.Name)
	}
	require.Nil(t, acl.FindTemplate("builtin/other"))
}

func TestNamesOfTemplates(t *testing.T) {
	t.Parallel()
	service, dns := acl.FindTemplate(acl.ServiceTemplate), acl.FindTemplate("builtin/dns")
	for name, good := range map[string]bool{"a": true, "web-1_b": true, strings.Repeat("a", 256): true,
		strings.Repeat("a", 257): false, "": false, "Web": false, "-web": false, "web-": false, "a b": false, "a\n": false,
	} {
		require.Equal(t, good, service.Check(name) == nil, "%q", name)
		require.NoError(t, dns.Check(name), "it has no name")
	}
	require.ErrorContains(t, service.Check("A"), `service identity "A" has an invalid name`)
	require.ErrorContains(t, acl.FindTemplate(acl.NodeTemplate).Check("A"), `node identity "A"  has an invalid name`)
}

func TestRulesAsText(t *testing.T) {
	t.Parallel()
	text := `key "a" { policy = "list" }
key_prefix "a" { policy = "deny" }
key "b" { policy = "write" }
operator = "read"
service_prefix "" { policy = "read" intentions = "deny" }
`
	require.Equal(t, text, parse(t, text).String())
}

// A level of a later release must not be taken for another one.
func TestUnknownLevels(t *testing.T) {
	t.Parallel()
	for _, r := range []acl.Rule{{Policy: acl.Denied + 1}, {Policy: acl.MayRead, Intentions: acl.Denied + 1}} {
		rules := acl.NewRules()
		rules.Add(acl.Service, "a", r)
		c := field.Reader(field.Wire, written(rules, field.Wire))
		new(acl.Rules).Fields(c)
		require.ErrorContains(t, c.End(), "unknown level of a permission")
	}
}

// The catalog takes names in any case of letters for the same, so nobody gets around a rule by another spelling.
func TestOtherSpellings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rules string
		open  bool
		name  string
		want  bool
	}{
		{`service "web" { policy = "deny" }`, true, "Web", false},
		{`service "web" { policy = "read" } service_prefix "" { policy = "write" }`, false, "WEB", false},
		{`service_prefix "secret-" { policy = "deny" } service_prefix "" { policy = "write" }`, false, "Secret-a", false},
		{`service "Web" { policy = "write" } service_prefix "" { policy = "read" }`, false, "Web", true},
		{`service "Web" { policy = "write" } service "web" { policy = "deny" }`, false, "Web", true},
		{`service "web" { policy = "write" }`, false, "Web", false},
		{`service "db" { policy = "deny" }`, true, "Web", true},
	} {
		for _, kind := range []acl.Resource{acl.Service, acl.Node, acl.Session, acl.Query, acl.Intentions} {
			rules := strings.ReplaceAll(c.rules, "service", string(kind))
			if kind == acl.Intentions {
				rules = strings.ReplaceAll(c.rules, "policy =", `policy = "read" intentions =`)
			}
			a := acl.NewAuthorizer(c.open, parse(t, rules))
			require.Equal(t, c.want, a.Allows(acl.Need{Resource: kind, Access: acl.Write}, c.name), "%s: %s", c.rules, c.name)
		}
	}
	a := acl.NewAuthorizer(true, parse(t, `key "a" { policy = "deny" }`))
	require.True(t, a.Allows(acl.Need{Resource: acl.Key, Access: acl.Write}, "A"), "another key")
}
