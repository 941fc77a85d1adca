package envoy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	rbac "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcher "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
	"concord/catalog/entry"
	"concord/internal/text/spelling"
)

// Envoy has one list of rules, which either allow or deny. So there are only rules for what differs from the default,
// and each one leaves out what an intention of greater precedence decides.

// rules say which connections or requests a service takes. They need a lineReader for the headers in byLine.
func (b *builder) rules(a state.Access, http bool) (out *rbac.RBAC, byLine []string) {
	r := &ruler{builder: b, http: http, open: a.DefaultAllow, decided: map[decide.Caller]bool{},
		earlier: map[string][]string{}}
	out = &rbac.RBAC{Action: rbac.RBAC_ALLOW}
	if r.open {
		out.Action = rbac.RBAC_DENY
	}
	policies := map[string]*rbac.Policy{}
	var whole []*rbac.Principal // sources of which the rules concern all connections or requests
	if r.strict {
		r.noteAll(decide.Check(a.Intentions))
	}
	a.Intentions = decide.Merge(a.Intentions)
	kept := 0
	for i := range a.Intentions {
		from := r.from(&a.Intentions[i])
		if from == nil {
			continue
		}
		switch parts := r.parts(&a.Intentions[i]); {
		case len(parts) == 0:
			continue
		case len(parts) == 1 && parts[0].GetAny():
			whole = append(whole, from)
		default:
			policies[fmt.Sprintf("consul-intentions-layer7-%d", kept)] = &rbac.Policy{Permissions: parts,
				Principals: []*rbac.Principal{from}}
		}
		kept++
	}
	if len(whole) > 0 {
		policies["consul-intentions-layer4"] = &rbac.Policy{Principals: whole, Permissions: []*rbac.Permission{anything()}}
	}
	if len(policies) > 0 {
		out.Policies = policies
	}
	return out, r.byLine
}

type ruler struct {
	*builder
	http   bool
	open   bool     // what no intention decides is allowed
	byLine []string // the headers of which the rules test each line

	// The sources of the intentions so far, with folded names, and their names as written by their peer.
	decided map[decide.Caller]bool
	earlier map[string][]string
}

// parts are the connections or requests of a source that are treated otherwise than those that no intention decides.
// Without HTTP there are neither requests to look at nor tokens, so an intention that asks for those denies all.
func (r *ruler) parts(in *state.Intention) (parts []*rbac.Permission) {
	single := len(in.Permissions) > 0
	switch denies := !single && in.Action != "allow"; {
	case denies || !r.http && (single || in.JWT.Asks()):
		if r.open {
			parts = []*rbac.Permission{anything()}
		}
		return parts
	case single:
		parts = r.permissions(in)
	case !r.open:
		parts = []*rbac.Permission{anything()}
	}
	if !in.JWT.Asks() {
		return parts
	}
	token := r.tokenRule(in.JWT)
	if r.open {
		return append(parts, not(token))
	}
	for i := range parts {
		parts[i] = everyOf(parts[i], token)
	}
	return parts
}

// from matches the source of an intention, without the sources that an earlier one decides about. It returns nil if
// there are none, or if the source is in another cluster that the proxy does not know. It is called for each
// intention in order.
func (r *ruler) from(in *state.Intention) *rbac.Principal {
	source, earlier := decide.Caller{Service: spelling.Fold(in.Name), Peer: in.Peer}, r.earlier[in.Peer]
	decided := r.decided[source] || r.decided[decide.Caller{Service: "*", Peer: in.Peer}]
	r.decided[source], r.earlier[in.Peer] = true, append(earlier, in.Name)
	if decided {
		return nil
	}
	domain := domainPattern(r.TrustDomain)
	if in.Peer != "" {
		p := r.Peers[in.Peer]
		if p == nil || strings.EqualFold(p.Domain, r.TrustDomain) { // after a restore, its callers would be our own
			return nil
		}
		domain = domainPattern(p.Domain)
	}
	ids := []*rbac.Principal{principal(domain, in.Name)}
	if in.Name == "*" {
		for _, name := range slices.Backward(earlier) {
			ids = append(ids, &rbac.Principal{Identifier: &rbac.Principal_NotId{NotId: principal(domain, name)}})
		}
	}
	return allOf(ids)
}

func principal(domain, service string) *rbac.Principal {
	return &rbac.Principal{Identifier: &rbac.Principal_Authenticated_{Authenticated: &rbac.Principal_Authenticated{
		PrincipalName: matching(identityPattern(domain, service))}}}
}

func matching(pattern string) *matcher.StringMatcher {
	return &matcher.StringMatcher{MatchPattern: &matcher.StringMatcher_SafeRegex{SafeRegex: regex(pattern)}}
}

// regex spells an expression for Envoy, which rejects its whole configuration if it cannot compile one.
func regex(pattern string) *matcher.RegexMatcher {
	return &matcher.RegexMatcher{Regex: decide.WithoutHighEscapes(pattern)}
}

func allOf(ids []*rbac.Principal) *rbac.Principal {
	if len(ids) == 1 {
		return ids[0]
	}
	return &rbac.Principal{Identifier: &rbac.Principal_AndIds{AndIds: &rbac.Principal_Set{Ids: ids}}}
}

// permissions are the parts for the permissions of an intention. The first one that fits a request counts, so each part
// leaves out what earlier ones decide.
func (r *ruler) permissions(in *state.Intention) (parts []*rbac.Permission) {
	// Programs with gRPC have paths of one form only, and the mesh entry can ask for this with Envoys.
	literal := r.Registration.Kind == state.KindDirect || r.normalization().InsecureDisablePathNormalization
	all, err := decide.Permissions(in.Permissions, literal)
	if r.note(err, "the intention of %s", in.Name) { // nobody knows what is allowed
		all = []decide.Permission{{}}
	}
	steps := make([]permissionStep, len(all))
	for i, p := range all {
		s := &steps[i]
		switch {
		case r.open && !p.Allow:
			s.rules = append(s.rules, r.requestForm(&p.Maybe, true))
		case r.open:
			if p.JWT != nil {
				s.rules = append(s.rules, r.requestForm(&p.Maybe, true), not(r.tokenRule(p.JWT)))
			}
			s.undecided = not(r.requestForm(&p.Sure, false))
		case !p.Allow:
			s.undecided = not(r.requestForm(&p.Maybe, true))
		case p.JWT != nil:
			token := r.tokenRule(p.JWT)
			s.rules = append(s.rules, r.requestForm(&p.Sure, false), token)
			s.undecided = anyOf(not(r.requestForm(&p.Maybe, true)), token)
		default:
			s.rules = append(s.rules, r.requestForm(&p.Sure, false))
		}
	}
	parts, _ = inOrder(steps)
	return parts
}

// permissionStep is what one permission of an intention adds to the rules.
type permissionStep struct {
	rules     []*rbac.Permission // together they match the requests of its part; empty: it has no part
	undecided *rbac.Permission   // matches the requests that later permissions may decide; nil: all
}

// maxFlatSteps is how many steps at most repeat all earlier conditions in each part, as Consul's rules do. That takes
// quadratic room, so the second half of a longer list shares the conditions of the first.
const maxFlatSteps = 16

// inOrder returns the parts of some steps, and the conditions that a request meets if it is left to later ones.
func inOrder(steps []permissionStep) (parts, undecided []*rbac.Permission) {
	if len(steps) > maxFlatSteps {
		parts, undecided = inOrder(steps[:len(steps)/2])
		later, more := inOrder(steps[len(steps)/2:])
		if len(later) > 0 && len(undecided) > 0 {
			later = []*rbac.Permission{everyOf(append([]*rbac.Permission{anyOf(later...)}, undecided...)...)}
		}
		return append(parts, later...), append(undecided, more...)
	}
	for _, s := range steps {
		if len(s.rules) > 0 {
			parts = append(parts, everyOf(slices.Concat(s.rules, undecided)...))
		}
		if s.undecided != nil {
			undecided = append(undecided, s.undecided)
		}
	}
	return parts, undecided
}

func anything() *rbac.Permission { return &rbac.Permission{Rule: &rbac.Permission_Any{Any: true}} }

func not(p *rbac.Permission) *rbac.Permission {
	return &rbac.Permission{Rule: &rbac.Permission_NotRule{NotRule: p}}
}

func everyOf(rules ...*rbac.Permission) *rbac.Permission {
	rules = slices.DeleteFunc(rules, (*rbac.Permission).GetAny)
	switch len(rules) {
	case 0:
		return anything()
	case 1:
		return rules[0]
	}
	return &rbac.Permission{Rule: &rbac.Permission_AndRules{AndRules: &rbac.Permission_Set{Rules: rules}}}
}

func anyOf(rules ...*rbac.Permission) *rbac.Permission {
	if len(rules) == 1 {
		return rules[0]
	}
	return &rbac.Permission{Rule: &rbac.Permission_OrRules{OrRules: &rbac.Permission_Set{Rules: rules}}}
}

// requestForm matches the requests that have a form. Where Envoy cannot tell, they match only with wide.
func (r *ruler) requestForm(f *decide.Form, wide bool) *rbac.Permission {
	var parts []*rbac.Permission
	for _, t := range f.Path {
		m := matching(t.Regex)
		switch {
		case t.Exact != "":
			m = exactly(t.Exact)
		case t.Prefix != "":
			m = &matcher.StringMatcher{MatchPattern: &matcher.StringMatcher_Prefix{Prefix: t.Prefix}}
		}
		parts = append(parts, &rbac.Permission{Rule: &rbac.Permission_UrlPath{UrlPath: &matcher.PathMatcher{
			Rule: &matcher.PathMatcher_Path{Path: m}}}})
	}
	for _, c := range f.Headers {
		var tests []*rbac.Permission
		for _, h := range c.Tests {
			tests = append(tests, r.letterRule(h, wide))
		}
		if c.Any {
			tests = []*rbac.Permission{anyOf(tests...)}
		}
		parts = append(parts, tests...)
	}
	return everyOf(parts...)
}

// headerForm matches a header.
func headerForm(h entry.HeaderPermission) *route.HeaderMatcher {
	m := &route.HeaderMatcher{Name: h.Name, InvertMatch: h.Invert}
	if h.Present {
		m.HeaderMatchSpecifier = &route.HeaderMatcher_PresentMatch{PresentMatch: true}
		return m
	}
	text := &matcher.StringMatcher{IgnoreCase: h.IgnoreCase}
	switch {
	case h.Exact != "":
		text.MatchPattern = &matcher.StringMatcher_Exact{Exact: h.Exact}
	case h.Prefix != "":
		text.MatchPattern = &matcher.StringMatcher_Prefix{Prefix: h.Prefix}
	case h.Suffix != "":
		text.MatchPattern = &matcher.StringMatcher_Suffix{Suffix: h.Suffix}
	case h.Contains != "":
		text.MatchPattern = &matcher.StringMatcher_Contains{Contains: h.Contains}
	default:
		text.MatchPattern = &matcher.StringMatcher_SafeRegex{SafeRegex: regex(h.Regex)}
	}
	m.HeaderMatchSpecifier = &route.HeaderMatcher_StringMatch{StringMatch: text}
	return m
}

func methodForm(methods []string) *route.HeaderMatcher {
	names := make([]string, len(methods))
	for i, m := range methods {
		names[i] = regexp.QuoteMeta(m)
	}
	return &route.HeaderMatcher{Name: ":method",
		HeaderMatchSpecifier: &route.HeaderMatcher_StringMatch{StringMatch: matching(strings.Join(names, "|"))}}
}
