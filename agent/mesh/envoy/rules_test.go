//lint:file-ignore SA1019 Consul sends Metadata, which old Envoys know, too

package envoy

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	rbac "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// request is what Envoy's rules look at.
type request struct {
	source, path, method string
	peer                 string            // the cluster of the source; empty: this one
	roles                map[string]string // the role in the token of each provider
}

// means is what intentions mean: the first one that concerns the source counts, and in it the first permission that
// fits.
func means(a state.Access, r *request) bool {
	has := func(j *entry.JWTRequirement) bool {
		return j == nil || slices.ContainsFunc(j.Providers, func(s *entry.JWTSource) bool {
			role, there := r.roles[s.Name]
			return there && (len(s.VerifyClaims) == 0 || s.VerifyClaims[0].Value == role)
		})
	}
	for _, in := range a.Intentions {
		if in.Peer != r.peer || in.Name != "*" && in.Name != r.source {
			continue
		}
		if len(in.Permissions) == 0 {
			return in.Action == "allow" && has(in.JWT)
		}
		for _, p := range in.Permissions {
			if strings.HasPrefix(r.path, p.HTTP.PathPrefix) && (len(p.HTTP.Methods) == 0 || p.HTTP.Methods[0] == r.method) {
				return p.Action == "allow" && has(p.JWT) && has(in.JWT)
			}
		}
		return a.DefaultAllow && has(in.JWT)
	}
	return a.DefaultAllow
}

// connects is what they mean without HTTP: there are no requests to look at, and no tokens.
func connects(a state.Access, r *request) bool {
	for _, in := range a.Intentions {
		if in.Peer == r.peer && (in.Name == "*" || in.Name == r.source) {
			return in.Action == "allow" && in.JWT == nil
		}
	}
	return a.DefaultAllow
}

// allowed is what Envoy makes of rules.
func allowed(rules *rbac.RBAC, r *request) bool {
	for _, p := range rules.Policies {
		if slices.ContainsFunc(p.Permissions, r.fits) && slices.ContainsFunc(p.Principals, r.is) {
			return rules.Action == rbac.RBAC_ALLOW
		}
	}
	return rules.Action == rbac.RBAC_DENY
}

func all[T any](list []T, f func(T) bool) bool {
	return !slices.ContainsFunc(list, func(v T) bool { return !f(v) })
}

func (r *request) is(p *rbac.Principal) bool {
	switch p := p.Identifier.(type) {
	case *rbac.Principal_AndIds:
		return all(p.AndIds.Ids, r.is)
	case *rbac.Principal_OrIds:
		return slices.ContainsFunc(p.OrIds.Ids, r.is)
	case *rbac.Principal_NotId:
		return !r.is(p.NotId)
	case *rbac.Principal_Authenticated_:
		pattern := p.Authenticated.PrincipalName.GetSafeRegex().Regex
		return regexp.MustCompile(pattern).MatchString("spiffe://" + r.peer + "td/ns/default/dc/dc1/svc/" + r.source)
	}
	panic(p.String())
}

func (r *request) fits(p *rbac.Permission) bool {
	switch p := p.Rule.(type) {
	case *rbac.Permission_Any:
		return true
	case *rbac.Permission_AndRules:
		return all(p.AndRules.Rules, r.fits)
	case *rbac.Permission_OrRules:
		return slices.ContainsFunc(p.OrRules.Rules, r.fits)
	case *rbac.Permission_NotRule:
		return !r.fits(p.NotRule)
	case *rbac.Permission_UrlPath:
		m := p.UrlPath.GetPath()
		return m.GetSafeRegex() == nil && strings.HasPrefix(r.path, m.GetPrefix()) || fitsWhole(m, r.path)
	case *rbac.Permission_Header:
		return fitsWhole(p.Header.GetStringMatch(), r.method)
	case *rbac.Permission_Metadata:
		return r.says(p.Metadata)
	}
	panic(p.String())
}

func fitsWhole(m *matcher.StringMatcher, text string) bool {
	return m.GetSafeRegex() != nil && regexp.MustCompile("^(?:"+m.GetSafeRegex().Regex+")$").MatchString(text)
}

// says tells what Envoy knows of the tokens: all of them are good, and at the first place.
func (r *request) says(m *matcher.MetadataMatcher) bool {
	provider, _ := strings.CutPrefix(m.Path[0].GetKey(), "jwt_payload_")
	role, there := r.roles[provider]
	switch want := m.Value.GetStringMatch().GetExact(); {
	case m.Value.GetPresentMatch():
		return there
	case m.Path[1].GetKey() == "iss":
		return there && want == "issuer of "+provider
	default:
		return there && want == role
	}
}

// The rules for a long list are nested. In them too, the first permission that fits decides.
func TestLongListsOfPermissions(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		path := rapid.Map(rapid.IntRange(10, 99), func(n int) string { return "/" + strconv.Itoa(n) })
		permission := rapid.Custom(func(t *rapid.T) *entry.Permission {
			return &entry.Permission{Action: rapid.SampledFrom([]string{"allow", "deny"}).Draw(t, "action"),
				HTTP: &entry.HTTPPermission{PathPrefix: path.Draw(t, "path")}}
		})
		in := state.Intention{Source: entry.Source{Name: "web",
			Permissions: rapid.SliceOfN(permission, 2*maxFlatSteps+2, 5*maxFlatSteps).Draw(t, "permissions")}}
		a := state.Access{DefaultAllow: rapid.Bool().Draw(t, "default"), Intentions: []state.Intention{in}}
		rules, _ := (&builder{Proxy: &state.Proxy{TrustDomain: "td"}}).rules(a, true)
		r := &request{source: "web", method: "GET", path: in.Permissions[len(in.Permissions)-1].HTTP.PathPrefix}
		require.Equal(t, means(a, r), allowed(rules, r))
	})
}

// Envoy decides about all requests as the intentions say.
func TestRulesMeanTheIntentions(t *testing.T) {
	t.Parallel()
	providers := map[string]*entry.JWTProvider{}
	for _, name := range []string{"a", "b"} {
		providers[name] = &entry.JWTProvider{Head: entry.Head{Name: name}, Issuer: "issuer of " + name}
	}
	token := rapid.Custom(func(t *rapid.T) *entry.JWTRequirement {
		j := &entry.JWTRequirement{}
		for _, name := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "b"}), 0, 2, rapid.ID).Draw(t,
			"providers") {
			s := &entry.JWTSource{Name: name}
			if rapid.Bool().Draw(t, "claim") {
				s.VerifyClaims = []*entry.JWTClaim{{Path: []string{"role"}, Value: "admin"}}
			}
			j.Providers = append(j.Providers, s)
		}
		if len(j.Providers) == 0 {
			return nil
		}
		return j
	})
	action, peer := rapid.SampledFrom([]string{"allow", "deny"}), rapid.SampledFrom([]string{"", "east"})
	permission := rapid.Custom(func(t *rapid.T) *entry.Permission {
		h := &entry.HTTPPermission{PathPrefix: rapid.SampledFrom([]string{"/", "/a", "/a/b"}).Draw(t, "path")}
		if rapid.Bool().Draw(t, "any method") {
			h.Methods = []string{"GET"}
		}
		return &entry.Permission{Action: action.Draw(t, "action"), HTTP: h, JWT: token.Draw(t, "token")}
	})
	intention := rapid.Custom(func(t *rapid.T) state.Intention {
		in := state.Intention{JWT: token.Draw(t, "token")}
		in.Name = rapid.SampledFrom([]string{"web", "api", "db", "*"}).Draw(t, "source")
		in.Peer = peer.Draw(t, "peer")
		if in.Permissions = rapid.SliceOfN(permission, 0, 3).Draw(t, "permissions"); len(in.Permissions) == 0 {
			in.Action = action.Draw(t, "action")
		}
		return in
	})
	rapid.Check(t, func(t *rapid.T) {
		a := state.Access{DefaultAllow: rapid.Bool().Draw(t, "default"), Intentions: rapid.SliceOfNDistinct(intention, 0, 5,
			func(in state.Intention) [2]string { return [2]string{in.Name, in.Peer} }).Draw(t, "intentions")}
		b := &builder{Proxy: &state.Proxy{TrustDomain: "td", JWTProviders: providers,
			Peers: map[string]*catalog.Trust{"east": {Peer: "east", Domain: "easttd"}}}}
		rules, _ := b.rules(a, true)
		r := &request{source: rapid.SampledFrom([]string{"web", "api", "other"}).Draw(t, "from"),
			peer:   peer.Draw(t, "its cluster"),
			path:   rapid.SampledFrom([]string{"/", "/a", "/a/b", "/c"}).Draw(t, "to"),
			method: rapid.SampledFrom([]string{"GET", "PUT"}).Draw(t, "method"),
			roles: rapid.MapOfN(rapid.SampledFrom([]string{"a", "b"}), rapid.SampledFrom([]string{"admin", "user"}), 0, 2).
				Draw(t, "tokens")}
		require.Equal(t, means(a, r), allowed(rules, r), "%v", rules)
		rules, _ = b.rules(a, false)
		require.Equal(t, connects(a, r), allowed(rules, r), "%v", rules)
	})
}
