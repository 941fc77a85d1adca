package command

import (
	"errors"
	"flag"
	"fmt"
	"net/url"
	"strings"

	"concord/catalog"
)

// bindingRuleVerbs: https://developer.hashicorp.com/consul/commands/acl/binding-rule
var bindingRuleVerbs = []verb{
	aclVerb("binding-rule create", "Creates a binding rule", "Creates a binding rule, which grants permissions to the "+
		"tokens that an auth method issues.", "-method=ci -bind-type=role -bind-name='${value.team}'", createBindingRule),
	aclVerb("binding-rule read", "Shows a binding rule", "Shows a binding rule.", "-id=43cb72df", readBindingRule),
	aclVerb("binding-rule list", "Lists binding rules", "Lists all binding rules, or those of an auth method.",
		"-method=ci", listBindingRules),
	aclVerb("binding-rule update", "Updates a binding rule", "Updates the fields that the flags set. Other fields keep "+
		"their values, unless -no-merge is given.", `-id=43cb72df -selector='value.team == "ops"'`, updateBindingRule),
	aclVerb("binding-rule delete", "Deletes a binding rule", "Deletes a binding rule. Tokens that were already issued "+
		"keep their permissions.", "-id=43cb72df", bindingRules.remove),
}

var bindingRules = &resource[shownRule]{kind: "binding-rule", all: "binding-rules", print: (*output).rule,
	row: func(o *output, b *shownRule) string { return b.ID + ":\n" + o.ruleText(b, "   ") },
	pick: func(fs *flag.FlagSet) func(*call) (string, error) {
		id := fs.String("id", "", ruleID)
		return func(c *call) (string, error) {
			if *id == "" {
				return "", badUsage("Must specify the -id parameter")
			}
			return completeID(c, *id)
		}
	}}

// ruleVariables are those of a binding rule, with the names that Consul's command prints.
type ruleVariables struct{ Name string }

// shownRule is a binding rule as the command prints it.
type shownRule struct {
	ID, Description, AuthMethod, BindType, BindName string
	BindVars                                        *ruleVariables `json:",omitempty"`
	Selector                                        string
	catalog.RaftIndex
}

func (o *output) ruleText(b *shownRule, indent string) string {
	text := lines(indent, 14, "AuthMethod", b.AuthMethod, "Description", b.Description, "BindType", b.BindType,
		"BindName", b.BindName)
	if b.BindVars != nil {
		text += lines(indent, 14, "BindVars", "") + indent + "     - Name: " + line(b.BindVars.Name) + "\n"
	}
	return text + lines(indent, 14, "Selector", b.Selector) + o.indexes(indent, 14, b.RaftIndex)
}

func (o *output) rule(c *call, b *shownRule) error {
	return o.print(c, b, lines("", 14, "ID", b.ID)+o.ruleText(b, ""))
}

// ruleFlags are the flags of verbs that write a binding rule.
type ruleFlags struct {
	output
	description, selector, kind, name string
	variables                         pairs
}

func (f *ruleFlags) flags(fs *flag.FlagSet) {
	f.output.flags(fs)
	f.variables = pairs{}
	fs.StringVar(&f.description, "description", "", "Description of the binding rule.")
	fs.StringVar(&f.selector, "selector", "",
		"Filter expression that selects the identities to which the rule applies; empty: all.")
	fs.StringVar(&f.name, "bind-name", "",
		"Name of the service, node, role or policy to bind. It can contain ${...} variables.")
	fs.Var(f.variables, "bind-vars", "A variable of a templated policy, as name=VALUE.")
}

const bindTypes = "What the rule binds: service, node, role, policy or templated-policy."

func (f *ruleFlags) bindVars() (*ruleVariables, error) {
	if len(f.variables) == 0 {
		return nil, nil
	}
	v := &ruleVariables{}
	for name, value := range f.variables {
		if !strings.EqualFold(name, "name") {
			return nil, fmt.Errorf("Unknown variable in -bind-vars: %s. The only one is name", name)
		}
		v.Name = value
	}
	return v, nil
}

func createBindingRule(fs *flag.FlagSet) func(*call) error {
	var f ruleFlags
	f.flags(fs)
	fs.StringVar(&f.kind, "bind-type", catalog.BindService, bindTypes)
	method := fs.String("method", "", "Name of the auth method.")
	return func(c *call) error {
		switch {
		case *method == "":
			return unset("Missing required '-method' flag")
		case f.kind == "":
			return unset("Missing required '-bind-type' flag")
		case f.name == "":
			return unset("Missing required '-bind-name' flag")
		}
		variables, err := f.bindVars()
		if err = errors.Join(f.check(), err); err != nil {
			return err
		}
		return bindingRules.create(c, &f.output, &shownRule{Description: f.description, AuthMethod: *method,
			BindType: f.kind, BindName: f.name, BindVars: variables, Selector: f.selector})
	}
}

// completeID finds the rule whose ID begins with a text.
func completeID(c *call, id string) (string, error) {
	if len(id) == 36 {
		return id, nil
	}
	var all []shownRule
	if err := c.api.Get("/v1/acl/binding-rules", nil, &all); err != nil {
		return "", fmt.Errorf("Error determining binding rule ID: %w", err)
	}
	found := ""
	for _, b := range all {
		if !strings.HasPrefix(b.ID, id) {
			continue
		}
		if found != "" {
			return "", fmt.Errorf("Error determining binding rule ID: several rules begin with %s", id)
		}
		found = b.ID
	}
	if found == "" {
		return "", fmt.Errorf("Error determining binding rule ID: No such rule ID with prefix: %s", id)
	}
	return found, nil
}

// findRule reads the rule whose ID begins with a text.
func findRule(c *call, doing, id string) (*shownRule, error) {
	id, err := completeID(c, id)
	if err != nil {
		return nil, err
	}
	return bindingRules.find(c, doing, id, "ID", id)
}

const ruleID = "ID of the binding rule, or a unique prefix of it."

func readBindingRule(fs *flag.FlagSet) func(*call) error {
	var o output
	o.flags(fs)
	id := fs.String("id", "", ruleID)
	return func(c *call) error {
		if *id == "" {
			return badUsage("Must specify the -id parameter.")
		}
		if err := o.check(); err != nil {
			return err
		}
		b, err := findRule(c, "reading", *id)
		if err != nil {
			return err
		}
		return o.rule(c, b)
	}
}

func listBindingRules(fs *flag.FlagSet) func(*call) error {
	query := url.Values{}
	fs.Func("method", "Only the rules of this auth method.", func(name string) error {
		query.Set("authmethod", name)
		return nil
	})
	return bindingRules.listBy(fs, query)
}

func updateBindingRule(fs *flag.FlagSet) func(*call) error {
	var f ruleFlags
	f.flags(fs)
	fs.StringVar(&f.kind, "bind-type", "", bindTypes)
	id := fs.String("id", "", ruleID)
	alone := fs.Bool("no-merge", false, "Replace the whole rule, instead of merging the flags into it.")
	return func(c *call) error {
		if *id == "" {
			return badUsage("Cannot update a binding rule without specifying the -id parameter")
		}
		variables, err := f.bindVars()
		if err = errors.Join(f.check(), err); err != nil {
			return err
		}
		c.readCurrent()
		b, err := findRule(c, "when retrieving current", *id)
		if err != nil {
			return err
		}
		former := b.Selector
		if *alone {
			if f.name == "" {
				return unset("Missing required '-bind-name' flag")
			}
			b = &shownRule{ID: b.ID, AuthMethod: b.AuthMethod, BindType: catalog.BindService}
		} else {
			c.warnOfEmpty("selector")
		}
		replace(map[*string]string{&b.Description: f.description, &b.BindType: f.kind, &b.BindName: f.name})
		if c.gave("selector") {
			b.Selector = f.selector
		}
		if variables != nil || b.BindType != catalog.BindTemplate {
			b.BindVars = variables
		}
		if err = bindingRules.update(c, &f.output, b.ID, b); err == nil && former != "" && b.Selector == "" {
			c.ui.Warn("Warning: the selector was erased, so this rule now matches every login. To undo that, " +
				"update the rule with -selector set to its former value: " + line(former))
		}
		return err
	}
}
