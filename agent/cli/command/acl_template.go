package command

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"concord/catalog/entry/entrytext"
	"concord/internal/text/decode"
	"concord/internal/text/hcltext"
)

// templateVerbs: https://developer.hashicorp.com/consul/commands/acl/templated-policy
var templateVerbs = []verb{
	aclVerb("templated-policy list", "Lists templated policies", "Lists the built-in templated policies.", "",
		listTemplates),
	aclVerb("templated-policy read", "Shows a templated policy",
		"Shows the description and the variables of a templated policy.", "-name=builtin/service", readTemplate),
	aclVerb("templated-policy preview", "Shows the rules of a templated policy",
		"Shows the policy that a templated policy expands to.", "-name=builtin/service -var=name:api", previewTemplate),
}

// readVariables reads the flag -var, nil if it is not given.
func readVariables(all list) (*ruleVariables, error) {
	if len(all) == 0 {
		return nil, nil
	}
	v := &ruleVariables{}
	for _, text := range all {
		name, value, ok := strings.Cut(text, ":")
		if !ok {
			return nil, badUsage("malformed -var argument: %q, expecting VariableName:Value", text)
		}
		if strings.EqualFold(name, "name") {
			v.Name = value
		}
	}
	return v, nil
}

// templatesIn reads a file with blocks such as TemplatedPolicy "builtin/service" { Name = "api" }.
func (c *call) templatesIn(path string) (out []templated, err error) {
	text, err := c.document(path)
	if err != nil {
		return nil, err
	}
	var file struct {
		All []struct {
			Template    string `hcl:",key"`
			Name        string
			Datacenters []string
		} `hcl:"TemplatedPolicy"`
	}
	if err := cmp.Or(checkTemplateKeys(text), hcltext.Decode(text, &file)); err != nil {
		return nil, fmt.Errorf("Failed to read the templated policies in %s: %w", path, err)
	}
	if len(file.All) == 0 {
		return nil, fmt.Errorf(`%s has no block such as TemplatedPolicy "builtin/service" { Name = "api" }`, path)
	}
	for _, t := range file.All {
		one := templated{TemplateName: t.Template, Datacenters: t.Datacenters}
		if t.Name != "" {
			one.TemplateVariables = &ruleVariables{t.Name}
		}
		out = append(out, one)
	}
	return out, nil
}

// checkTemplateKeys refuses unknown keys, which the library for HCL skips. A misspelt Datacenters would grant all of them.
func checkTemplateKeys(text string) error {
	values, err := entrytext.Object(text)
	if err != nil {
		return err
	}
	var known struct {
		TemplatedPolicy []map[string][]struct{ Name, Datacenters any }
	}
	_, err = decode.Options{Weak: true, OnlyKnown: true}.Into(&known, values)
	return err
}

// shownTemplate is a templated policy as the API has it.
type shownTemplate struct{ TemplateName, Schema, Template, Description string }

func listTemplates(fs *flag.FlagSet) func(*call) error {
	var o output
	o.flags(fs)
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		all := map[string]shownTemplate{}
		if err := c.api.Get("/v1/acl/templated-policies", nil, &all); err != nil {
			return fmt.Errorf("Failed to retrieve the templated policies list: %w", err)
		}
		return o.print(c, all, strings.Join(slices.Sorted(maps.Keys(all)), "\n")+"\n")
	}
}

func readTemplate(fs *flag.FlagSet) func(*call) error {
	var o output
	o.flags(fs)
	name := fs.String("name", "", "Name of the templated policy.")
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		if *name == "" {
			return badUsage("Must specify the -name parameter")
		}
		var t shownTemplate
		if err := c.api.Get("/v1/acl/templated-policy/name/"+*name, nil, &t); err != nil {
			return fmt.Errorf("Error reading templated policy %q: %w", *name, err)
		}
		text := lines("", 17, "Name", t.TemplateName, "Description", t.Description)
		example := "\tconsul acl token create -templated-policy " + t.TemplateName
		if t.Schema == "" {
			text += "Input variables: None\nExample usage:\n" + example + "\n"
		} else {
			text += "Input variables:\n\tName: String - Required - The name of the service or node.\nExample " +
				"usage:\n" + example +
				" -var name:api\n"
		}
		return o.print(c, t, text)
	}
}

func previewTemplate(fs *flag.FlagSet) func(*call) error {
	var o output
	var variables list
	o.flags(fs)
	name := fs.String("name", "", "Name of the templated policy.")
	file := fs.String("file", "", "File with a block such as TemplatedPolicy \"builtin/service\" { Name = \"api\" }.")
	fs.Var(&variables, "var", "Variable of the templated policy: NAME:VALUE.")
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		v, err := readVariables(variables)
		if err != nil {
			return err
		}
		of := []templated{{TemplateName: *name, TemplateVariables: v}}
		switch {
		case *file != "":
			if of, err = c.templatesIn(*file); err != nil {
				return err
			}
		case *name == "":
			return badUsage("Cannot preview a templated policy without specifying -name or -file")
		}
		for _, t := range of {
			if t.TemplateVariables == nil {
				t.TemplateVariables = &ruleVariables{}
			}
			out, err := c.api.Do(http.MethodPost, "/v1/acl/templated-policy/preview/"+t.TemplateName, nil, t.TemplateVariables)
			if err != nil {
				return fmt.Errorf("Failed to generate the templated policy preview: %w", err)
			}
			var p shownPolicy
			if err := json.Unmarshal(out, &p); err != nil {
				return err
			}
			if err := o.policy(c, &p); err != nil {
				return err
			}
		}
		return nil
	}
}
