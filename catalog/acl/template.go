package acl

import (
	"fmt"
	"regexp"
	"strings"
)

// Template is a policy for one service or node, whose name its rules mention. It is built in.
type Template struct {
	ID, Name, Description string
	// Schema is that of its variables, in JSON; empty: it has none.
	Schema string
	// Text has its rules. {{.Name}} stands for the name.
	Text  string
	rules func(r *Rules, name string)
}

// nameSchema is that of templates with a name.
const nameSchema = `{
	"type": "object",
	"properties": {
		"name": { "type": "string", "$ref": "#/definitions/min-length-one" }
	},
	"required": ["name"],
	"definitions": {
		"min-length-one": {
				"type": "string",
				"minLength": 1
		}
	}
}`

// Templates are all templates, by name. Texts and identifiers are Consul's.
var Templates = []*Template{
	{ID: "00000000-0000-0000-0000-000000000008", Name: "builtin/api-gateway", Schema: nameSchema,
		Description: "For an API gateway: it finds services and nodes, and registers itself.",
		Text: "mesh = \"read\"\nnode_prefix \"\" {\n\tpolicy = \"read\"\n}\nservice_prefix \"\" {\n\tpolicy = \"read\"\n}\n" +
			"service \"{{.Name}}\" {\n\tpolicy = \"write\"\n}",
		rules: func(r *Rules, name string) {
			r.AddScalar(Mesh, MayRead)
			r.all(MayRead, Node, Service)
			r.Add(Service, name, Rule{Policy: MayWrite})
		}},
	{ID: "00000000-0000-0000-0000-000000000005", Name: "builtin/dns",
		Description: "For the DNS of an agent: it finds services, nodes and prepared queries.",
		Text: "\nnode_prefix \"\" {\n\tpolicy = \"read\"\n}\nservice_prefix \"\" {\n\tpolicy = \"read\"\n}\n" +
			"query_prefix \"\" {\n\tpolicy = \"read\"\n}",
		rules: func(r *Rules, _ string) { r.all(MayRead, Node, Service, Query) }},
	{ID: "00000000-0000-0000-0000-000000000004", Name: NodeTemplate, Schema: nameSchema,
		Description: "For an agent: it registers its node, and finds services.",
		Text:        "\nnode \"{{.Name}}\" {\n\tpolicy = \"write\"\n}\nservice_prefix \"\" {\n\tpolicy = \"read\"\n}",
		rules: func(r *Rules, name string) {
			r.Add(Node, name, Rule{Policy: MayWrite})
			r.all(MayRead, Service)
		}},
	{ID: "00000000-0000-0000-0000-000000000009", Name: "builtin/nomad-client",
		Description: "For a Nomad client: it registers services, and reads agents, nodes and keys.",
		Text: "agent_prefix \"\" {\n  policy = \"read\"\n}\nnode_prefix \"\" {\n  policy = \"read\"\n}\n" +
			"service_prefix \"\" {\n  policy = \"write\"\n}\nkey_prefix \"\" {\n  policy = \"read\"\n}",
		rules: func(r *Rules, _ string) {
			r.all(MayRead, Agent, Node, Key)
			r.all(MayWrite, Service)
		}},
	{ID: "00000000-0000-0000-0000-000000000006", Name: "builtin/nomad-server",
		Description: "For a Nomad server: it registers services, manages tokens, and reads agents and nodes.",
		Text: "\nacl = \"write\"\nagent_prefix \"\" {\n  policy = \"read\"\n}\nnode_prefix \"\" {\n  policy = \"read\"\n}\n" +
			"service_prefix \"\" {\n  policy = \"write\"\n}",
		rules: func(r *Rules, _ string) {
			r.AddScalar(ACL, MayWrite)
			r.all(MayRead, Agent, Node)
			r.all(MayWrite, Service)
		}},
	{ID: "00000000-0000-0000-0000-000000000003", Name: ServiceTemplate, Schema: nameSchema,
		Description: "For an instance of a service and its sidecar proxy: they register themselves, and find other services.",
		Text: "\nservice \"{{.Name}}\" {\n\tpolicy = \"write\"\n}\nservice \"{{.Name}}-sidecar-proxy\" {\n\tpolicy = " +
			"\"write\"\n}\n" +
			"service_prefix \"\" {\n\tpolicy = \"read\"\n}\nnode_prefix \"\" {\n\tpolicy = \"read\"\n}",
		rules: func(r *Rules, name string) {
			r.Add(Service, name, Rule{Policy: MayWrite})
			r.Add(Service, name+"-sidecar-proxy", Rule{Policy: MayWrite})
			r.all(MayRead, Service, Node)
		}},
}

// FindTemplate returns the template with a name, nil if there is none.
func FindTemplate(name string) *Template {
	for _, t := range Templates {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// Render returns the text of the rules for a name.
func (t *Template) Render(name string) string { return strings.ReplaceAll(t.Text, "{{.Name}}", name) }

// Rules returns the rules for a name.
func (t *Template) Rules(name string) *Rules {
	r := NewRules()
	t.rules(r, name)
	return r
}

// ServiceTemplate and NodeTemplate are the names of the templates that identities stand for.
const (
	ServiceTemplate = "builtin/service"
	NodeTemplate    = "builtin/node"
)

// all adds a rule for all things of some kinds.
func (r *Rules) all(l Level, kinds ...Resource) {
	for _, kind := range kinds {
		r.AddPrefix(kind, "", Rule{Policy: l})
	}
}

// everything are rules that give an access to all there is.
func everything(l Level) *Rules {
	r := NewRules()
	for _, kind := range Scalars {
		r.AddScalar(kind, l)
	}
	r.all(l, Named...)
	r.AddPrefix(Service, "", Rule{Intentions: l})
	return r
}

// Builtin is a policy that each cluster has.
type Builtin struct {
	ID, Name, Description, Text string
	Rules                       *Rules
}

// ManagementID is the identifier of the policy that allows everything.
const ManagementID = "00000000-0000-0000-0000-000000000001"

// Builtins are the built-in policies.
var Builtins = []Builtin{
	{ManagementID, "global-management", "A built-in policy that grants read and write access to all Consul features",
		builtinText("write"), everything(MayWrite)},
	{"00000000-0000-0000-0000-000000000002", "builtin/global-read-only",
		"A built-in policy that grants read-only access to all Consul features", builtinText("read"), everything(MayRead)},
}

func builtinText(access string) string { return strings.ReplaceAll(builtinRules, "ACCESS", access) }

const builtinRules = `
acl = "ACCESS"
agent_prefix "" {
	policy = "ACCESS"
}
event_prefix "" {
	policy = "ACCESS"
}
key_prefix "" {
	policy = "ACCESS"
}
keyring = "ACCESS"
node_prefix "" {
	policy = "ACCESS"
}
operator = "ACCESS"
mesh = "ACCESS"
peering = "ACCESS"
query_prefix "" {
	policy = "ACCESS"
}
service_prefix "" {
	policy = "ACCESS"
	intentions = "ACCESS"
}
session_prefix "" {
	policy = "ACCESS"
}`

// identity is what names of services and nodes in identities look like.
var identity = regexp.MustCompile(`^[a-z0-9]([a-z0-9\-_]*[a-z0-9])?$`)

// IdentityName tells whether a service or node can have an identity. Their names have up to 256 characters.
func IdentityName(name string) bool { return len(name) <= 256 && identity.MatchString(name) }

// Check tells why a template cannot have a name.
func (t *Template) Check(name string) error {
	if t.Schema == "" || IdentityName(name) {
		return nil
	}
	what := fmt.Sprintf("service identity %q", name)
	if t.Name == NodeTemplate {
		what = fmt.Sprintf("node identity %q ", name)
	}
	return fmt.Errorf("validation error for templated policy: %q: %s has an invalid name. Only lowercase alphanumeric "+
		"characters, '-' and '_' are allowed", t.Name, what)
}
