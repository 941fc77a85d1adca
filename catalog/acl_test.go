package catalog

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
	"concord/catalog/internal/some"
	"concord/internal/field"
)

// What is wrong with a command about ACLs is told before anything is proposed.
func TestACLCommandsAreChecked(t *testing.T) {
	t.Parallel()
	const builtin = reserved + "01"
	token := func(change func(*Token)) *WriteToken {
		w := &WriteToken{Token{AccessorID: idA, SecretID: idB, CreateTime: some.Time}, true}
		change(&w.Token)
		return w
	}
	grants := func(g Grants) *WriteRole { return &WriteRole{Role{ID: idA, Name: "r", Grants: g}, true} }
	method := func(m AuthMethod) *WriteAuthMethod { return &WriteAuthMethod{m} }
	rule := func(b BindingRule) *WriteBindingRule { b.ID = idA; return &WriteBindingRule{b, true} }
	vars := &TemplateVariables{Name: "n"}
	for _, c := range []struct {
		Command
		want string // empty: nothing is wrong
	}{
		{token(func(*Token) {}), ""},
		{token(func(t *Token) { t.AccessorID = "x" }), "AccessorID - not a valid UUID"},
		{token(func(t *Token) { t.SecretID = "x" }), "SecretID - not a valid UUID"},
		{token(func(t *Token) { t.SecretID = builtin }), "are reserved"},
		{token(func(t *Token) { t.AuthMethod = "m" }), "disallowed outside of login"},
		{token(func(t *Token) { t.ExpirationTime = some.Time.Add(-1) }), "cannot be before CreateTime"},
		{token(func(t *Token) { t.ExpirationTime = some.Time.Add(time.Minute - 1) }), "cannot be less than 1m0s"},
		{token(func(t *Token) { t.ExpirationTime = some.Time.Add(time.Minute) }), ""},
		{token(func(t *Token) { t.Roles = make([]Link, maxGrants+1) }), "may have"},
		{token(func(t *Token) { t.Roles = make([]Link, maxGrants) }), ""},
		{token(func(t *Token) {
			t.Local, t.ServiceIdentities = true, []ServiceIdentity{{ServiceName: "s", Datacenters: []string{"dc1"}}}
		}), "cannot specify a list of datacenters on a local token"},
		{&DeleteToken{AnonymousID}, "not permitted on the anonymous token"},
		{&DeleteToken{idA}, ""},

		{&WriteRole{Role{ID: idA}, true}, "no Name is set"},
		{&WriteRole{Role{ID: idA, Name: "a b"}, true}, "invalid Name"},
		{grants(Grants{Policies: make([]Link, maxGrants)}), ""},
		{grants(Grants{Policies: make([]Link, maxGrants+1)}), "a role may have"},
		{grants(Grants{ServiceIdentities: []ServiceIdentity{{}}}), "missing the service name field on this role"},
		{grants(Grants{ServiceIdentities: []ServiceIdentity{{ServiceName: "A"}}}), "has an invalid name"},
		{grants(Grants{NodeIdentities: []NodeIdentity{{Datacenter: "dc1"}}}), "missing the node name field"},
		{grants(Grants{NodeIdentities: []NodeIdentity{{NodeName: "n"}}}), "missing the datacenter field"},
		{grants(Grants{NodeIdentities: []NodeIdentity{{NodeName: "N", Datacenter: "dc1"}}}), "has an invalid name"},
		{grants(Grants{NodeIdentities: []NodeIdentity{{NodeName: "n", Datacenter: "dc1"}}}), ""},
		{grants(Grants{TemplatedPolicies: []TemplatedPolicy{{}}}), "missing the template name field"},
		{grants(Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: "x"}}}), "invalid templated name: x"},

		{&WritePolicy{Policy{ID: idA}, true}, "no Name is set"},
		{&WritePolicy{Policy{ID: idA, Name: "/a"}, true}, "cannot be prefixed"},
		{&WritePolicy{Policy{ID: idA, Name: "builtin/a"}, true}, "cannot be prefixed"},
		{&WritePolicy{Policy{ID: builtin, Name: "builtin/a"}, false}, ""},
		{&WritePolicy{Policy{ID: idA, Name: strings.Repeat("a", maxPolicyName)}, true}, ""},
		{&WritePolicy{Policy{ID: idA, Name: strings.Repeat("a", maxPolicyName+1)}, true}, "less than 128"},
		{&WritePolicy{Policy{ID: idA, Name: "a b"}, true}, "Only alphanumeric"},
		{&DeletePolicy{acl.ManagementID}, "not permitted on the builtin global-management policy"},
		{&DeletePolicy{idA}, ""},

		{method(AuthMethod{Type: "jwt"}), "no Name is set"},
		{method(AuthMethod{Name: "a b"}), "invalid Name"},
		{method(AuthMethod{Name: "m", Config: "{"}), "Config is no JSON"},
		{method(AuthMethod{Name: "m", Config: "{}"}), ""},
		{method(AuthMethod{Name: "m", MaxTokenTTL: TTL(time.Minute - 1)}), "cannot be less than 1m0s"},
		{method(AuthMethod{Name: "m", MaxTokenTTL: TTL(time.Minute)}), ""},
		{method(AuthMethod{Name: "m", TokenLocality: "here"}), "should be one of 'local' or 'global'"},
		{method(AuthMethod{Name: "m", TokenLocality: "local"}), ""},
		{method(AuthMethod{Name: "m", TokenLocality: "global"}), ""},

		{rule(BindingRule{BindType: BindRole, BindName: "r"}), "no AuthMethod is set"},
		{rule(BindingRule{AuthMethod: "m", BindName: "r"}), "no BindType is set"},
		{rule(BindingRule{AuthMethod: "m", BindType: BindRole}), "no BindName is set"},
		{rule(BindingRule{AuthMethod: "m", BindType: BindRole, BindName: "r", BindVars: vars}), "BindVars cannot be set"},
		{rule(BindingRule{AuthMethod: "m", BindType: BindTemplate, BindName: "r", BindVars: vars}), ""},
		{rule(BindingRule{AuthMethod: "m", BindType: BindRole, BindName: "r"}), ""},
	} {
		if err := Prepare(c.Command); c.want == "" {
			require.NoError(t, err, "%#v", c.Command)
		} else {
			require.ErrorContains(t, err, c.want, "%#v", c.Command)
		}
	}
}

// What a record about ACLs is may not change, and it may not take the name or the ID of another one.
func TestACLCommandsThatDoNotFit(t *testing.T) {
	t.Parallel()
	m := populated(t) // has policy p, role r, token idA with the secret idB, method jwt and a rule
	other := some.ACLIDs[0]
	index := uint64(100)
	for _, c := range []struct {
		Command
		want string // empty: it fits
	}{
		{&WriteToken{Token{AccessorID: idA, SecretID: other}, true}, "AccessorID is already in use"},
		{&WriteToken{Token{AccessorID: idB, SecretID: other}, true}, "AccessorID is already in use"}, // it is a secret
		{&WriteToken{Token{AccessorID: other, SecretID: idB}, true}, "SecretID is already in use"},
		{&WriteToken{Token{AccessorID: other, SecretID: idA}, true}, "SecretID is already in use"}, // it is no secret
		{&WriteToken{Token{AccessorID: other}, false}, "Cannot find token"},
		{&WriteToken{Token{AccessorID: idA, SecretID: other}, false}, "Changing a token's SecretID"},
		{&WriteToken{Token{AccessorID: idA, Local: true}, false}, "Cannot toggle local mode"},
		{&WriteToken{Token{AccessorID: idA, AuthMethod: "jwt"}, false}, "Cannot change AuthMethod"},
		{&WriteToken{Token{AccessorID: idA, ExpirationTime: some.Time}, false}, "Cannot change expiration time"},
		{&WriteToken{Token{AccessorID: idA, SecretID: idB, Description: "same"}, false}, ""},
		{&WriteToken{Token{AccessorID: idA, Description: "without its secret"}, false}, ""},

		{&WritePolicy{Policy{ID: idA, Name: "q"}, true}, "already exists"},
		{&WritePolicy{Policy{ID: idB, Name: "P"}, true}, "already exists"},
		{&WritePolicy{Policy{ID: idB, Name: "q"}, false}, "cannot find policy"},
		{&WritePolicy{Policy{ID: idA, Name: "P"}, false}, "already exists"},
		{&WritePolicy{Policy{ID: idB, Name: "q"}, true}, ""},
		{&WritePolicy{Policy{ID: idB, Name: "p"}, false}, "already exists"},
		{&WritePolicy{Policy{ID: idB, Name: "q", Description: "new"}, false}, ""},

		{&WriteRole{Role{ID: idA, Name: "s"}, true}, "already exists"},
		{&WriteRole{Role{ID: idB, Name: "R"}, true}, "already exists"},
		{&WriteRole{Role{ID: idB, Name: "s"}, false}, "cannot find role"},
		{&WriteRole{Role{ID: idB, Name: "s", Grants: Grants{Policies: []Link{{ID: other}}}}, true}, "No such policy"},
		{&WriteRole{Role{ID: idB, Name: "s", Grants: Grants{Policies: []Link{{ID: idA}}}}, true}, ""},
		{&WriteRole{Role{ID: idB, Name: "r"}, false}, "already exists"},

		{&WriteAuthMethod{AuthMethod{Name: "jwt", Type: "oidc"}}, "Type field of an Auth Method is immutable"},
		{&WriteAuthMethod{AuthMethod{Name: "two", Type: "oidc"}}, ""},
		{&WriteBindingRule{BindingRule{ID: idA, AuthMethod: "jwt"}, true}, "there is a binding rule"},
		{&WriteBindingRule{BindingRule{ID: idB, AuthMethod: "jwt"}, false}, "cannot find binding rule"},
		{&WriteBindingRule{BindingRule{ID: idB, AuthMethod: "none"}, true}, "cannot find auth method"},
		{&WriteBindingRule{BindingRule{ID: idA, AuthMethod: "two"}, false}, "is immutable"},
		{&WriteBindingRule{BindingRule{ID: idA, AuthMethod: "JWT"}, false}, ""},
	} {
		index++
		result, _ := m.apply(t, index, c.Command)
		require.Equal(t, c.want == "", result.OK, "%#v: %s", c.Command, result.Err)
		require.Contains(t, result.Err, c.want, "%#v", c.Command)
	}
	after := m.run(t, &TokensQuery{Accessor: idA}).Value.([]*Token)[0]
	require.Equal(t, idB, after.SecretID, "no one may change it")
}

// Clients get the hash of a token and what it grants. The state on disk has neither.
func TestTokensOnTheWire(t *testing.T) {
	t.Parallel()
	full := Token{AccessorID: idA, Hash: []byte("hash"), Expansion: &Expansion{Roles: []*Role{{Name: "r"}}}}
	c := field.Writer(field.Wire, nil)
	c.Record(&full)
	sent, r := new(Token), field.Reader(field.Wire, slices.Clone(c.Written()))
	r.Record(sent)
	require.NoError(t, r.End())
	stored, err := decode[Token](encode(&full))
	require.NoError(t, err)
	for got, kept := range map[*Token]bool{sent: true, stored: false} {
		require.Equal(t, idA, got.AccessorID)
		require.Equal(t, kept, string(got.Hash) == "hash")
		require.Equal(t, kept, got.Expansion != nil)
	}
}
