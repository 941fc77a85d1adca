package endpoint

import (
	"github.com/google/uuid"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/acl/policy"
)

// policyStub is a policy in a list: without its rules.
type policyStub struct {
	ID, Name, Description string
	Datacenters           []string
	Hash                  []byte
	catalog.RaftIndex
}

func listPolicies(q *request) (any, error) {
	list, err := q.readGrants(&catalog.PoliciesQuery{})
	if err != nil {
		return nil, err
	}
	stubs := []policyStub{}
	for _, p := range list.([]*catalog.Policy) {
		stubs = append(stubs, policyStub{p.ID, p.Name, p.Description, p.Datacenters, p.Hash, p.RaftIndex})
	}
	return stubs, nil
}

func readPolicy(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing policy ID")
	}
	if err := checkID("policy", q.Arg); err != nil {
		return nil, q.lookupError(err)
	}
	p, err := lookup[catalog.Policy](q.readGrants, &catalog.PoliciesQuery{ID: q.Arg}, "policy")
	if err != nil || !q.has("canonical") {
		return p, err
	}
	canonical := *p // other requests share the answer
	canonical.Rules = p.Compiled.String()
	return &canonical, nil
}

func readPolicyByName(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing policy Name")
	}
	return lookup[catalog.Policy](q.readGrants, &catalog.PoliciesQuery{Name: q.Arg}, "policy")
}

// policyBody is a policy as clients write it.
type policyBody struct {
	catalog.Policy
	Hash readOnly
}

func writePolicy(q *request) (any, error) {
	var body policyBody
	if err := q.decodeAs("Policy decoding failed", MaxBody, &body); err != nil {
		return nil, err
	}
	p := body.Policy
	switch {
	case q.Arg == "" && p.ID != "":
		return nil, BadRequest("Cannot specify the ID when creating a new policy")
	case q.Arg != "" && p.ID != "" && p.ID != q.Arg:
		return nil, BadRequest("Policy ID in URL and payload do not match")
	}
	if err := q.authorizeAny(writes(acl.ACL)); err != nil {
		return nil, err
	}
	rules, err := policy.Parse(p.Rules)
	if err != nil {
		return nil, &userError{err.Error()}
	}
	if err := q.checkNewRules(p.Rules); err != nil {
		return nil, err
	}
	create := q.Arg == ""
	if p.ID, p.Compiled = q.Arg, rules; create {
		p.ID = uuid.NewString()
	} else if err := refuseOldCopy[catalog.Policy](q, p.RaftIndex, &catalog.PoliciesQuery{ID: p.ID}); err != nil {
		return nil, err
	}
	written, err := writeRecord[catalog.Policy](q, &catalog.WritePolicy{Policy: p, Create: create})
	if err != nil {
		return nil, err
	}
	for _, w := range policy.Ignored(p.Rules) { // a strict client would refuse another field in the body
		q.addHeader("X-Concord-Warning", w.Message)
		q.api.log.Warn("http: a part of an ACL policy has no effect", "policy", p.Name, "warning", w.Message)
	}
	return written, nil
}

// checkNewRules refuses rules that do not do what they say, unless the policy has this text already: clients send the
// rules with every update, also if they only rename the policy.
func (q *request) checkNewRules(rules string) error {
	fault := policy.CheckIgnored(rules)
	if fault == nil {
		return nil
	}
	if q.Arg != "" {
		stored, err := recordIn[catalog.Policy](q, q.primary(), &wire.Read{Query: &catalog.PoliciesQuery{ID: q.Arg}})
		if err != nil || stored != nil && stored.Rules == rules {
			return err
		}
	}
	if line, _ := policy.Place(fault); line > 0 {
		return BadRequest("Invalid ACL rules: line %d: %v", line, fault)
	}
	return BadRequest("Invalid ACL rules: %v", fault)
}

func deletePolicy(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing policy ID")
	}
	if err := checkID("policy", q.Arg); err != nil {
		return nil, err
	}
	return q.removeRecord(&catalog.DeletePolicy{ID: q.Arg}, "policy")
}

// listTemplates are the built-in templates of policies, by name.
func listTemplates(q *request) (any, error) {
	if err := q.mayReadTemplates(); err != nil {
		return nil, err
	}
	out := map[string]template{}
	for _, t := range acl.Templates {
		out[t.Name] = showTemplate(t)
	}
	return out, nil
}

type template struct{ TemplateName, Schema, Template, Description string }

func showTemplate(t *acl.Template) template { return template{t.Name, t.Schema, t.Text, t.Description} }

func readTemplate(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing templated policy Name")
	}
	if err := q.mayReadTemplates(); err != nil {
		return nil, err
	}
	if t := acl.FindTemplate(q.Arg); t != nil {
		return showTemplate(t), nil
	}
	return nil, BadRequest("Invalid templated policy Name: %s", q.Arg)
}

// previewTemplate shows the policy that a template stands for.
func previewTemplate(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing templated policy Name")
	}
	var variables catalog.TemplateVariables
	if err := q.decodeAs("Failed to decode request body", MaxBody, &variables); err != nil {
		return nil, err
	}
	if err := q.mayReadTemplates(); err != nil {
		return nil, err
	}
	t := acl.FindTemplate(q.Arg)
	if t == nil {
		return nil, BadRequest("templated policy %q does not exist", q.Arg)
	}
	if err := t.Check(variables.Name); err != nil {
		return nil, BadRequest("%v", err)
	}
	return catalog.SyntheticPolicy(t, variables.Name, nil), nil
}
