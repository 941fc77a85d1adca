package catalogtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/internal/some"
)

var aclNames = []string{"one", "ONE", "two", "three"}

// ACL draws a command about policies, roles or tokens, or one that a client sends with such a token.
func (g *Generator) ACL() catalog.Command {
	switch g.intn(12) {
	case 0, 1, 2:
		client := catalog.Client{Token: catalog.Fingerprint(g.orNone(some.Secret(pick(g, some.ACLIDs...)))),
			Datacenter: pick(g, "dc1", "dc2"), Open: g.oneIn(3)}
		at := some.Time.Add(pick(g, 0, 0, time.Hour-1, time.Hour))
		return &catalog.Guarded{Client: client, Time: at, Command: g.aclWrite()}
	case 3:
		return g.startACL()
	case 4:
		return &catalog.EndTokens{Accessors: some.ACLIDs[g.intn(3):]}
	case 5:
		return g.copyACL()
	}
	return g.aclWrite()
}

func (g *Generator) aclWrite() catalog.Command {
	id := pick(g, some.ACLIDs...)
	switch g.intn(12) {
	case 0, 1:
		isNew := len(list[catalog.Policy](g, &catalog.PoliciesQuery{ID: id})) == 0
		return &catalog.WritePolicy{Policy: g.policy(id, pick(g, aclNames...)), Create: g.mostly(isNew)}
	case 2:
		isNew := len(list[catalog.Role](g, &catalog.RolesQuery{ID: id})) == 0
		role := catalog.Role{ID: id, Name: pick(g, aclNames...), Grants: g.grants()}
		return &catalog.WriteRole{Role: role, Create: g.mostly(isNew)}
	case 3, 4, 5:
		isNew := len(list[catalog.Token](g, &catalog.TokensQuery{Accessor: id})) == 0
		return &catalog.WriteToken{Token: g.token(id), Create: g.mostly(isNew)}
	case 6:
		return &catalog.DeletePolicy{ID: id}
	case 7:
		return &catalog.DeleteRole{ID: id}
	case 8:
		return &catalog.DeleteToken{AccessorID: id}
	case 9:
		return g.key(catalog.KVSet, catalog.KVDelete, catalog.KVDeleteTree)
	case 10:
		return pick[catalog.Command](g, g.session(), &catalog.DestroySession{ID: g.sessionID()})
	}
	id = pick(g, some.ACLIDs[2], pick(g, some.QueryIDs...)) // no other token has one of the latter
	return &catalog.BootstrapACL{Token: bareToken(id), Reset: g.expected(g.resetIndex)}
}

// Learn tells the generator the result of a command. Only a refusal names the index that allows another bootstrap.
func (g *Generator) Learn(result *catalog.Result) {
	if _, index, ok := strings.Cut(result.Err, "reset index: "); ok {
		fmt.Sscanf(index, "%d", &g.resetIndex)
	}
}

func (g *Generator) policy(id, name string) catalog.Policy {
	rules := acl.NewRules()
	switch g.intn(6) {
	case 1:
		rules.AddPrefix(acl.Key, "a/", acl.Rule{Policy: acl.MayWrite})
	case 2:
		rules.AddPrefix(acl.Key, "a", acl.Rule{Policy: acl.Denied})
	case 3:
		rules.AddPrefix(acl.Key, "", acl.Rule{Policy: acl.MayRead})
	case 4:
		rules.AddPrefix(acl.Session, "", acl.Rule{Policy: acl.MayWrite})
	case 5:
		rules = acl.Builtins[0].Rules
	}
	return catalog.Policy{ID: id, Name: name, Rules: rules.String(), Compiled: rules,
		Datacenters: pick(g, nil, nil, []string{"dc2"})}
}

func (g *Generator) grants() catalog.Grants {
	grants := catalog.Grants{ServiceIdentities: pick(g, nil, nil, []catalog.ServiceIdentity{{ServiceName: "web"}})}
	for range g.intn(3) {
		p := existing(g, &catalog.PoliciesQuery{}, catalog.Policy{ID: some.ACLIDs[0]})
		grants.Policies = append(grants.Policies, pick(g, catalog.Link{ID: p.ID}, catalog.Link{Name: p.Name}))
	}
	return grants
}

func bareToken(id string) catalog.Token {
	return catalog.Token{AccessorID: id, SecretID: some.Secret(id), CreateTime: some.Time}
}

func (g *Generator) token(id string) catalog.Token {
	t := bareToken(id)
	t.Description, t.Local, t.Grants = g.orNone("x"), g.oneIn(3), g.grants()
	if g.oneIn(3) {
		t.Roles = []catalog.Link{{ID: existing(g, &catalog.RolesQuery{}, catalog.Role{ID: some.ACLIDs[0]}).ID}}
	}
	if g.oneIn(3) {
		t.ExpirationTime = some.Time.Add(time.Hour)
	}
	return t
}

func (g *Generator) startACL() catalog.Command {
	anonymous := catalog.Token{AccessorID: catalog.AnonymousID, SecretID: catalog.AnonymousSecret, CreateTime: some.Time}
	start := &catalog.StartACL{Tokens: []catalog.Token{anonymous}, Closed: g.oneIn(2)}
	for _, b := range acl.Builtins {
		start.Policies = append(start.Policies, catalog.Policy{ID: b.ID, Name: b.Name, Rules: b.Text, Compiled: b.Rules})
	}
	if start.Closed {
		first := bareToken(some.ACLIDs[0])
		first.Policies = []catalog.Link{{ID: acl.ManagementID}}
		start.Tokens = append(start.Tokens, first)
	}
	return start
}

// copyACL draws the whole state of a primary datacenter, in which names may have changed hands.
func (g *Generator) copyACL() catalog.Command {
	c, names := &catalog.CopyACL{Tokens: g.oneIn(2)}, []string{"one", "two", "three"}
	first, step := g.intn(3), 1+g.intn(2)
	for i, id := range some.ACLIDs {
		name := names[(first+i*step)%len(names)]
		if g.oneIn(2) {
			c.Policies = append(c.Policies, g.policy(id, name))
		}
		if g.oneIn(2) {
			grants := catalog.Grants{Policies: []catalog.Link{{ID: pick(g, some.ACLIDs...)}}}
			c.Roles = append(c.Roles, catalog.Role{ID: id, Name: name, Grants: grants})
		}
		for _, old := range list[catalog.Token](g, &catalog.TokensQuery{Accessor: id}) {
			if t := *old; c.Tokens && !t.Local && g.oneIn(2) {
				t.Description, t.RaftIndex = t.Description+"~", catalog.RaftIndex{}
				c.ACLChanges.Tokens = append(c.ACLChanges.Tokens, t)
			}
		}
	}
	here, copied := record[catalog.ACLChanges](g, &catalog.ACLChangesQuery{Tokens: true}), subjects(&c.ACLChanges)
	for i, subject := range subjects(here) {
		if slices.Contains(copied, subject) {
			c.There = append(c.There, here.There[i])
		}
	}
	return c
}

// subjects names the records, in the order that There has in a query's answer.
func subjects(c *catalog.ACLChanges) (names []string) {
	for _, p := range c.Policies {
		names = append(names, "policy "+p.ID)
	}
	for _, r := range c.Roles {
		names = append(names, "role "+r.ID)
	}
	for _, t := range c.Tokens {
		names = append(names, "token "+t.AccessorID)
	}
	return names
}

// copyToken draws the replica of one token, which may take the accessor ID or the secret of another.
func (g *Generator) copyToken() catalog.Command {
	ids := some.ACLIDs[:2] // a bootstrap has the third
	t := g.token(pick(g, ids...))
	t.AccessorID = pick(g, ids[0], strings.ToUpper(ids[0]), ids[1])
	gone := []string{catalog.Fingerprint(some.Secret(pick(g, ids...)))}
	changes := catalog.ACLChanges{Tokens: []catalog.Token{t}, Gone: pick(g, nil, gone)}
	return &catalog.CopyACL{ACLChanges: changes, Part: true}
}

// byToken draws what a client does with a token that exists.
func (g *Generator) byToken(index uint64) catalog.Command {
	t := existing(g, &catalog.TokensQuery{}, bareToken(some.ACLIDs[0]))
	var cmd catalog.Command
	switch g.intn(4) {
	case 0:
		cmd = &catalog.UseTokens{Fingerprints: []string{catalog.Fingerprint(t.SecretID)}}
	case 1:
		cmd, t = &catalog.Logout{}, existing(g, &catalog.TokensQuery{AuthMethod: g.authMethod().Name}, t)
	default:
		cmd = Unguarded(g.Command(index))
	}
	client := catalog.Client{Token: catalog.Fingerprint(t.SecretID), Datacenter: "dc1", Open: g.oneIn(2)}
	return &catalog.Guarded{Client: client, Time: some.Time.Add(pick(g, 0, time.Hour)), Command: cmd}
}
