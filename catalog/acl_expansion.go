package catalog

import (
	"fmt"
	"slices"

	"concord/catalog/acl"
	"concord/internal/field"
)

// Expansion has all that a token grants, and not only its names.
type Expansion struct {
	Policies []*Policy // also those that identities stand for
	Roles    []*Role
}

func (e *Expansion) Fields(c *field.Coder) {
	field.List(c, &e.Policies, field.Ref)
	field.List(c, &e.Roles, field.Ref)
}

// syntheticSuffix ends the identifiers of policies that no record has. They are Consul's: the text in hexadecimal
// digits, and the FNV hash of nothing.
const syntheticSuffix = "6c62272e07bb014262b821756295c58d"

// SyntheticPolicy is the policy that a template stands for.
func SyntheticPolicy(t *acl.Template, name string, datacenters []string) *Policy {
	text := t.Render(name)
	id := fmt.Sprintf("%x%s", text, syntheticSuffix)
	p := &Policy{ID: id, Name: "synthetic-policy-" + id, Rules: text, Datacenters: datacenters, Compiled: t.Rules(name),
		Description: "synthetic policy generated from templated policy: " + t.Name}
	p.Hash = hash(p)
	return p
}

// expand returns what a token grants. Policies and roles that it names twice are there once.
func (r *reader) expand(t *Token) *Expansion {
	e := &Expansion{Policies: r.expandGrants(&t.Grants)}
	for _, l := range t.Roles {
		if role := r.role(l.ID); role != nil {
			e.Policies = append(e.Policies, r.expandGrants(&role.Grants)...)
			e.Roles = append(e.Roles, r.shownRole(role))
		}
	}
	seen := map[string]bool{}
	e.Policies = slices.DeleteFunc(e.Policies, func(p *Policy) bool {
		again := seen[p.ID]
		seen[p.ID] = true
		return again
	})
	return e
}

func (r *reader) expandGrants(g *Grants) (all []*Policy) {
	for _, l := range g.Policies {
		if p := r.policy(l.ID); p != nil {
			all = append(all, shownPolicy(p))
		}
	}
	for _, s := range g.ServiceIdentities {
		all = append(all, SyntheticPolicy(acl.FindTemplate(acl.ServiceTemplate), s.ServiceName, s.Datacenters))
	}
	for _, n := range g.NodeIdentities {
		all = append(all, SyntheticPolicy(acl.FindTemplate(acl.NodeTemplate), n.NodeName, []string{n.Datacenter}))
	}
	for _, t := range g.TemplatedPolicies {
		if template := acl.FindTemplate(t.TemplateName); template != nil {
			all = append(all, SyntheticPolicy(template, t.name(), t.Datacenters))
		}
	}
	return all
}
