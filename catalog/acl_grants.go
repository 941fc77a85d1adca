package catalog

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Grants is what tokens and roles consist of: policies, and identities with built-in rules.
type Grants struct {
	Policies          []Link            `json:",omitempty"`
	ServiceIdentities []ServiceIdentity `json:",omitempty"`
	NodeIdentities    []NodeIdentity    `json:",omitempty"`
	TemplatedPolicies []TemplatedPolicy `json:",omitempty"`
}

// Link names a policy or a role. Clients give one of both, and get both. A record keeps only the ID, because names
// change.
type Link struct{ ID, Name string }

// ServiceIdentity allows what an instance of the service and its sidecar need. Without datacenters it counts in all.
type ServiceIdentity struct {
	ServiceName string
	Datacenters []string `json:",omitempty"`
}

// NodeIdentity allows what an agent in a datacenter needs.
type NodeIdentity struct{ NodeName, Datacenter string }

// TemplatedPolicy allows what one of acl.Templates says.
type TemplatedPolicy struct {
	TemplateID        string
	TemplateName      string
	TemplateVariables *TemplateVariables `json:",omitempty"`
	Datacenters       []string           `json:",omitempty"`
}

// TemplateVariables are those of a template.
type TemplateVariables struct {
	Name string `json:"name,omitempty"`
}

func (g *Grants) Fields(c *field.Coder) {
	field.List(c, &g.Policies, field.Value)
	field.List(c, &g.ServiceIdentities, field.Value)
	field.List(c, &g.NodeIdentities, field.Value)
	field.List(c, &g.TemplatedPolicies, field.Value)
}

func (l *Link) Fields(c *field.Coder) {
	c.String(&l.ID)
	c.String(&l.Name)
}

func (s *ServiceIdentity) Fields(c *field.Coder) {
	c.String(&s.ServiceName)
	c.Strings(&s.Datacenters)
}

func (n *NodeIdentity) Fields(c *field.Coder) {
	c.String(&n.NodeName)
	c.String(&n.Datacenter)
}

func (t *TemplatedPolicy) Fields(c *field.Coder) {
	c.String(&t.TemplateID)
	c.String(&t.TemplateName)
	field.Optional(c, &t.TemplateVariables)
	c.Strings(&t.Datacenters)
}

func (v *TemplateVariables) Fields(c *field.Coder) { c.String(&v.Name) }

func (t *TemplatedPolicy) name() string {
	if t.TemplateVariables == nil {
		return ""
	}
	return t.TemplateVariables.Name
}

// maxGrants bounds the policies, roles and identities of a token or a role, each.
const maxGrants = 512

// prepare checks the grants, and unites the datacenters of those with one name. settle keeps only the first of them, and
// must go on doing so for the commands in the log.
func (g *Grants) prepare(whose string) error {
	if err := g.check(whose); err != nil {
		return err
	}
	g.ServiceIdentities = united(g.ServiceIdentities, func(s *ServiceIdentity) (string, *[]string) {
		return s.ServiceName, &s.Datacenters
	})
	g.TemplatedPolicies = united(g.TemplatedPolicies, func(t *TemplatedPolicy) (string, *[]string) {
		return t.TemplateName + "\x00" + t.name(), &t.Datacenters
	})
	return nil
}

// united returns one item for each key, which counts wherever one with that key does. No datacenter means all.
func united[T any](list []T, scope func(*T) (key string, datacenters *[]string)) (out []T) {
	places := map[string]int{}
	for _, item := range list {
		k, more := scope(&item)
		at, again := places[k]
		if !again {
			*more = slices.Clone(*more) // The list may be that of a shared answer.
			places[k], out = len(out), append(out, item)
		} else if _, all := scope(&out[at]); len(*all) == 0 || len(*more) == 0 {
			*all = nil
		} else {
			*all = append(*all, *more...)
		}
	}
	return out
}

// check tells why identities cannot be granted; whose names the kind of record in errors.
func (g *Grants) check(whose string) error {
	if max(len(g.Policies), len(g.ServiceIdentities), len(g.NodeIdentities), len(g.TemplatedPolicies)) > maxGrants {
		return fmt.Errorf("a %s may have %d policies and as many identities of each kind", whose, maxGrants)
	}
	for _, s := range g.ServiceIdentities {
		if s.ServiceName == "" {
			return fmt.Errorf("Service identity is missing the service name field on this %s", whose)
		}
		if !acl.IdentityName(s.ServiceName) {
			return fmt.Errorf("Service identity %q has an invalid name. Only lowercase alphanumeric characters, '-' and '_' "+
				"are allowed", s.ServiceName)
		}
	}
	for _, n := range g.NodeIdentities {
		switch {
		case n.NodeName == "":
			return fmt.Errorf("Node identity is missing the node name field on this %s", whose)
		case n.Datacenter == "":
			return fmt.Errorf("Node identity is missing the datacenter field on this %s", whose)
		case !acl.IdentityName(n.NodeName):
			return fmt.Errorf("Node identity has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are " +
				"allowed")
		}
	}
	for _, t := range g.TemplatedPolicies {
		if err := t.check(whose); err != nil {
			return err
		}
	}
	return nil
}

func (t *TemplatedPolicy) check(whose string) error {
	template := acl.FindTemplate(t.TemplateName)
	switch {
	case template == nil && whose == "token":
		return fmt.Errorf("no such ACL templated policy with Name %q", t.TemplateName)
	case t.TemplateName == "":
		return fmt.Errorf("templated policy is missing the template name field on this %s", whose)
	case template == nil:
		return fmt.Errorf("templated policy with an invalid templated name: %s for this %s", t.TemplateName, whose)
	case t.TemplateID != "" && t.TemplateID != template.ID:
		return fmt.Errorf("templated policy with an invalid templated ID: %s for this %s", t.TemplateID, whose)
	}
	if template.Schema != "" && t.TemplateVariables == nil {
		return fmt.Errorf("validation error for templated policy %q: 1 error occurred:\n\t* Invalid type. Expected: "+
			"object, given: null\n\n", t.TemplateName)
	}
	return template.Check(t.name())
}

// settle finds what the links mean, removes those that come twice, and fills in what follows from the rest.
func (g *Grants) settle(a *applier) error {
	var err error
	if g.Policies, err = a.links(g.Policies, tablePolicyNames, "policy", a.policyName); err != nil {
		return err
	}
	g.ServiceIdentities = distinct(g.ServiceIdentities, func(s ServiceIdentity) string { return s.ServiceName })
	for i := range g.ServiceIdentities {
		g.ServiceIdentities[i].Datacenters = sorted(g.ServiceIdentities[i].Datacenters)
	}
	g.NodeIdentities = distinct(g.NodeIdentities, func(n NodeIdentity) string { return n.NodeName + "\x00" + n.Datacenter })
	g.TemplatedPolicies = distinct(g.TemplatedPolicies,
		func(t TemplatedPolicy) string { return t.TemplateName + "\x00" + t.name() })
	for i := range g.TemplatedPolicies {
		g.TemplatedPolicies[i].Datacenters = sorted(g.TemplatedPolicies[i].Datacenters)
		if t := acl.FindTemplate(g.TemplatedPolicies[i].TemplateName); t != nil {
			g.TemplatedPolicies[i].TemplateID = t.ID
		}
	}
	return nil
}

// sorted returns each name once, in order.
func sorted(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return slices.Compact(names)
}

// distinct returns the first of all items with the same key.
func distinct[T any](list []T, keyOf func(T) string) []T {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(list), func(item T) bool {
		k := keyOf(item)
		again := seen[k]
		seen[k] = true
		return again
	})
}

// links finds policies or roles by ID or by name, and returns their IDs.
func (a *applier) links(links []Link, names byte, what string, nameOf func(id string) (string, bool)) ([]Link, error) {
	var out []Link
	for _, l := range links {
		if l.ID == "" {
			primary, ok := a.get(key(names, strings.ToLower(l.Name)))
			if !ok {
				return nil, fmt.Errorf("No such ACL %s with name %q", what, l.Name)
			}
			l.ID = string(primary[1:])
		}
		if _, ok := nameOf(l.ID); !ok {
			return nil, fmt.Errorf("No such ACL %s with ID %q", what, l.ID)
		}
		out = append(out, l)
	}
	return distinct(out, func(l Link) string { return strings.ToLower(l.ID) }), nil
}

// unnamed returns links as records have them. Their subjects may be gone, or come later in a snapshot.
func unnamed(links []Link) []Link {
	out := slices.Clone(links)
	for i := range out {
		out[i] = Link{ID: strings.ToLower(out[i].ID)}
	}
	return out
}

// named returns links with their present names, without those whose subject is gone.
func named(links []Link, nameOf func(id string) (string, bool)) (out []Link) {
	for _, l := range links {
		if name, ok := nameOf(l.ID); ok {
			out = append(out, Link{l.ID, name})
		}
	}
	return out
}

func hasLink(links []Link, id string) bool {
	return slices.ContainsFunc(links, func(l Link) bool { return strings.EqualFold(l.ID, id) })
}

// hash is the Hash that the API shows. It changes with the contents.
func hash(r record) []byte {
	sum := sha256.Sum256(body(encode(r)))
	return sum[:]
}
