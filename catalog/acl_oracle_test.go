package catalog

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
	"concord/catalog/internal/some"
)

// aclOracle has the policies, roles and tokens of an oracle by their identifiers. Links are kept as identifiers.
type aclOracle struct {
	policies map[string]Policy
	roles    map[string]Role
	tokens   map[string]Token
	started  uint64 // when the first management token was made
}

func newACLOracle() *aclOracle {
	return &aclOracle{map[string]Policy{}, map[string]Role{}, map[string]Token{}, 0}
}

// apply does what a command about ACLs does; known tells whether it is one.
func (o *aclOracle) apply(i uint64, cmd Command) (ok, refused, known bool) {
	switch c := cmd.(type) {
	case *StartACL:
		for _, p := range c.Policies {
			if old, there := o.policies[p.ID]; !there || old.Rules != p.Rules {
				o.putPolicy(i, p)
			}
		}
		for _, t := range c.Tokens {
			if _, there := o.tokens[t.AccessorID]; !there && o.bySecret(Fingerprint(t.SecretID)) == nil {
				o.putToken(i, t)
			}
		}
		if c.Closed && o.started == 0 {
			o.started = i
		}
	case *BootstrapACL:
		if o.started != 0 && o.started != c.Reset || o.bySecret(Fingerprint(c.Token.SecretID)) != nil {
			return false, true, true
		}
		t := c.Token
		t.Grants = Grants{Policies: []Link{{ID: acl.ManagementID}}}
		o.putToken(i, t)
		o.started = i
	case *WritePolicy:
		_, there := o.policies[c.Policy.ID]
		if there == c.Create || o.policyTaken(c.Policy) {
			return false, true, true
		}
		o.putPolicy(i, c.Policy)
	case *DeletePolicy:
		_, there := o.policies[c.ID]
		delete(o.policies, c.ID)
		return there, false, true
	case *WriteRole:
		_, there := o.roles[c.Role.ID]
		r := c.Role
		if there == c.Create || o.roleTaken(r) || !o.resolve(&r.Grants) {
			return false, true, true
		}
		o.putRole(i, r)
	case *DeleteRole:
		_, there := o.roles[c.ID]
		delete(o.roles, c.ID)
		return there, false, true
	case *WriteToken:
		if !o.writable(c) {
			return false, true, true
		}
		o.writeToken(i, c)
	case *DeleteToken:
		_, there := o.tokens[c.AccessorID]
		delete(o.tokens, c.AccessorID)
		return there, false, true
	case *EndTokens:
		for _, id := range c.Accessors {
			if t := o.tokens[id]; !t.ExpirationTime.IsZero() {
				delete(o.tokens, id)
			}
		}
	case *CopyACL:
		o.copyACL(i, c)
	default:
		return false, false, false
	}
	return true, false, true
}

// copyACL drops what the primary datacenter does not have, and puts what has changed there.
func (o *aclOracle) copyACL(i uint64, c *CopyACL) {
	there := func(table byte, id string) bool { return slices.Contains(c.There, string(key(table, id))) }
	maps.DeleteFunc(o.policies, func(id string, _ Policy) bool { return !there(tablePolicies, id) })
	maps.DeleteFunc(o.roles, func(id string, _ Role) bool { return !there(tableRoles, id) })
	maps.DeleteFunc(o.tokens, func(id string, t Token) bool {
		return c.Tokens && !t.Local && id != AnonymousID && !there(tableTokens, id)
	})
	for _, p := range c.Policies {
		o.putPolicy(i, p)
	}
	for _, r := range c.Roles {
		o.putRole(i, r)
	}
	for _, t := range c.ACLChanges.Tokens {
		o.putToken(i, t)
	}
}

func (o *aclOracle) policyTaken(p Policy) bool {
	for id, other := range o.policies {
		if id != p.ID && lower(other.Name) == lower(p.Name) || id == p.ID && other.Name != p.Name &&
			lower(other.Name) == lower(p.Name) {
			return true
		}
	}
	return false
}

func (o *aclOracle) roleTaken(r Role) bool {
	for id, other := range o.roles {
		if id != r.ID && lower(other.Name) == lower(r.Name) {
			return true
		}
	}
	return false
}

// resolve replaces names by identifiers; false if there is no such policy.
func (o *aclOracle) resolve(g *Grants) bool {
	g.Policies = slices.Clone(g.Policies)
	for i, l := range g.Policies {
		for id, p := range o.policies {
			if l.ID == "" && lower(p.Name) == lower(l.Name) {
				g.Policies[i] = Link{ID: id}
			}
		}
		if _, there := o.policies[g.Policies[i].ID]; !there {
			return false
		}
	}
	g.Policies = unique(g.Policies)
	return true
}

func unique(links []Link) (out []Link) {
	for _, l := range links {
		if !slices.Contains(out, l) {
			out = append(out, l)
		}
	}
	return out
}

// put gives a record its indexes, unless it says what the old one says.
func put[T any](all map[string]T, id string, i uint64, v T, at func(*T) *RaftIndex) {
	old, there := all[id]
	*at(&v) = *at(&old)
	if there && same(v, old) {
		return
	}
	if at(&v).ModifyIndex = i; !there {
		at(&v).CreateIndex = i
	}
	all[id] = v
}

func (o *aclOracle) putPolicy(i uint64, p Policy) {
	if old := o.policies[p.ID].Compiled; reflect.DeepEqual(old, p.Compiled) { // put compares addresses
		p.Compiled = old
	}
	put(o.policies, p.ID, i, p, func(p *Policy) *RaftIndex { return &p.RaftIndex })
}

func (o *aclOracle) putRole(i uint64, r Role) {
	put(o.roles, r.ID, i, r, func(r *Role) *RaftIndex { return &r.RaftIndex })
}

func (o *aclOracle) putToken(i uint64, t Token) {
	put(o.tokens, t.AccessorID, i, t, func(t *Token) *RaftIndex { return &t.RaftIndex })
}

func (o *aclOracle) bySecret(fingerprint string) *Token {
	for _, t := range o.tokens {
		if Fingerprint(t.SecretID) == fingerprint {
			return &t
		}
	}
	return nil
}

func (o *aclOracle) writable(c *WriteToken) bool {
	old, there := o.tokens[c.Token.AccessorID]
	g := c.Token.Grants
	if !o.resolve(&g) {
		return false
	}
	for _, l := range c.Token.Roles {
		if _, there := o.roles[l.ID]; !there {
			return false
		}
	}
	if c.Create {
		return !there && o.bySecret(Fingerprint(c.Token.SecretID)) == nil
	}
	return there && c.Token.Local == old.Local && (c.Token.ExpirationTime.IsZero() ||
		c.Token.ExpirationTime.Equal(old.ExpirationTime))
}

func (o *aclOracle) writeToken(i uint64, c *WriteToken) {
	t, old := c.Token, o.tokens[c.Token.AccessorID]
	o.resolve(&t.Grants)
	if t.Roles = unique(t.Roles); !c.Create {
		t.SecretID, t.ExpirationTime, t.CreateTime = old.SecretID, old.ExpirationTime, old.CreateTime
	}
	o.putToken(i, t)
}

// may returns what a client may do; nil if it has no valid token.
func (o *aclOracle) may(c Client, now time.Time) *acl.Authorizer {
	t := o.bySecret(c.Token)
	if t == nil && c.Token != anonymous {
		return nil
	}
	if t == nil {
		t = &Token{}
	}
	if !t.ExpirationTime.IsZero() && !now.Before(t.ExpirationTime) {
		return nil
	}
	var all []*acl.Rules
	grants := []Grants{t.Grants}
	for _, l := range t.Roles {
		grants = append(grants, o.roles[l.ID].Grants)
	}
	for _, g := range grants {
		for _, l := range g.Policies {
			if p := o.policies[l.ID]; p.Compiled != nil && (len(p.Datacenters) == 0 || p.Datacenters[0] == c.Datacenter) {
				all = append(all, p.Compiled)
			}
		}
		for _, s := range g.ServiceIdentities {
			all = append(all, acl.FindTemplate(acl.ServiceTemplate).Rules(s.ServiceName))
		}
	}
	return acl.NewAuthorizer(c.Open, all...)
}

// allows tells whether a client may send a command. Only those that drawInner draws are here.
func (o *oracle) allows(by *acl.Authorizer, token string, cmd Command) bool {
	writes := func(kind acl.Resource, name string) bool {
		return by.Allows(acl.Need{Resource: kind, Access: acl.Write}, name)
	}
	switch c := cmd.(type) {
	case *KVWrite:
		if c.Op != KVDeleteTree {
			return writes(acl.Key, c.Key)
		}
		all := writes(acl.Key, c.Key) && writes(acl.Key, c.Key+"~")
		for _, name := range some.Prefixes {
			all = all && (!strings.HasPrefix(name, c.Key) || writes(acl.Key, name) && writes(acl.Key, name+"~"))
		}
		return all
	case *CreateSession:
		return writes(acl.Session, c.Session.Node)
	case *DestroySession:
		s, there := o.sessions[c.ID]
		return !there || writes(acl.Session, s.Node)
	case *BootstrapACL:
		return true // nobody has a token yet
	case *DeleteToken:
		t := o.acls.bySecret(token)
		return writes(acl.ACL, "") && (t == nil || t.AccessorID != c.AccessorID)
	}
	return writes(acl.ACL, "")
}

func (o *oracle) guarded(i uint64, c *Guarded) (ok, refused bool) {
	by := o.acls.may(c.Client, c.Time)
	if by == nil || !o.allows(by, c.Client.Token, c.Command) {
		return false, true
	}
	return o.apply(i, c.Command)
}

func (q *PoliciesQuery) expected(o *oracle) any {
	return listWhere(o.acls.policies, func(p *Policy) bool {
		return q.ID != "" && q.ID == p.ID || q.ID == "" && (q.Name == "" || lower(q.Name) == lower(p.Name))
	})
}

func (q *RolesQuery) expected(o *oracle) any {
	list := listWhere(o.acls.roles, func(r *Role) bool {
		return (q.ID == "" || q.ID == r.ID) && (q.Name == "" || lower(q.Name) == lower(r.Name)) &&
			(q.Policy == "" || slices.ContainsFunc(o.acls.named(r.Policies), func(l Link) bool { return l.ID == q.Policy }))
	})
	for _, r := range list {
		r.Policies = o.acls.named(r.Policies)
	}
	return list
}

func (q *TokensQuery) expected(of *oracle) any {
	o := of.acls
	list := listWhere(o.tokens, func(t *Token) bool {
		return (q.Accessor == "" || q.Accessor == t.AccessorID) && (q.Secret == "" || q.Secret == Fingerprint(t.SecretID)) &&
			(q.Policy == "" || slices.ContainsFunc(o.named(t.Policies), func(l Link) bool { return l.ID == q.Policy })) &&
			(q.Role == "" || o.roles[q.Role].ID != "" && slices.Contains(t.Roles, Link{ID: q.Role})) &&
			(!q.Expiring || !t.ExpirationTime.IsZero()) &&
			(q.ServiceName == "" || len(t.ServiceIdentities) > 0 && t.ServiceIdentities[0].ServiceName == q.ServiceName)
	})
	for _, t := range list {
		t.Policies = o.named(t.Policies)
		t.Roles = slices.DeleteFunc(slices.Clone(t.Roles), func(l Link) bool { return o.roles[l.ID].ID == "" })
		for i := range t.Roles {
			t.Roles[i].Name = o.roles[t.Roles[i].ID].Name
		}
	}
	return list
}

func (q *RightsQuery) expected(o *oracle) any { return decisions(o.acls.may(q.Client, some.Time)) }

func (q *ACLChangesQuery) expected(o *oracle) any {
	c := &ACLChanges{}
	for _, p := range sortedValues(o.acls.policies) {
		if c.There = append(c.There, string(key(tablePolicies, p.ID))); p.ModifyIndex > q.Since {
			c.Policies = append(c.Policies, *p)
		}
	}
	for _, r := range sortedValues(o.acls.roles) {
		if c.There = append(c.There, string(key(tableRoles, r.ID))); r.ModifyIndex > q.Since {
			c.Roles = append(c.Roles, *r)
		}
	}
	for _, t := range listWhere(o.acls.tokens, func(t *Token) bool { return q.Tokens && !t.Local }) {
		if c.There = append(c.There, string(key(tableTokens, t.AccessorID))); t.ModifyIndex > q.Since {
			c.Tokens = append(c.Tokens, *t)
		}
	}
	return c
}

func (o *aclOracle) named(links []Link) (out []Link) {
	for _, l := range links {
		if p, there := o.policies[l.ID]; there {
			out = append(out, Link{l.ID, p.Name})
		}
	}
	return out
}

// decisions shows what a client may do.
func decisions(by *acl.Authorizer) string {
	if by == nil {
		return "no such token"
	}
	var b strings.Builder
	for _, need := range []acl.Need{{Resource: acl.Key, Access: acl.Read}, {Resource: acl.Key, Access: acl.Write},
		{Resource: acl.ACL, Access: acl.Write}, {Resource: acl.Service, Access: acl.Write}, {Resource: acl.Session,
			Access: acl.Write}} {
		for _, name := range []string{"a", "a/b", "b", "web"} {
			fmt.Fprint(&b, need, name, by.Allows(need, name), " ")
		}
	}
	return b.String()
}

func TestOracleKeepsTheIndexOfAnUnchangedPolicy(t *testing.T) {
	t.Parallel()
	o := newACLOracle()
	for index := range uint64(2) {
		o.putPolicy(10+index, Policy{ID: idA, Name: "p", Compiled: acl.NewRules()})
	}
	require.EqualValues(t, 10, o.policies[idA].ModifyIndex)
}
