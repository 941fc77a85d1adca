package doctor

import (
	"context"
	"errors"
	"fmt"

	"concord/catalog/acl/policy"
)

var ignoredRuleRule = rule{"acl-rule-ignored", Warning,
	"A stored policy has a misspelt rule, or a deny that denies nothing.",
	func(c *cluster) []string { return c.policies.faulty }, nil,
	"Its tokens may have more or fewer permissions than the policy says. Correct it with " +
		"'PROGRAM acl policy update -name=NAME -rules=@FILE', and in the tools that write it: such rules are refused " +
		"in a new policy, and when the rules of a policy change."}

var uncheckedPoliciesRule = rule{"policies-unchecked", Note, "The rules of the ACL policies could not be read.",
	func(c *cluster) []string { return c.policies.unchecked }, nil,
	"To find misspelt rules, pass a token with acl:read in -token."}

// policies has a sentence for each finding about the stored ACL policies.
type policies struct{ faulty, unchecked []string }

// check judges the rules here, so it also works with agents that accept such rules.
func (p *policies) check(ctx context.Context, api API) {
	err := p.readAll(ctx, api)
	if errors.Is(err, errDenied) {
		err = errors.New("the token lacks acl:read")
	}
	if err != nil {
		p.unchecked = []string{fmt.Sprintf("Not all policies were checked: %v.", err)}
	}
}

func (p *policies) readAll(ctx context.Context, api API) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var all []struct{ ID, Name, Rules string }
	if err := get(ctx, api, "/v1/acl/policies", nil, &all); err != nil {
		return err
	}
	for _, one := range all { // the list has no rules
		err := get(ctx, api, "/v1/acl/policy/"+one.ID, nil, &one)
		if err != nil && !errors.Is(err, errNoRoute) { // 404: it was deleted meanwhile
			return err
		}
		if fault := policy.CheckIgnored(one.Rules); fault != nil {
			p.faulty = append(p.faulty, fmt.Sprintf("Policy %q: %v.", one.Name, fault))
		}
	}
	return nil
}
