package command

import (
	"flag"
	"slices"

	"concord/catalog"
)

// roleVerbs: https://developer.hashicorp.com/consul/commands/acl/role
var roleVerbs = []verb{
	aclVerb("role create", "Creates a role", "Creates a role: a set of policies and identities that tokens can share.",
		"-name=ops -policy-name=app", createRole),
	aclVerb("role read", "Shows a role", "Shows a role.", "-name=ops", readRole),
	aclVerb("role list", "Lists roles", "Lists all roles.", "", roles.list),
	aclVerb("role update", "Updates a role", "Adds policies and identities to a role. A service identity replaces "+
		"the one of its name. Other fields keep their values, unless -no-merge is given.",
		"-name=ops -policy-name=db", updateRole),
	aclVerb("role delete", "Deletes a role", "Deletes a role. Tokens that have it lose its permissions.", "-name=ops",
		roles.remove),
}

var roles = &resource[role]{kind: "role", all: "roles", print: (*output).role, pick: pickNamed("role"),
	row: func(o *output, r *role) string {
		return r.Name + ":\n" + lines("   ", 14, "ID", r.ID) + o.roleText(r, "   ")
	}}

// role is a role as the command prints it.
type role struct {
	ID, Name, Description string
	grants
	Hash []byte
	catalog.RaftIndex
}

func (o *output) roleText(r *role, indent string) string {
	return lines(indent, 14, "Description", r.Description) + o.indexes(indent, 14, r.RaftIndex) +
		links(indent, "Policies", r.Policies) + r.identities(indent)
}

func (o *output) role(c *call, r *role) error {
	return o.print(c, r, lines("", 14, "ID", r.ID, "Name", r.Name)+o.roleText(r, ""))
}

func createRole(fs *flag.FlagSet) func(*call) error {
	var o output
	var g grantFlags
	o.flags(fs)
	g.flags(fs, "", "Give the role")
	fs.Var(&g.variables, "var", "Variable of the templated policy: NAME:VALUE.")
	name := fs.String("name", "", "Name of the role.")
	description := fs.String("description", "", "Description of the role.")
	return func(c *call) error {
		if *name == "" {
			return unset("Missing require '-name' flag") // Consul's text
		}
		if err := o.check(); err != nil {
			return err
		}
		given, err := g.read(c)
		if err != nil {
			return err
		}
		if given.empty() {
			return badUsage("Cannot create a role without specifying -policy-name, -policy-id, -service-identity, " +
				"-node-identity, -templated-policy-file or -templated-policy at least once")
		}
		c.warnOfVariables(&g)
		return roles.create(c, &o, role{Name: *name, Description: *description, grants: given})
	}
}

func readRole(fs *flag.FlagSet) func(*call) error {
	var o output
	var n namedFlags
	o.flags(fs)
	n.flags(fs, "role")
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		path, by, value := "name/"+n.name, "name", n.name
		if n.id != "" || n.name == "" {
			id, err := n.find(c, "role")
			if err != nil {
				return err
			}
			path, by, value = id, "ID", id
		}
		r, err := roles.find(c, "reading", path, by, value)
		if err != nil {
			return err
		}
		return o.role(c, r)
	}
}

func updateRole(fs *flag.FlagSet) func(*call) error {
	var o output
	var g, appended, instead grantFlags
	var n namedFlags
	o.flags(fs)
	g.flags(fs, "", "Give the role")
	appended.templateFlags(fs, "append-", "Also give the role")
	instead.templateFlags(fs, "replace-", "Replace the role's templated policies with")
	n.flags(fs, "role")
	fs.Var(&g.variables, "var", "Variable of the templated policy: NAME:VALUE.")
	description := fs.String("description", "", "Description of the role.")
	alone := fs.Bool("no-merge", false, "Replace the whole role, instead of merging the flags into it.")
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		id, err := n.findToChange(c, "role")
		if err != nil {
			return err
		}
		given, err := g.read(c)
		if err != nil {
			return err
		}
		c.warnOfVariables(&g, &appended, &instead)
		appended.variables, instead.variables = g.variables, g.variables
		more, err := appended.read(c)
		if err != nil {
			return err
		}
		replaced, err := instead.read(c)
		if err != nil {
			return err
		}
		r, err := roles.current(c, id)
		if err != nil {
			return err
		}
		if *alone {
			r = &role{ID: r.ID, Name: r.Name}
		} else {
			c.warnOfEmpty()
		}
		if len(replaced.TemplatedPolicies) > 0 {
			r.TemplatedPolicies = nil
		}
		r.override(c, given)
		r.TemplatedPolicies = slices.Concat(r.TemplatedPolicies, replaced.TemplatedPolicies, more.TemplatedPolicies)
		replace(map[*string]string{&r.Name: n.name, &r.Description: *description})
		return roles.update(c, &o, id, r)
	}
}
