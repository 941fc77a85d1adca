package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"concord/catalog"
)

// aclVerbs: https://developer.hashicorp.com/consul/commands/acl
var aclVerbs = []verb{
	{name: "acl bootstrap", usage: "[options] [FILE]", synopsis: "Creates the first management token", checks: true,
		about: "Creates the first management token. This works only once. The token's secret is read from FILE, or from " +
			"standard input with -. Without either, the servers generate one.",
		example: "acl bootstrap", setup: bootstrapACL},
	{name: "acl set-agent-token", usage: "[options] TYPE TOKEN", synopsis: "Sets one of the agent's tokens", checks: true,
		about: "Sets a token that the agent uses for its own requests. TYPE is default, agent, recovery, replication, " +
			"config_file_service_registration or dns.",
		example: "acl set-agent-token agent 2f8a6c1e-0d3b-4a57-9c3e-5b8f7a1d2e40", setup: none(setAgentToken)},
}

func bootstrapACL(fs *flag.FlagSet) func(*call) error {
	var o output
	o.flags(fs)
	return func(c *call) error {
		if len(c.args) > 1 {
			return badUsage("This command takes up to one argument")
		}
		if err := o.check(); err != nil {
			return err
		}
		var body struct {
			BootstrapSecret string `json:",omitempty"`
		}
		if len(c.args) == 1 {
			secret, err := c.document(c.args[0])
			if err != nil {
				return fmt.Errorf("Error reading provided token: %w", err)
			}
			body.BootstrapSecret = strings.TrimSpace(secret)
		}
		t, err := send[token](c, "/v1/acl/bootstrap", body)
		if err != nil {
			return fmt.Errorf("Failed ACL bootstrapping: %w", err)
		}
		return o.token(c, t)
	}
}

// agentTokens are the names of an agent's tokens on the command line and in its API.
var agentTokens = map[string]string{"default": "default", "agent": "agent", "recovery": "agent_recovery",
	"replication": "replication", "dns": "dns", "config_file_service_registration": "config_file_service_registration"}

func setAgentToken(c *call) error {
	if len(c.args) != 2 {
		return badUsage("Error! MISSING TYPE argument")
	}
	path, known := agentTokens[c.args[0]]
	if !known {
		return badUsage("Unknown token type")
	}
	if err := c.api.Put("/v1/agent/token/"+path, nil, struct{ Token string }{c.args[1]}); err != nil {
		return fmt.Errorf("Failed to set ACL token %q: %w", c.args[0], err)
	}
	c.ui.Output(fmt.Sprintf("ACL token %q set successfully", c.args[0]))
	return nil
}

// send writes a record, and returns what the servers made of it.
func send[T any](c *call, path string, in any) (*T, error) {
	out, err := c.api.Do(http.MethodPut, path, nil, in)
	if err != nil {
		return nil, err
	}
	written := new(T)
	return written, json.Unmarshal(out, written)
}

// templated is a templated policy as the command prints it. Its names are those of Consul's command.
type templated struct {
	TemplateName      string
	TemplateVariables *ruleVariables `json:",omitempty"`
	Datacenters       []string       `json:",omitempty"`
}

// grants is what tokens and roles consist of.
type grants struct {
	Policies          []catalog.Link            `json:",omitempty"`
	ServiceIdentities []catalog.ServiceIdentity `json:",omitempty"`
	NodeIdentities    []catalog.NodeIdentity    `json:",omitempty"`
	TemplatedPolicies []templated               `json:",omitempty"`
}

func (g *grants) empty() bool {
	return len(g.Policies)+len(g.ServiceIdentities)+len(g.NodeIdentities)+len(g.TemplatedPolicies) == 0
}

// links are rows about policies or roles.
func links(indent, title string, all []catalog.Link) string {
	if len(all) == 0 {
		return ""
	}
	text := indent + title + ":\n"
	for _, l := range all {
		text += fmt.Sprintf("%s   %s - %s\n", indent, l.ID, line(l.Name))
	}
	return text
}

func orAll(datacenters []string) string {
	if len(datacenters) == 0 {
		return "all"
	}
	return strings.Join(datacenters, ", ")
}

// identities are the rows about everything but policies.
func (g *grants) identities(indent string) string {
	var b strings.Builder
	title := func(text string, n int) {
		if n > 0 {
			b.WriteString(indent + text + ":\n")
		}
	}
	title("Service Identities", len(g.ServiceIdentities))
	for _, s := range g.ServiceIdentities {
		fmt.Fprintf(&b, "%s   %s (Datacenters: %s)\n", indent, s.ServiceName, orAll(s.Datacenters))
	}
	title("Node Identities", len(g.NodeIdentities))
	for _, n := range g.NodeIdentities {
		fmt.Fprintf(&b, "%s   %s (Datacenter: %s)\n", indent, n.NodeName, n.Datacenter)
	}
	title("Templated Policies", len(g.TemplatedPolicies))
	for _, t := range g.TemplatedPolicies {
		fmt.Fprintf(&b, "%s   %s\n", indent, t.TemplateName)
		if t.TemplateVariables != nil && t.TemplateVariables.Name != "" {
			fmt.Fprintf(&b, "%s      Name: %s\n", indent, line(t.TemplateVariables.Name))
		}
		fmt.Fprintf(&b, "%s      Datacenters: %s\n", indent, orAll(t.Datacenters))
	}
	return b.String()
}

// grantFlags are the flags that say what a token or role grants. All but the template may be given more than once.
type grantFlags struct {
	policyIDs, policyNames, services, nodes list
	template, templateFile                  string
	variables                               list
}

// flags defines the flags, whose names begin with a prefix.
func (g *grantFlags) flags(fs *flag.FlagSet, prefix, what string) {
	fs.Var(&g.policyIDs, prefix+"policy-id", what+" a policy, by ID or ID prefix.")
	fs.Var(&g.policyNames, prefix+"policy-name", what+" a policy, by name.")
	fs.Var(&g.services, prefix+"service-identity", what+" a service identity: NAME or NAME:DC,DC.")
	fs.Var(&g.nodes, prefix+"node-identity", what+" a node identity: NAME:DATACENTER.")
	g.templateFlags(fs, prefix, what)
}

func (g *grantFlags) templateFlags(fs *flag.FlagSet, prefix, what string) {
	fs.StringVar(&g.template, prefix+"templated-policy", "", what+" a templated policy, with the variables of -var.")
	fs.StringVar(&g.templateFile, prefix+"templated-policy-file", "", what+" the templated policies in a file.")
}

// read turns the flags into grants.
func (g *grantFlags) read(c *call) (out grants, err error) {
	for _, name := range g.policyNames {
		out.Policies = append(out.Policies, catalog.Link{Name: name})
	}
	for _, id := range g.policyIDs {
		if id, err = c.wholeID("policy", id); err != nil {
			return out, fmt.Errorf("Error resolving policy ID : %w", err) // Consul's text has no ID either
		}
		out.Policies = append(out.Policies, catalog.Link{ID: id})
	}
	for _, s := range g.services {
		name, datacenters, given := strings.Cut(s, ":")
		identity := catalog.ServiceIdentity{ServiceName: name}
		if given {
			identity.Datacenters = strings.Split(datacenters, ",")
		}
		out.ServiceIdentities = append(out.ServiceIdentities, identity)
	}
	for _, n := range g.nodes {
		name, datacenter, given := strings.Cut(n, ":")
		if !given {
			return out, badUsage("Malformed -node-identity argument: %q", n)
		}
		out.NodeIdentities = append(out.NodeIdentities, catalog.NodeIdentity{NodeName: name, Datacenter: datacenter})
	}
	variables, err := readVariables(g.variables)
	if err != nil {
		return out, err
	}
	if g.template != "" {
		out.TemplatedPolicies = []templated{{TemplateName: g.template, TemplateVariables: variables}}
	}
	if g.templateFile != "" {
		more, err := c.templatesIn(g.templateFile)
		if err != nil {
			return out, err
		}
		out.TemplatedPolicies = append(out.TemplatedPolicies, more...)
	}
	return out, nil
}

// merge replaces what the flags give, and adds what those with append- give.
func (g *grants) merge(replaced, added grants) {
	g.Policies = merged(g.Policies, replaced.Policies, added.Policies)
	g.ServiceIdentities = merged(g.ServiceIdentities, replaced.ServiceIdentities, added.ServiceIdentities)
	g.NodeIdentities = merged(g.NodeIdentities, replaced.NodeIdentities, added.NodeIdentities)
	g.TemplatedPolicies = merged(g.TemplatedPolicies, replaced.TemplatedPolicies, added.TemplatedPolicies)
}

// override adds grants. A service identity or templated policy takes the place of the one with its name, because the
// agent would unite their datacenters. Nodes of one name in two datacenters are different nodes, so both stay.
func (g *grants) override(c *call, given grants) {
	for _, s := range given.ServiceIdentities {
		g.ServiceIdentities = slices.DeleteFunc(g.ServiceIdentities,
			func(old catalog.ServiceIdentity) bool { return old.ServiceName == s.ServiceName })
	}
	for _, t := range given.TemplatedPolicies {
		g.TemplatedPolicies = slices.DeleteFunc(g.TemplatedPolicies, t.sameAs)
	}
	for _, old := range g.NodeIdentities {
		namesake := func(n catalog.NodeIdentity) bool { return n.NodeName == old.NodeName }
		if slices.ContainsFunc(given.NodeIdentities, namesake) && !slices.Contains(given.NodeIdentities, old) {
			c.ui.Warn(fmt.Sprintf("Warning: the node identity %s:%s stays. To remove it, use -no-merge with all policies "+
				"and identities that should stay.", line(old.NodeName), line(old.Datacenter)))
		}
	}
	g.merge(grants{}, given)
}

// sameAs tells whether two templated policies differ at most in their datacenters.
func (t templated) sameAs(other templated) bool {
	none := &ruleVariables{}
	return t.TemplateName == other.TemplateName &&
		*cmp.Or(t.TemplateVariables, none) == *cmp.Or(other.TemplateVariables, none)
}

// warnOfVariables says so if no templated policy takes the flag -var. Those in files have their own variables.
func (c *call) warnOfVariables(all ...*grantFlags) {
	if !slices.ContainsFunc(all, func(g *grantFlags) bool { return g.template != "" }) {
		c.warnOfIgnored("without a flag that names a templated policy", "var")
	}
}

func merged[T any](old, replaced, added []T) []T {
	if len(replaced) > 0 {
		old = replaced
	}
	return slices.Concat(old, added)
}

// identified is a record in a list.
type identified struct{ ID, AccessorID, Name string }

// wholeID completes the beginning of an identifier of a policy, role or token.
func (c *call) wholeID(kind, prefix string) (string, error) {
	if prefix == "" { // It would match the only record of its kind.
		return "", fmt.Errorf("The %s ID is empty: give an ID, or leave the flag out", kind)
	}
	if len(prefix) == len(uuid.Nil.String()) {
		return prefix, nil
	}
	all, err := c.records(kind)
	if err != nil {
		return "", err
	}
	found := ""
	for _, r := range all {
		switch id := r.ID + r.AccessorID; {
		case !strings.HasPrefix(id, prefix):
		case found != "":
			return "", fmt.Errorf("Partial %s ID is not unique", kind)
		default:
			found = id
		}
	}
	if found == "" {
		return "", fmt.Errorf("No such %s ID with prefix: %s", kind, prefix)
	}
	return found, nil
}

// records lists all records of a kind.
func (c *call) records(kind string) (all []identified, err error) {
	paths := map[string]string{"policy": "/v1/acl/policies", "role": "/v1/acl/roles", "token": "/v1/acl/tokens"}
	return all, c.api.Get(paths[kind], nil, &all)
}

// named are the flags that choose a policy or role.
type namedFlags struct{ id, name string }

func (n *namedFlags) flags(fs *flag.FlagSet, kind string) {
	fs.StringVar(&n.id, "id", "", "ID of the "+kind+", or a unique prefix of it.")
	fs.StringVar(&n.name, "name", "", "Name of the "+kind+".")
}

var errNeitherIDNorName = errors.New("Must specify either the -id or -name parameters")

// find returns the ID of the chosen record.
func (n *namedFlags) find(c *call, kind string) (string, error) {
	if n.id == "" && n.name == "" {
		return "", errNeitherIDNorName
	}
	if n.id != "" {
		id, err := c.wholeID(kind, n.id)
		if err != nil {
			return "", fmt.Errorf("Error determining %s ID: %w", kind, err)
		}
		return id, nil
	}
	all, err := c.records(kind)
	if err != nil {
		return "", fmt.Errorf("Error determining %s ID: %w", kind, err)
	}
	for _, r := range all {
		if strings.EqualFold(r.Name, n.name) {
			return r.ID, nil
		}
	}
	return "", fmt.Errorf("Error determining %s ID: No such %[1]s with name: %[2]s", kind, n.name)
}

// findToChange is find in the primary datacenter, to which the verb's later requests go too.
func (n *namedFlags) findToChange(c *call, kind string) (string, error) {
	if n.id == "" && n.name == "" {
		return "", errNeitherIDNorName
	}
	if err := c.usePrimary(); err != nil {
		return "", err
	}
	return n.find(c, kind)
}

// pickNamed finds the record that the flags name.
func pickNamed(kind string) func(*flag.FlagSet) func(*call) (string, error) {
	return func(fs *flag.FlagSet) func(*call) (string, error) {
		var n namedFlags
		n.flags(fs, kind)
		return func(c *call) (string, error) {
			if n.id != "" {
				c.warnOfIgnored("with -id", "name")
			}
			return n.findToChange(c, kind)
		}
	}
}
