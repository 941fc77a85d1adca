package command

import (
	"flag"
	"fmt"
	"slices"
	"strings"

	"concord/catalog"
	"concord/catalog/acl/policy"
)

// policyVerbs: https://developer.hashicorp.com/consul/commands/acl/policy
var policyVerbs = []verb{
	aclVerb("policy create", "Creates a policy",
		"Creates a policy: a list of rules that can be attached to tokens and roles.",
		"-name=app -rules=@app.hcl", createPolicy),
	aclVerb("policy read", "Shows a policy", "Shows a policy with its rules.", "-name=app", readPolicy),
	aclVerb("policy list", "Lists policies", "Lists all policies, without their rules.", "", policies.list),
	aclVerb("policy update", "Updates a policy", "Updates the fields that the flags set. Other fields keep their "+
		"values, unless -no-merge is given. An empty -rules or -description clears that field.",
		"-name=app -rules=@app.hcl", updatePolicy),
	aclVerb("policy delete", "Deletes a policy", "Deletes a policy. Tokens and roles that have it lose its permissions.",
		"-name=app", policies.remove),
}

var policies = &resource[shownPolicy]{kind: "policy", all: "policies", pick: pickNamed("policy"),
	print: (*output).policy, row: (*output).policyRow,
	order: func(a, b *shownPolicy) int { return strings.Compare(a.Name, b.Name) }}

// shownPolicy is a policy as the command prints it.
type shownPolicy struct {
	ID, Name, Description string
	Rules                 string `json:",omitempty"`
	Datacenters           []string
	Hash                  []byte
	catalog.RaftIndex
}

// wholePolicy has its rules even if there are none.
type wholePolicy struct {
	shownPolicy
	Rules string
}

func (o *output) policy(c *call, p *shownPolicy) error {
	if o.format == "json" {
		return o.print(c, wholePolicy{*p, p.Rules}, "")
	}
	c.value(lines("", 14, "ID", p.ID, "Name", p.Name, "Description", p.Description,
		"Datacenters", strings.Join(p.Datacenters, ", ")) + o.indexes("", 14, p.RaftIndex) + "Rules:\n" + p.Rules)
	return nil
}

func (o *output) policyRow(p *shownPolicy) string {
	return p.Name + ":\n" + lines("   ", 14, "ID", p.ID, "Description", p.Description,
		"Datacenters", strings.Join(p.Datacenters, ", ")) + o.indexes("   ", 14, p.RaftIndex)
}

// policyFlags are the flags of verbs that write a policy.
type policyFlags struct {
	output
	description, rules string
	datacenters        list
}

func (f *policyFlags) flags(fs *flag.FlagSet) {
	f.output.flags(fs)
	fs.StringVar(&f.description, "description", "", "Description of the policy.")
	fs.StringVar(&f.rules, "rules", "", "Rules of the policy. Use @FILE for a file, or - for standard input.")
	fs.Var(&f.datacenters, "valid-datacenter", "Datacenter in which the policy applies; by default all. Can be repeated.")
}

// fill takes what the flags say into a policy.
func (f *policyFlags) fill(c *call, p *shownPolicy) error {
	rules, err := c.rules(f.rules)
	if err != nil {
		return fmt.Errorf("Error loading rules: %w", err)
	}
	if c.gave("rules") {
		p.Rules = rules
	}
	if c.gave("description") {
		p.Description = f.description
	}
	if len(f.datacenters) > 0 {
		p.Datacenters = f.datacenters
	}
	if slices.Contains(f.datacenters, "") {
		c.ui.Warn("Warning: an empty -valid-datacenter matches no datacenter.")
	}
	return nil
}

// warnAfter names the rules without an effect, unless the write has failed. It reads them itself, because Consul's
// agents do not warn.
func (p *shownPolicy) warnAfter(c *call, failure error) error {
	if failure == nil {
		for _, w := range policy.Ignored(p.Rules) {
			c.ui.Warn("Warning: " + w.Message + ".")
		}
	}
	return failure
}

func createPolicy(fs *flag.FlagSet) func(*call) error {
	var f policyFlags
	f.flags(fs)
	name := fs.String("name", "", "Name of the policy.")
	return func(c *call) error {
		p := &shownPolicy{Name: *name}
		if p.Name == "" {
			return unset("Missing required '-name' flag")
		}
		if err := f.fill(c, p); err != nil {
			return err
		}
		return p.warnAfter(c, policies.create(c, &f.output, p))
	}
}

func readPolicy(fs *flag.FlagSet) func(*call) error {
	var o output
	var n namedFlags
	o.flags(fs)
	n.flags(fs, "policy")
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		var p shownPolicy
		if n.id != "" || n.name == "" {
			id, err := n.find(c, "policy")
			if err != nil {
				return err
			}
			if err := c.api.Get(policies.path(id), nil, &p); err != nil {
				return fmt.Errorf("Error reading policy \"id:%s\": %w", id, err)
			}
			return o.policy(c, &p)
		}
		err := c.api.Get(policies.path("name/"+n.name), nil, &p)
		if notFound(err) {
			return fmt.Errorf("Error policy not found: %s", n.name)
		}
		if err != nil {
			return fmt.Errorf("Error reading policy \"name:%s\": Failed to find policy with name %[1]s: %[2]w", n.name, err)
		}
		return o.policy(c, &p)
	}
}

func updatePolicy(fs *flag.FlagSet) func(*call) error {
	var f policyFlags
	var n namedFlags
	f.flags(fs)
	n.flags(fs, "policy")
	alone := fs.Bool("no-merge", false, "Replace the whole policy, instead of merging the flags into it.")
	return func(c *call) error {
		if err := f.check(); err != nil {
			return err
		}
		id, err := n.findToChange(c, "policy")
		if err != nil {
			return err
		}
		p, err := policies.current(c, id)
		if err != nil {
			return err
		}
		if *alone {
			p = &shownPolicy{ID: p.ID, Name: p.Name}
		} else {
			c.warnOfEmpty("rules", "description")
		}
		if n.name != "" { // with -id it is a new one
			p.Name = n.name
		}
		if err := f.fill(c, p); err != nil {
			return err
		}
		return p.warnAfter(c, policies.update(c, &f.output, id, p))
	}
}
