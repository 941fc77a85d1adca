package command

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/catalog"
)

// tokenVerbs: https://developer.hashicorp.com/consul/commands/acl/token
var tokenVerbs = []verb{
	aclVerb("token create", "Creates a token", "Creates a token with policies, roles and identities.",
		"-description='for app' -policy-name=app", createToken),
	aclVerb("token read", "Shows a token", "Shows a token, or with -self the token of this request.", "-self", readToken),
	aclVerb("token list", "Lists tokens", "Lists all tokens.", "", listTokens),
	aclVerb("token update", "Updates a token", "Updates the fields that the flags set. Other fields keep their values.",
		"-accessor-id=2f8a -append-policy-name=db", updateToken),
	aclVerb("token clone", "Clones a token", "Creates a token with the permissions of another one.",
		"-accessor-id=2f8a -description=twin", cloneToken),
	aclVerb("token delete", "Deletes a token", "Deletes a token, which revokes it.", "-accessor-id=2f8a",
		tokens.remove),
}

var tokens = &resource[token]{kind: "token", all: "tokens", print: (*output).token, row: (*output).tokenText,
	between: "\n", pick: func(fs *flag.FlagSet) func(*call) (string, error) {
		var a accessor
		a.flags(fs)
		return func(c *call) (string, error) { return a.find(c, "Must specify the -accessor-id parameter") }
	}}

// token is a token as the command prints it.
type token struct {
	AccessorID, SecretID, Description string
	Name                              string `json:",omitempty"`
	grants
	Roles          []catalog.Link `json:",omitempty"`
	Local          bool
	AuthMethod     string        `json:",omitempty"`
	ExpirationTTL  time.Duration `json:",omitempty"`
	ExpirationTime time.Time     `json:",omitzero"`
	CreateTime     time.Time     `json:",omitzero"`
	LastUsedTime   time.Time     `json:",omitzero"`
	Hash           []byte        `json:",omitempty"`
	catalog.RaftIndex
}

func (o *output) token(c *call, t *token) error { return o.print(c, t, o.tokenText(t)) }

func (o *output) tokenText(t *token) string {
	method, ends, used := "", "", ""
	if t.AuthMethod != "" {
		method = t.AuthMethod + " (Namespace: )"
	}
	if !t.ExpirationTime.IsZero() {
		ends = t.ExpirationTime.String()
	}
	if !t.LastUsedTime.IsZero() {
		used = t.LastUsedTime.String()
	}
	return lines("", 18, "AccessorID", t.AccessorID, "SecretID", t.SecretID, "?Name", t.Name,
		"Description", t.Description, "Local", strconv.FormatBool(t.Local), "?Auth Method", method,
		"Create Time", t.CreateTime.String(), "?Expiration Time", ends, "?Last Used Time", used) +
		o.indexes("", 18, t.RaftIndex) +
		links("", "Policies", t.Policies) + links("", "Roles", t.Roles) + t.identities("")
}

// tokenFlags are the flags of verbs that write a token.
type tokenFlags struct {
	output
	grantFlags
	roleIDs, roleNames list
	name, description  string
}

func (f *tokenFlags) flags(fs *flag.FlagSet) {
	f.output.flags(fs)
	f.grantFlags.flags(fs, "", "Give the token")
	f.roleFlags(fs, "")
	fs.Var(&f.variables, "var", "Variable of the templated policy: NAME:VALUE.")
	fs.StringVar(&f.name, "name", "", "Name of the token.")
	fs.StringVar(&f.description, "description", "", "Description of the token.")
}

func (f *tokenFlags) roleFlags(fs *flag.FlagSet, prefix string) {
	fs.Var(&f.roleIDs, prefix+"role-id", "Give the token a role, by ID or ID prefix.")
	fs.Var(&f.roleNames, prefix+"role-name", "Give the token a role, by name.")
}

func (f *tokenFlags) roles(c *call) (out []catalog.Link, err error) {
	for _, name := range f.roleNames {
		out = append(out, catalog.Link{Name: name})
	}
	for _, id := range f.roleIDs {
		if id, err = c.wholeID("role", id); err != nil {
			return nil, fmt.Errorf("Error resolving role ID %s: %w", id, err)
		}
		out = append(out, catalog.Link{ID: id})
	}
	return out, nil
}

func createToken(fs *flag.FlagSet) func(*call) error {
	var f tokenFlags
	var t token
	f.flags(fs)
	fs.StringVar(&t.AccessorID, "accessor", "", "Accessor ID; by default the servers generate one.")
	fs.StringVar(&t.SecretID, "secret", "", "Secret ID, a UUID; by default the servers generate one.")
	fs.BoolVar(&t.Local, "local", false, "Create a local token, which is valid only in this datacenter.")
	fs.DurationVar(&t.ExpirationTTL, "expires-ttl", 0, "Time after which the token expires; 0: never.")
	return func(c *call) (err error) {
		if err := f.check(); err != nil {
			return err
		}
		if t.grants, err = f.read(c); err != nil {
			return err
		}
		if t.Roles, err = f.roles(c); err != nil {
			return err
		}
		if t.empty() && len(t.Roles) == 0 {
			return badUsage("Cannot create a token without specifying -policy-name, -policy-id, -role-name, -role-id, " +
				"-service-identity, -node-identity, -templated-policy, or -templated-policy-file at least once")
		}
		t.Name, t.Description = f.name, f.description
		c.warnOfVariables(&f.grantFlags)
		return tokens.create(c, &f.output, t)
	}
}

// accessor is the flag that chooses a token.
type accessor struct{ id, old string }

func (a *accessor) flags(fs *flag.FlagSet) {
	fs.StringVar(&a.id, "accessor-id", "", "Accessor ID of the token, a unique prefix of it, or anonymous.")
	fs.StringVar(&a.old, "id", "", "Deprecated: use -accessor-id.")
}

// find returns the whole accessor ID. unset is the error if there is none.
func (a *accessor) find(c *call, unset string) (string, error) {
	id := a.id
	if id == "" && a.old != "" {
		id = a.old
		c.ui.Warn("Use the -accessor-id parameter to specify token by Accessor ID")
	} else if id != "" {
		c.warnOfIgnored("with -accessor-id", "id")
	}
	switch id {
	case "":
		return "", badUsage("%s", unset)
	case "anonymous":
		return catalog.AnonymousID, nil
	}
	id, err := c.wholeID("token", id)
	if err != nil {
		return "", fmt.Errorf("Error determining token ID: %w", err)
	}
	return id, nil
}

// expandedToken is a token with all that it grants.
type expandedToken struct {
	ExpandedPolicies                                   []wholePolicy
	ExpandedRoles                                      []role
	NamespaceDefaultPolicyIDs, NamespaceDefaultRoleIDs []string
	AgentACLDefaultPolicy, AgentACLDownPolicy          string
	ResolvedByAgent                                    string
	token
}

func readToken(fs *flag.FlagSet) func(*call) error {
	var o output
	var a accessor
	o.flags(fs)
	a.flags(fs)
	self := fs.Bool("self", false, "Show the token of this request.")
	expanded := fs.Bool("expanded", false, "Also show the rules of all its policies.")
	return func(c *call) error {
		if *self && *expanded {
			return badUsage("Cannot use both -expanded and -self. Instead, use -expanded and -accessor-id=<accessor id>.")
		}
		if err := o.check(); err != nil {
			return err
		}
		var t expandedToken
		if *self {
			if err := c.api.Get("/v1/acl/token/self", nil, &t.token); err != nil {
				return fmt.Errorf("Error reading token: %w", err)
			}
			return o.token(c, &t.token)
		}
		id, err := a.find(c, "Must specify the -accessor-id parameter")
		if err != nil {
			return err
		}
		query := map[string][]string{}
		if *expanded {
			query["expanded"] = []string{"true"}
		}
		if err := c.api.Get("/v1/acl/token/"+id, query, &t); err != nil {
			return fmt.Errorf("Error reading token %q: %w", id, err)
		}
		if !*expanded {
			return o.token(c, &t.token)
		}
		text := o.tokenText(&t.token) + "Rules:\n"
		for _, p := range t.ExpandedPolicies {
			name := p.Name
			if strings.HasPrefix(name, "synthetic-policy-") { // what follows are the rules in hexadecimal digits
				name = p.Description
			}
			text += "   " + name + ":\n      " + strings.ReplaceAll(strings.TrimSpace(p.Rules), "\n", "\n      ") + "\n"
		}
		text += fmt.Sprintf("Default Policy:   %s, where no rule matches\nDown Policy:      %s\nResolved By:      %s\n",
			t.AgentACLDefaultPolicy, t.AgentACLDownPolicy, t.ResolvedByAgent)
		return o.print(c, t, text)
	}
}

func updateToken(fs *flag.FlagSet) func(*call) error {
	var f, added tokenFlags
	var a accessor
	f.flags(fs)
	f.templateFlags(fs, "replace-", "Give the token")
	a.flags(fs)
	added.grantFlags.flags(fs, "append-", "Also give the token")
	added.roleFlags(fs, "append-")
	var keep struct{ policies, roles, services, nodes bool }
	for name, to := range map[string]*bool{"policies": &keep.policies, "roles": &keep.roles,
		"service-identities": &keep.services, "node-identities": &keep.nodes} {
		fs.BoolVar(to, "merge-"+name, false, "Deprecated: use the flags that begin with -append.")
	}
	return func(c *call) error {
		c.warnOfEmpty()
		c.warnOfVariables(&f.grantFlags, &added.grantFlags)
		f.warnOfMerges(c)
		moved(keep.policies, &f.policyIDs, &added.policyIDs)
		moved(keep.policies, &f.policyNames, &added.policyNames)
		moved(keep.roles, &f.roleIDs, &added.roleIDs)
		moved(keep.roles, &f.roleNames, &added.roleNames)
		moved(keep.nodes, &f.nodes, &added.nodes)
		if err := f.check(); err != nil {
			return err
		}
		c.readCurrent()
		id, err := a.find(c, "Cannot update a token without specifying the -accessor-id parameter")
		if err != nil {
			return err
		}
		if len(f.policyIDs)+len(f.policyNames) > 0 && len(added.policyIDs)+len(added.policyNames) > 0 {
			return badUsage("Cannot combine the use of policy-id/policy-name flags with append- variants. To set or overwrite " +
				"existing policies, use -policy-id or -policy-name. To append to existing policies, use -append-policy-id or " +
				"-append-policy-name.")
		}
		added.variables = f.variables
		t, err := currentToken(*c, id)
		if err != nil {
			return err
		}
		if err := f.change(c, t, &added, keep.services); err != nil {
			return err
		}
		written, err := send[token](c, "/v1/acl/token/"+id, t)
		if err != nil {
			return fmt.Errorf("Failed to update token %s: %w", id, err)
		}
		return f.token(c, written)
	}
}

// currentToken reads a global token in the primary datacenter. It takes a copy of the call, because the write must still
// pass through the secondary, which may have a record of its own to remove.
func currentToken(c call, id string) (*token, error) {
	t, err := tokens.current(&c, id)
	if err == nil && t.Local || err != nil && !isStatus(err, http.StatusForbidden) { // a replica may lack it yet
		return t, err
	}
	if err := c.usePrimary(); err != nil {
		return nil, err
	}
	return tokens.current(&c, id)
}

// listTokens shows the local tokens of a secondary datacenter also while the primary is down, but then fails.
func listTokens(fs *flag.FlagSet) func(*call) error {
	var o output
	o.flags(fs)
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		const path = "/v1/acl/tokens"
		body, header, err := c.api.DoWithHeader(http.MethodGet, path, nil, nil)
		if isStatus(err, http.StatusInternalServerError) && !c.http.Stale {
			part, h, _ := c.api.DoWithHeader(http.MethodGet, path, url.Values{"stale": {""}}, nil)
			if h.Get(endpoint.IncompleteHeader) != "" {
				body, header, err = part, h, nil
			}
		}
		all := []*token{}
		if err == nil {
			err = json.Unmarshal(body, &all)
		}
		if err != nil {
			return fmt.Errorf("Failed to retrieve the token list: %w", err)
		}
		if err := tokens.printAll(c, &o, all); err != nil {
			return err
		}
		if why := header.Get(endpoint.IncompleteHeader); why != "" {
			return fmt.Errorf("The token list is incomplete: %s", why)
		}
		return nil
	}
}

// warnOfMerges names the flags -merge-* that have nothing to merge.
func (f *tokenFlags) warnOfMerges(c *call) {
	for _, m := range []struct {
		name, needs string
		values      int
	}{
		{"policies", "-policy-id or -policy-name", len(f.policyIDs) + len(f.policyNames)},
		{"roles", "-role-id or -role-name", len(f.roleIDs) + len(f.roleNames)},
		{"service-identities", "-service-identity", len(f.services)},
		{"node-identities", "-node-identity", len(f.nodes)},
	} {
		if m.values == 0 {
			c.warnOfIgnored("without "+m.needs, "merge-"+m.name)
		}
	}
}

// warnOfWider names the appended identities that the token has in all datacenters. Consul's command would narrow them.
func (t *token) warnOfWider(c *call, appended []catalog.ServiceIdentity) {
	for _, s := range appended {
		if len(s.Datacenters) > 0 && slices.ContainsFunc(t.ServiceIdentities, func(old catalog.ServiceIdentity) bool {
			return old.ServiceName == s.ServiceName && len(old.Datacenters) == 0
		}) {
			c.warnOfIgnored("for "+line(s.ServiceName)+", which the token has in all datacenters. To narrow it, give "+
				"all its service identities with -service-identity", "append-service-identity")
		}
	}
}

// moved makes values that would replace others come on top of them.
func moved(keep bool, replace, add *list) {
	if keep {
		*add, *replace = append(*add, *replace...), nil
	}
}

// change makes a token what the flags say. With keepServices, a service identity replaces only the one of its name.
func (f *tokenFlags) change(c *call, t *token, added *tokenFlags, keepServices bool) error {
	replaced, err := f.read(c)
	if err != nil {
		return err
	}
	more, err := added.read(c)
	if err != nil {
		return err
	}
	roles, err := f.roles(c)
	if err != nil {
		return err
	}
	moreRoles, err := added.roles(c)
	if err != nil {
		return err
	}
	if keepServices {
		t.override(c, grants{ServiceIdentities: replaced.ServiceIdentities})
		replaced.ServiceIdentities = nil
	}
	t.merge(replaced, more)
	t.warnOfWider(c, more.ServiceIdentities)
	t.Roles = merged(t.Roles, roles, moreRoles)
	replace(map[*string]string{&t.Name: f.name, &t.Description: f.description})
	return nil
}

func cloneToken(fs *flag.FlagSet) func(*call) error {
	var o output
	var a accessor
	o.flags(fs)
	a.flags(fs)
	description := fs.String("description", "", "Description of the new token; by default that of the original.")
	return func(c *call) error {
		if err := o.check(); err != nil {
			return err
		}
		c.readCurrent()
		id, err := a.find(c, "Cannot update a token without specifying the -accessor-id parameter")
		if err != nil {
			return err
		}
		c.warnOfEmpty()
		written, err := send[token](c, "/v1/acl/token/"+id+"/clone", struct{ Description string }{*description})
		if err != nil {
			return fmt.Errorf("Error cloning token: %w", err)
		}
		return o.token(c, written)
	}
}
