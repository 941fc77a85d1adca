package archive

import (
	"concord/catalog"
	"concord/catalog/acl/policy"
)

// Earlier releases of Concord, and Consul, accept blocks without a name in the rules of a policy, such as
// key_prefix { policy = "write" }. In Concord they count for all names, and in Consul for the name "policy". Nobody can
// write them any more, but stored ones keep their meaning. So archives have a text that means the same to both.

// spellOut gives a policy such a text, if it needs one.
func spellOut(p *catalog.Policy) *catalog.Policy {
	if _, err := policy.Parse(p.Rules); err != nil && p.Compiled != nil {
		p.Rules = p.Compiled.String()
	}
	return p
}

// takePolicy reads the rules, too, which the catalog keeps in both forms. If it returns a policy with an error, the
// meaning of the rules depends on the archive.
func takePolicy(value []byte) ([]catalog.Portable, error) {
	var p catalog.Policy
	if err := decode(value, &p); err != nil {
		return nil, err
	}
	var err error
	p.Compiled, err = policy.Parse(p.Rules)
	return []catalog.Portable{&p}, err
}

// addPolicies restores the policies that had to wait.
func (l *load) addPolicies() error {
	name := ""
	if l.consuls {
		name = "policy"
	}
	for _, p := range l.policies {
		rules, err := policy.ParseStored(p.Rules, name)
		if err != nil {
			l.miss(kindPolicy, titleOf(p.Name, p.ID), err)
			continue
		}
		p.Compiled, p.Rules = rules, rules.String()
		if err := l.restore(p, kindPolicy, func() string { return titleOf(p.Name, p.ID) }); err != nil {
			return err
		}
	}
	return nil
}
