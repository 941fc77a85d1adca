package envoy

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rbac "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	metadata "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_to_metadata/v3"
	jwt "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	hcm "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

const tokenFilter = "envoy.filters.http.jwt_authn"

// payload is where the filter puts what a provider's tokens say, for the rules behind it. Tokens at further places than
// the first one have a number.
func payload(provider string, place int) string {
	if place > 0 {
		provider += "/" + strconv.Itoa(place)
	}
	return "jwt_payload_" + provider
}

// failure is where the filter says that a token of the provider is wrong.
func failure(provider string) string { return "jwt_failure_" + provider }

// again is where a filter says that a place has several tokens.
func again(provider string, place int) string { return "again_" + payload(provider, place) }

// keysCluster is the cluster of the web server with a provider's keys.
func keysCluster(provider string) string { return "jwks_cluster_" + provider }

// providersOf are the providers whose tokens intentions ask for, in the order in which they name them.
func (b *builder) providersOf(a state.Access) (all []*entry.JWTProvider) {
	add := func(j *entry.JWTRequirement) {
		if j == nil {
			return
		}
		for _, s := range j.Providers {
			p := b.JWTProviders[s.Name]
			if p != nil && !slices.ContainsFunc(all, func(had *entry.JWTProvider) bool { return had.Name == p.Name }) {
				all = append(all, p)
			}
		}
	}
	for _, in := range a.Intentions {
		add(in.JWT)
	}
	for _, in := range a.Intentions {
		for _, p := range in.Permissions {
			add(p.JWT)
		}
	}
	return all
}

// unreadable tells why Envoy would refuse a listener with keys that are in the entry itself.
func unreadable(k *entry.JSONWebKeySet) error {
	if k == nil || k.Local == nil || k.Local.Filename != "" {
		return nil
	}
	set, err := base64.StdEncoding.DecodeString(k.Local.JWKS)
	if err == nil {
		_, err = decide.Keys(set)
	}
	return err
}

// tokens checks the tokens of requests, but refuses none: the rules behind it decide which requests need one. Each
// provider has a filter of its own, because one with several takes the keys of the first one with the same issuer. What
// is in hide comes after the rules.
func (b *builder) tokens(a state.Access) (read, hide []*hcm.HttpFilter) {
	providers := b.providersOf(a)
	if f := b.counter(providers); f != nil {
		read = append(read, f)
	}
	for n, p := range providers {
		if !b.strict && b.note(unreadable(p.JSONWebKeySet), "the keys of jwt-provider %q", p.Name) {
			continue // the rules refuse what wants its tokens; operators may add keys later
		}
		all := places(p)
		for i := range all[1:] { // a token there must not hide behind the one that counts in the end
			one := b.provider(p, all[i+1])
			one.Forward, one.PayloadInMetadata = true, payload(p.Name, i+1)
			read = append(read, b.reader(p.Name, one))
		}
		one := b.provider(p, all...)
		if !one.Forward && needed(p, providers[n+1:], a) {
			hide = append(hide, b.reader(p.Name, b.provider(p, all...)))
			one.Forward = true
		}
		one.PayloadInMetadata, one.FailedStatusInMetadata = payload(p.Name, 0), failure(p.Name)
		if f := p.Forwarding; f != nil {
			one.ForwardPayloadHeader, one.PadForwardPayloadHeader = f.HeaderName, f.PadForwardPayloadHeader
		}
		read = append(read, b.reader(p.Name, one))
	}
	return read, hide
}

// needed tells whether later providers or permissions look where a provider has its tokens. A cookie stays there
// anyway.
func needed(p *entry.JWTProvider, later []*entry.JWTProvider, a state.Access) bool {
	looked := map[string]bool{}
	place := func(l *entry.JWTLocation) string {
		switch {
		case l.Header != nil:
			return strings.ToLower(l.Header.Name)
		case l.QueryParam != nil:
			return "?" + l.QueryParam.Name
		}
		return ""
	}
	for _, next := range later {
		for _, l := range places(next) {
			looked[place(l)] = true
		}
	}
	for _, in := range a.Intentions {
		for _, permission := range in.Permissions {
			if permission.HTTP == nil {
				continue
			}
			for _, h := range permission.HTTP.Header {
				looked[strings.ToLower(h.Name)] = true
			}
		}
	}
	return slices.ContainsFunc(places(p), func(l *entry.JWTLocation) bool { return place(l) != "" && looked[place(l)] })
}

// reader is a filter for the tokens of one provider.
func (b *builder) reader(name string, p *jwt.JwtProvider) *hcm.HttpFilter {
	optional := &jwt.JwtRequirement{RequiresType: &jwt.JwtRequirement_RequiresAny{
		RequiresAny: &jwt.JwtRequirementOrList{Requirements: []*jwt.JwtRequirement{
			{RequiresType: &jwt.JwtRequirement_ProviderName{ProviderName: name}},
			{RequiresType: &jwt.JwtRequirement_AllowMissingOrFailed{AllowMissingOrFailed: &emptypb.Empty{}}}}}}}
	return b.filter(tokenFilter, &jwt.JwtAuthentication{Providers: map[string]*jwt.JwtProvider{name: p},
		Rules: []*jwt.RequirementRule{{Match: anyRequest(),
			RequirementType: &jwt.RequirementRule_Requires{Requires: optional}}}})
}

// counter is a filter that tells whether a place has more tokens than the first one, which is all that Envoy reads. It
// returns nil if there is no such place.
func (b *builder) counter(all []*entry.JWTProvider) *hcm.HttpFilter {
	var rules []*metadata.Config_Rule
	for _, p := range all {
		for i, l := range places(p) {
			header, twice := "", ""
			switch {
			case l.Cookie != nil:
				name := `[ \t]*` + regexp.QuoteMeta(l.Cookie.Name) + `[ \t]*=.*`
				header, twice = "cookie", `(?:.*[;,])?`+name+`([;,])`+name
			case l.QueryParam != nil:
				name := spelled(l.QueryParam.Name) + "=.*"
				header, twice = ":path", `.*[?&]`+name+`(&)`+name
			case strings.EqualFold(l.Header.Name, "Authorization"): // Envoy joins its lines into one wrong token
				continue
			case repeatable(p, l):
				token := ".*" + regexp.QuoteMeta(l.Header.ValuePrefix) + ".*"
				header, twice = l.Header.Name, token+"(,)"+token
			default:
				header, twice = l.Header.Name, ".*(,).*"
			}
			rules = append(rules, &metadata.Config_Rule{Header: header, OnHeaderPresent: &metadata.Config_KeyValuePair{
				MetadataNamespace: tokenFilter, Key: again(p.Name, i), RegexValueRewrite: &matcher.RegexMatchAndSubstitute{
					Pattern: regex("^(?:" + twice + "|.*)$"), Substitution: `\1`}}}) // an empty text is left out
		}
	}
	if len(rules) == 0 {
		return nil
	}
	return b.filter("envoy.filters.http.header_to_metadata", &metadata.Config{RequestRules: rules})
}

// repeatable tells whether a place may have several tokens if no claims are asked for. Envoy verifies all tokens in a
// header, but tells the rules only the claims of the first one.
func repeatable(p *entry.JWTProvider, l *entry.JWTLocation) bool {
	return l.Header != nil && (l.Header.ValuePrefix == "" || !decide.Forwards(p))
}

// spelled is an expression for the name of a parameter, of which any letter may be encoded.
func spelled(name string) string {
	var b strings.Builder
	for i := range len(name) {
		fmt.Fprintf(&b, "(?:%s|%%(?i:%02x))", regexp.QuoteMeta(name[i:i+1]), name[i])
	}
	return b.String()
}

// places are where the tokens of a provider may be. If there are several, Envoy lets the first one count in the end.
func places(p *entry.JWTProvider) []*entry.JWTLocation {
	rank := func(l *entry.JWTLocation) (kind int, name string) {
		switch {
		case l.Header != nil:
			return 0, strings.ToLower(l.Header.Name) + l.Header.ValuePrefix
		case l.QueryParam != nil:
			return 1, l.QueryParam.Name
		}
		return 2, l.Cookie.Name
	}
	all := slices.Clone(decide.Places(p))
	slices.SortStableFunc(all, func(a, b *entry.JWTLocation) int {
		x, before := rank(a)
		y, after := rank(b)
		return cmp.Or(x-y, strings.Compare(before, after))
	})
	return all
}

// provider checks the tokens of a provider at some places.
func (b *builder) provider(p *entry.JWTProvider, at ...*entry.JWTLocation) *jwt.JwtProvider {
	out := &jwt.JwtProvider{Issuer: p.Issuer, Audiences: p.Audiences, ClockSkewSeconds: uint32(max(1, p.ClockSkewSeconds))}
	for _, l := range at {
		switch {
		case l.Header != nil:
			out.FromHeaders = append(out.FromHeaders, &jwt.JwtHeader{Name: l.Header.Name, ValuePrefix: l.Header.ValuePrefix})
			out.Forward = out.Forward || l.Header.Forward
		case l.QueryParam != nil:
			out.FromParams = append(out.FromParams, l.QueryParam.Name)
		case l.Cookie != nil:
			out.FromCookies = append(out.FromCookies, l.Cookie.Name)
		}
	}
	if c := p.CacheConfig; c != nil {
		out.JwtCacheConfig = &jwt.JwtCacheConfig{JwtCacheSize: uint32(max(0, c.Size))}
	}
	switch k := p.JSONWebKeySet; {
	case k == nil:
	case k.Local != nil && k.Local.Filename != "":
		out.JwksSourceSpecifier = &jwt.JwtProvider_LocalJwks{LocalJwks: file(k.Local.Filename)}
	case k.Local != nil:
		keys, _ := base64.StdEncoding.DecodeString(k.Local.JWKS)
		out.JwksSourceSpecifier = &jwt.JwtProvider_LocalJwks{LocalJwks: inline(string(keys))}
	case k.Remote != nil:
		out.JwksSourceSpecifier = &jwt.JwtProvider_RemoteJwks{RemoteJwks: remoteKeys(p.Name, k.Remote)}
	}
	return out
}

func remoteKeys(provider string, r *entry.RemoteJWKS) *jwt.RemoteJwks {
	out := &jwt.RemoteJwks{AsyncFetch: &jwt.JwksAsyncFetch{FastListener: r.FetchAsynchronously},
		CacheDuration: durationpb.New(decide.KeysAge(r)),
		HttpUri: &core.HttpUri{Uri: r.URI, Timeout: durationpb.New(decide.KeysTimeout(r)),
			HttpUpstreamType: &core.HttpUri_Cluster{Cluster: keysCluster(provider)}}}
	if r.RetryPolicy != nil {
		out.RetryPolicy = &core.RetryPolicy{NumRetries: wrapperspb.UInt32(uint32(max(0, r.RetryPolicy.NumRetries)))}
		if pause := r.RetryPolicy.RetryPolicyBackOff; pause != nil {
			out.RetryPolicy.RetryBackOff = backOff(pause.BaseInterval, pause.MaxInterval)
		}
	}
	return out
}

// tokenRule matches requests that have a token.
func (r *ruler) tokenRule(j *entry.JWTRequirement) *rbac.Permission {
	any := []*rbac.Permission{}
	for _, s := range j.Providers {
		if p := r.JWTProviders[s.Name]; p != nil { // a name may have other letters than that of the entry
			any = append(any, everyOf(append(r.claims(p, s.VerifyClaims, 0), r.others(p, s.VerifyClaims)...)...))
		}
	}
	if len(any) == 0 {
		return not(anything())
	}
	return anyOf(any...)
}

// others has the same asked of all further tokens of the provider, because nobody knows which one the service reads.
func (r *ruler) others(p *entry.JWTProvider, claims []*entry.JWTClaim) []*rbac.Permission {
	rules := []*rbac.Permission{not(r.says(nil, failure(p.Name)))}
	for i, l := range places(p) {
		if len(claims) > 0 || !repeatable(p, l) {
			rules = append(rules, not(r.says(nil, again(p.Name, i))))
		}
		if i > 0 {
			rules = append(rules, anyOf(not(r.says(nil, payload(p.Name, i))), everyOf(r.claims(p, claims, i)...)))
		}
	}
	return rules
}

// claims are what the token of a provider must say: who issued it, and the values that an intention asks for.
func (r *ruler) claims(p *entry.JWTProvider, claims []*entry.JWTClaim, place int) []*rbac.Permission {
	at := payload(p.Name, place)
	rules := []*rbac.Permission{r.says(nil, at)} // any token of the provider has a payload
	if p.Issuer != "" {
		rules[0] = r.says(text(p.Issuer), at, "iss")
	}
	zero := &matcher.ValueMatcher{MatchPattern: &matcher.ValueMatcher_DoubleMatch{DoubleMatch: &matcher.DoubleMatcher{
		MatchPattern: &matcher.DoubleMatcher_Exact{}}}}
	rules = append(rules, not(r.says(zero, at, "exp"))) // Envoy takes that for no end
	for _, c := range claims {
		path := append([]string{at}, c.Path...)
		list := &matcher.ValueMatcher{MatchPattern: &matcher.ValueMatcher_ListMatch{ListMatch: &matcher.ListMatcher{
			MatchPattern: &matcher.ListMatcher_OneOf{OneOf: text(c.Value)}}}}
		rules = append(rules, anyOf(r.says(text(c.Value), path...), r.says(list, path...)))
	}
	return rules
}

func text(value string) *matcher.ValueMatcher {
	return &matcher.ValueMatcher{MatchPattern: &matcher.ValueMatcher_StringMatch{StringMatch: exactly(value)}}
}

// says matches requests with a value at a path in what the filters for tokens say; nil: any value.
func (r *ruler) says(value *matcher.ValueMatcher, path ...string) *rbac.Permission {
	return r.metadata(tokenFilter, value, path...)
}

// metadata matches requests with a value at a path in what a filter says; nil: any value.
func (r *ruler) metadata(filter string, value *matcher.ValueMatcher, path ...string) *rbac.Permission {
	if value == nil {
		value = &matcher.ValueMatcher{MatchPattern: &matcher.ValueMatcher_PresentMatch{PresentMatch: true}}
	}
	m := &matcher.MetadataMatcher{Filter: filter, Value: value}
	for _, key := range path {
		m.Path = append(m.Path, &matcher.MetadataMatcher_PathSegment{
			Segment: &matcher.MetadataMatcher_PathSegment_Key{Key: key}})
	}
	if r.RecentEnvoy {
		return &rbac.Permission{Rule: &rbac.Permission_SourcedMetadata{
			SourcedMetadata: &rbac.SourcedMetadata{MetadataMatcher: m}}}
	}
	//lint:ignore SA1019 Envoys before 1.36 do not know the field that replaces it
	return &rbac.Permission{Rule: &rbac.Permission_Metadata{Metadata: m}}
}

// backOff is the pause between retries. 0 means "not set": the first pause is then a second, or the longest one.
func backOff(first, longest time.Duration) *core.BackoffStrategy {
	s, first := &core.BackoffStrategy{}, max(cmp.Or(first, time.Second), time.Millisecond)
	if longest > 0 {
		longest = max(longest, time.Millisecond)
		first, s.MaxInterval = min(first, longest), durationpb.New(longest)
	}
	s.BaseInterval = durationpb.New(first)
	return s
}
