package login

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/filter"
	"concord/catalog/template"
)

// Identity is what is known of a client that has proved who it is.
type Identity struct {
	about any               // a struct, which selectors ask about
	names map[string]string // the variables of templates; empty: the client lacks that one
	// untold is why nobody knows whether the client really lacks the claims that it seems to lack; nil: it does.
	untold error
	// withheld are the maps, "value" or "list", with a claim that the client has, but that its token leaves out.
	withheld []string
}

// claims are what selectors can ask about clients with a JWT. A nil value says that the client lacks that claim. A
// mapped name is left out if the token withholds its claim: then no question about it has an answer.
type claims struct {
	Values map[string]*string   `bexpr:"value"`
	Lists  map[string]*[]string `bexpr:"list"`
}

func (c claims) identity() *Identity {
	id := &Identity{about: c, names: map[string]string{}}
	for name, value := range c.Values {
		if id.names["value."+name] = ""; value != nil {
			id.names["value."+name] = *value
		}
	}
	return id
}

// maps tells whether a selector such as value.team is about a claim that the auth method maps.
func (c claims) maps(selector string) (mapped bool) {
	if kind, name, _ := strings.Cut(selector, "."); kind == "value" {
		_, mapped = c.Values[name]
	} else {
		_, mapped = c.Lists[name]
	}
	return mapped
}

// lacks tells whether the client lacks what a selector such as value.team is about. For a whole map: whether it lacks
// any claim there.
func (c claims) lacks(selector string) bool {
	kind, name, one := strings.Cut(selector, ".")
	switch value, list := c.Values[name], c.Lists[name]; {
	case one && kind == "value":
		return value == nil
	case one:
		return list == nil
	case kind == "value":
		return slices.Contains(slices.Collect(maps.Values(c.Values)), nil)
	}
	return slices.Contains(slices.Collect(maps.Values(c.Lists)), nil)
}

// serviceAccount is what selectors can ask about pods.
type serviceAccount struct {
	Account struct {
		Namespace string `bexpr:"namespace"`
		Name      string `bexpr:"name"`
		UID       string `bexpr:"uid"`
	} `bexpr:"serviceaccount"`
}

func byServiceAccount(namespace, name, uid string) *Identity {
	var s serviceAccount
	s.Account.Namespace, s.Account.Name, s.Account.UID = namespace, name, uid
	return &Identity{about: s, names: map[string]string{"serviceaccount.namespace": namespace,
		"serviceaccount.name": name, "serviceaccount.uid": uid}}
}

// CheckRule tells why a binding rule can never work for the clients of its auth method. If it can, doubts are what its
// author may not have meant.
func CheckRule(m *catalog.AuthMethod, b *catalog.BindingRule) (doubts []string, err error) {
	s, err := settingsOf(m)
	if err != nil {
		return nil, err
	}
	id := s.nobody()
	if doubts, err = id.doubts(b.Selector); err != nil {
		return nil, fmt.Errorf("invalid Binding Rule: Selector is invalid: %w", err)
	}
	for name := range id.names {
		id.names[name] = "x" // an empty value makes some names invalid
	}
	if !slices.Contains(bindTypes, b.BindType) {
		return nil, fmt.Errorf("Invalid Binding Rule: invalid BindName or BindVars: invalid Binding Rule: "+
			"unknown BindType %q", b.BindType)
	}
	if err := id.bind(new(catalog.Login), b); err != nil {
		return nil, fmt.Errorf("Invalid Binding Rule: invalid BindName or BindVars: failed to validate bindType %q: %w",
			b.BindType, err)
	}
	return doubts, nil
}

// doubts tells how the answer of a selector depends on claims that a client may lack.
func (id *Identity) doubts(selector string) (list []string, err error) {
	if selector == "" {
		return nil, nil
	}
	_, rights, err := filter.CompileRights(selector, reflect.TypeOf(id.about))
	if err != nil {
		return nil, err
	}
	unknown := func(name string) bool { return !id.about.(claims).maps(name) }
	for _, name := range rights.Asked {
		if unknown(name) {
			list = append(list, fmt.Sprintf("the auth method maps no claim to %s, "+
				"so that part of the selector never matches", name))
		}
	}
	for _, name := range rights.Lacked {
		if !slices.Contains(rights.Asked, name) || !unknown(name) {
			list = append(list, fmt.Sprintf("the selector also matches clients that lack %s", name))
		}
	}
	return list, nil
}

var (
	errUndecided = errors.New("the selector uses a claim that the client lacks")
	errUnnamed   = errors.New("the bind name uses a claim that the client lacks")
)

// fits tells whether a selector chooses the client. errUndecided says that it would in Consul, only because the client
// lacks something.
func (id *Identity) fits(selector string) (bool, error) {
	if selector == "" {
		return true, nil
	}
	sure, rights, err := filter.CompileRights(selector, reflect.TypeOf(id.about))
	if err != nil {
		return false, err
	}
	if id.untold != nil && slices.ContainsFunc(rights.Lacked, id.about.(claims).lacks) {
		return false, errUndecided
	}
	if slices.ContainsFunc(rights.Lacked, func(name string) bool { return slices.Contains(id.withheld, name) }) {
		return false, errUndecided
	}
	if id.passes(sure) {
		return true, nil
	}
	if f, err := filter.Compile(selector, reflect.TypeOf(id.about)); err == nil && id.passes(f) {
		return false, errUndecided
	}
	return false, nil
}

func (id *Identity) passes(f *filter.Filter) bool {
	one := reflect.MakeSlice(reflect.SliceOf(reflect.TypeOf(id.about)), 1, 1)
	one.Index(0).Set(reflect.ValueOf(id.about))
	return reflect.ValueOf(f.Apply(one.Interface())).Len() == 1
}

// login adds what the binding rules of an auth method give to the client. A rule in doubt gives nothing, and doubt
// hears why.
func (id *Identity) login(l *catalog.Login, rules []*catalog.BindingRule,
	doubt func(*catalog.BindingRule, error)) error {
	for _, b := range rules {
		fits, err := id.fits(b.Selector)
		if fits {
			err = id.bind(l, b)
		}
		switch {
		case err == nil:
		case fits && !errors.Is(err, errUnnamed):
			return err
		default:
			doubt(b, err)
		}
	}
	l.Roles, l.Policies = unique(l.Roles, strings.ToLower), unique(l.Policies, strings.ToLower)
	t := &l.Token
	t.ServiceIdentities = unique(t.ServiceIdentities, func(s catalog.ServiceIdentity) string { return s.ServiceName })
	t.NodeIdentities = unique(t.NodeIdentities, func(n catalog.NodeIdentity) string { return n.NodeName })
	t.TemplatedPolicies = unique(t.TemplatedPolicies, func(p catalog.TemplatedPolicy) string {
		if p.TemplateVariables == nil {
			return p.TemplateName
		}
		return p.TemplateName + " " + p.TemplateVariables.Name
	})
	return nil
}

// unique leaves out what another rule has given already.
func unique[T any](all []T, name func(T) string) []T {
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(one T) bool {
		given := seen[name(one)]
		seen[name(one)] = true
		return given
	})
}

var bindTypes = []string{catalog.BindService, catalog.BindNode, catalog.BindRole, catalog.BindPolicy,
	catalog.BindTemplate}

// bind adds what one rule gives.
func (id *Identity) bind(l *catalog.Login, b *catalog.BindingRule) error {
	if b.BindType == catalog.BindTemplate {
		return id.bindTemplate(l, b)
	}
	name, err := id.render(b.BindName)
	if err != nil {
		return fmt.Errorf("error interpreting template: %w", err)
	}
	identity, valid := strings.ToLower(name), false
	switch t := &l.Token; b.BindType {
	case catalog.BindService:
		valid = acl.IdentityName(identity)
		t.ServiceIdentities = append(t.ServiceIdentities, catalog.ServiceIdentity{ServiceName: identity})
	case catalog.BindNode:
		valid = acl.IdentityName(identity)
		t.NodeIdentities = append(t.NodeIdentities, catalog.NodeIdentity{NodeName: identity})
	case catalog.BindRole:
		valid = catalog.IsRoleName(name)
		l.Roles = append(l.Roles, name)
	case catalog.BindPolicy:
		valid = catalog.IsPolicyName(name)
		l.Policies = append(l.Policies, name)
	}
	if !valid {
		return fmt.Errorf("invalid bind name: %q", name)
	}
	return nil
}

func (id *Identity) bindTemplate(l *catalog.Login, b *catalog.BindingRule) error {
	t := acl.FindTemplate(b.BindName)
	if t == nil {
		return fmt.Errorf("Bind name for templated-policy bind type does not match existing template name: %s", b.BindName)
	}
	granted := catalog.TemplatedPolicy{TemplateID: t.ID, TemplateName: t.Name}
	if t.Schema != "" {
		if b.BindVars == nil {
			return errors.New("templated policy failed validation: 1 error occurred:\n" +
				"\t* Invalid type. Expected: object, given: null\n\n")
		}
		name, err := id.render(b.BindVars.Name)
		if err != nil {
			return fmt.Errorf("failed to interpret templated policy variables: %w", err)
		}
		name = strings.ToLower(name)
		if err := t.Check(name); err != nil {
			return err
		}
		granted.TemplateVariables = &catalog.TemplateVariables{Name: name}
	}
	l.Token.TemplatedPolicies = append(l.Token.TemplatedPolicies, granted)
	return nil
}

// render fills in the values of the client. A text with a hole where a value is missing could name something else.
func (id *Identity) render(text string) (string, error) {
	out, err := render(text, id.names)
	if err != nil {
		return "", err
	}
	known := maps.Clone(id.names)
	maps.DeleteFunc(known, func(_, value string) bool { return value == "" })
	if _, err := render(text, known); err != nil {
		return "", errUnnamed
	}
	return out, nil
}

func render(text string, names map[string]string) (string, error) {
	return template.Render(text, template.Scope{Variables: names, Match: func(int) string { return "" }})
}
