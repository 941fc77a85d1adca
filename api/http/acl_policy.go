package httpapi

import (
	"github.com/google/uuid"

	"concord/acl"
	"concord/acl/policy"
	"concord/catalog"
)

// policyStub is a policy in a list: without its rules.
type policyStub struct {
	ID, Name, Description string
	Datacenters           []string
	Hash                  []byte
	catalog.RaftIndex
}

func listPolicies(q *request) (any, error) {
	list, err := q.read(&catalog.PoliciesQuery{})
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
	if q.arg == "" {
		return nil, badRequest("Missing policy ID")
	}
	if err := checkID("policy", q.arg); err != nil {
		return nil, q.lookupError(err)
	}
	return lookup[catalog.Policy](q, &catalog.PoliciesQuery{ID: q.arg}, "policy")
}

func readPolicyByName(q *request) (any, error) {
	if q.arg == "" {
		return nil, badRequest("Missing policy Name")
	}
	return lookup[catalog.Policy](q, &catalog.PoliciesQuery{Name: q.arg}, "policy")
}

// policyBody is a policy as clients write it.
type policyBody struct {
	catalog.Policy
	Hash readOnly
}

func writePolicy(q *request) (any, error) {
	var body policyBody
	if err := q.decodeAs("Policy decoding failed", maxBody, &body); err != nil {
		return nil, err
	}
	p := body.Policy
	switch {
	case q.arg == "" && p.ID != "":
		return nil, badRequest("Cannot specify the ID when creating a new policy")
	case q.arg != "" && p.ID != "" && p.ID != q.arg:
		return nil, badRequest("Policy ID in URL and payload do not match")
	}
	if err := q.admit(writes(acl.ACL)); err != nil {
		return nil, err
	}
	rules, err := policy.Parse(p.Rules)
	if err != nil {
		return nil, &userError{err.Error()}
	}
	create := q.arg == ""
	if p.ID, p.Compiled = q.arg, rules; create {
		p.ID = uuid.NewString()
	}
	written, err := writeRecord[catalog.Policy](q, &catalog.WritePolicy{Policy: p, Create: create})
	if err != nil {
		return nil, err
	}
	for _, w := range policy.Ignored(p.Rules) { // a strict client would refuse another field in the body
		q.w.Header().Add("X-Concord-Warning", w.Message)
		q.s.log.Warn("http: a part of an ACL policy has no effect", "policy", p.Name, "warning", w.Message)
	}
	return written, nil
}

func deletePolicy(q *request) (any, error) {
	if q.arg == "" {
		return nil, badRequest("Missing policy ID")
	}
	if err := checkID("policy", q.arg); err != nil {
		return nil, err
	}
	return q.removeRecord(&catalog.DeletePolicy{ID: q.arg}, "policy")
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
	if q.arg == "" {
		return nil, badRequest("Missing templated policy Name")
	}
	if err := q.mayReadTemplates(); err != nil {
		return nil, err
	}
	if t := acl.FindTemplate(q.arg); t != nil {
		return showTemplate(t), nil
	}
	return nil, badRequest("Invalid templated policy Name: %s", q.arg)
}

// previewTemplate shows the policy that a template stands for.
func previewTemplate(q *request) (any, error) {
	if q.arg == "" {
		return nil, badRequest("Missing templated policy Name")
	}
	var variables catalog.TemplateVariables
	if err := q.decodeAs("Failed to decode request body", maxBody, &variables); err != nil {
		return nil, err
	}
	if err := q.mayReadTemplates(); err != nil {
		return nil, err
	}
	t := acl.FindTemplate(q.arg)
	if t == nil {
		return nil, badRequest("templated policy %q does not exist", q.arg)
	}
	if err := t.Check(variables.Name); err != nil {
		return nil, badRequest("%v", err)
	}
	return catalog.SyntheticPolicy(t, variables.Name, nil), nil
}
