package catalog

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/acl"
	"concord/catalog/internal/some"
)

// logins are the auth methods, their rules and the tokens that they made, in plain maps.
type logins struct {
	methods map[string]AuthMethod // by name in lower case
	rules   map[string]BindingRule
	tokens  map[string]string // accessor to method
}

func (l *logins) apply(i uint64, cmd Command) (ok bool) {
	switch c := cmd.(type) {
	case *WriteAuthMethod:
		m, old := c.Method, l.methods[strings.ToLower(c.Method.Name)]
		if old.Name != "" && old.Type != m.Type {
			return false
		}
		if m.RaftIndex = (RaftIndex{i, i}); old.Name != "" {
			m.Name, m.RaftIndex = old.Name, old.RaftIndex
			if m != old {
				m.ModifyIndex = i
			}
		}
		l.methods[strings.ToLower(m.Name)] = m
	case *DeleteAuthMethod:
		m, there := l.methods[strings.ToLower(c.Name)]
		delete(l.methods, strings.ToLower(c.Name))
		maps.DeleteFunc(l.rules, func(_ string, b BindingRule) bool { return there && b.AuthMethod == m.Name })
		maps.DeleteFunc(l.tokens, func(_, method string) bool { return there && method == m.Name })
		return there
	case *WriteBindingRule:
		b, m := c.Rule, l.methods[strings.ToLower(c.Rule.AuthMethod)]
		old, there := l.rules[b.ID]
		if c.Create == there || m.Name == "" || there && old.AuthMethod != m.Name {
			return false
		}
		b.AuthMethod, b.RaftIndex = m.Name, RaftIndex{i, i}
		if there {
			if b.RaftIndex = old.RaftIndex; b != old {
				b.ModifyIndex = i
			}
		}
		l.rules[b.ID] = b
	case *DeleteBindingRule:
		_, there := l.rules[c.ID]
		delete(l.rules, c.ID)
		return there
	case *Login:
		m := l.methods[strings.ToLower(c.Token.AuthMethod)]
		_, taken := l.tokens[c.Token.AccessorID]
		if m.Name == "" || m.ModifyIndex != c.MethodIndex || taken || len(c.Token.ServiceIdentities) == 0 {
			return false
		}
		l.tokens[c.Token.AccessorID] = m.Name
	}
	return true
}

// TestLoginsAgainstMaps applies commands to a catalog and to plain maps. It compares what clients could see.
func TestLoginsAgainstMaps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m, twin := newMachine(), newMachine()
		l := &logins{map[string]AuthMethod{}, map[string]BindingRule{}, map[string]string{}}
		for index := uint64(10); index < 40; index++ {
			cmd := m.generator(t).Login()
			before := m.run(t, &BindingRulesQuery{})
			result, topics := m.apply(t, index, cmd)
			twin.apply(t, index, cmd)
			require.Equal(t, l.apply(index, cmd), result.OK, "%#v: %s", cmd, result.Err)
			if !result.OK {
				require.Empty(t, topics)
			}
			require.Equal(t, m.dump(t, 0, 0xff), twin.dump(t, 0, 0xff), "not deterministic")
			require.Equal(t, sortedValues(l.methods), m.run(t, &AuthMethodsQuery{}).Value)
			after := m.run(t, &BindingRulesQuery{})
			require.Equal(t, sortedValues(l.rules), after.Value)
			if !reflect.DeepEqual(before.Value, after.Value) {
				require.Equal(t, index, after.Index)
				require.Contains(t, topics, Topic{Kind: TopicBindingRules})
			}
			for id, method := range l.tokens {
				found := m.run(t, &TokensQuery{Accessor: id}).Value.([]*Token)
				require.Len(t, found, 1)
				require.Equal(t, method, found[0].AuthMethod)
			}
			require.Len(t, m.run(t, &TokensQuery{}).Value, len(l.tokens))
		}
	})
}

// A login gives only those roles and policies that there are, and nobody gets a token that may do nothing.
func TestRolesOfLogins(t *testing.T) {
	t.Parallel()
	m := newMachine()
	for i, c := range []Command{&WriteAuthMethod{AuthMethod{Name: "m"}}, &WriteRole{Role{ID: idA, Name: "Ops"}, true},
		&WritePolicy{Policy{ID: idB, Name: "read"}, true}} {
		result, _ := m.apply(t, uint64(i+1), c)
		require.True(t, result.OK)
	}
	token := Token{AccessorID: some.Sessions[0], SecretID: some.Sessions[1], AuthMethod: "m"}
	refused, _ := m.apply(t, 4, &Login{Token: token, MethodIndex: 1, Roles: []string{"gone"}, Policies: []string{"gone"}})
	require.Equal(t, Result{Err: "Permission denied", Denied: true, Index: 4}, refused)
	result, _ := m.apply(t, 5, &Login{Token: token, MethodIndex: 1, Roles: []string{"gone", "ops"},
		Policies: []string{"read", "gone"}})
	require.True(t, result.OK, result.Err)
	made := m.run(t, &TokensQuery{Accessor: token.AccessorID}).Value.([]*Token)[0]
	require.Equal(t, []Link{{idA, "Ops"}}, made.Roles)
	require.Equal(t, []Link{{idB, "read"}}, made.Policies)
	require.ErrorIs(t, Prepare(&Login{Token: token}), errLeaderOnly, "clients cannot make tokens in this way")

	logout := func(i uint64, secret string) Result {
		r, _ := m.apply(t, i, &Guarded{Client: Client{Token: Fingerprint(secret)}, Command: &Logout{}})
		return r
	}
	require.True(t, logout(6, token.SecretID).OK)
	require.Equal(t, ErrNoToken.Error(), logout(7, token.SecretID).Err)
	require.Contains(t, logout(8, "").Err, "wasn't created via login")
}

// Who may only read does not see the secrets in the settings of auth methods.
func TestSecretsOfAuthMethods(t *testing.T) {
	t.Parallel()
	may := func(l acl.Level) *Rights {
		rules := acl.NewRules()
		rules.AddScalar(acl.ACL, l)
		return NewRights("a", false, rules)
	}
	method := &AuthMethod{Name: "m", Config: `{"serviceAccountJWT":"s3cret","Host":"h"}`}
	see := func(l acl.Level, q *AuthMethodsQuery) (string, error) {
		a, err := Redact(may(l), time.Time{}, q, Answer{Value: []*AuthMethod{method}})
		text, _ := json.Marshal(a.Value)
		return string(text), err
	}
	seen, err := see(acl.MayWrite, &AuthMethodsQuery{})
	require.NoError(t, err)
	require.Contains(t, seen, "s3cret")
	seen, err = see(acl.MayRead, &AuthMethodsQuery{})
	require.NoError(t, err)
	require.NotContains(t, seen, "s3cret")
	require.Contains(t, seen, `"Host":"h"`)
	_, err = see(acl.MayRead, &AuthMethodsQuery{Change: true})
	require.ErrorContains(t, err, "lacks permission 'acl:write'")
	_, err = see(acl.Unset, &AuthMethodsQuery{})
	require.ErrorContains(t, err, "lacks permission 'acl:read'")
}
