package catalog

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
	"concord/catalog/entry"
)

// Tokens of logins have names in answers only, so that earlier releases can read them. Other names need a number.
func TestNamesOfTokens(t *testing.T) {
	t.Parallel()
	for description, want := range map[string]string{LoginDescription: "ci", LoginDescription + `: {"a":"b"}`: "ci",
		"job of ann": "job of ann", `job: 7: {"a":"b"}`: "job: 7"} {
		stored := &Token{AccessorID: idA, AuthMethod: "ci", Description: description}
		shown := stored.withLoginName()
		require.Equal(t, want, shown.Name)
		require.Empty(t, stored.Name)
		require.Zero(t, Needs(shown.Guest(time.Time{}, nil)))
		back := &WriteToken{Token: *shown}
		require.NoError(t, Prepare(back))
		require.Zero(t, Needs(&back.Token))
	}
	m, named := newMachine(), Token{AccessorID: idA, SecretID: idB, Name: "deploy"}
	require.EqualValues(t, sinceConsul2, Needs(&named))
	m.apply(t, 1, &WriteToken{Token: named, Create: true})
	require.Equal(t, "deploy", m.run(t, &TokensQuery{Accessor: idA}).Value.([]*Token)[0].Name)
}

// Nobody sees the key for assertions, and a client can send back what it saw.
func TestKeysOfAuthMethods(t *testing.T) {
	t.Parallel()
	m, index, writer := newMachine(), uint64(0), acl.NewRules()
	writer.AddScalar(acl.ACL, acl.MayWrite)
	write := func(name, provider, key string) Result {
		index++
		r, _ := m.apply(t, index, &WriteAuthMethod{AuthMethod{Name: name, Config: Settings(`{"OIDCDiscoveryURL":"` +
			provider + `","oidcClientAssertion":{"privateKey":{"pemKey":"` + key + `"}}}`)}})
		return r
	}
	for _, key := range []string{"s3cret", Hidden} {
		written := write("m", "a", key)
		require.True(t, written.OK, written.Err)
		stored := m.run(t, &AuthMethodsQuery{})
		require.Contains(t, stored.Value.([]*AuthMethod)[0].Config, "s3cret")
		require.EqualValues(t, sinceConsul2, Needs(stored.Value.([]*AuthMethod)[0]))
		read, err := Redact(NewRights("a", false, writer), time.Time{}, &AuthMethodsQuery{}, stored)
		require.NoError(t, err)
		text, err := json.Marshal([]any{written.Record.Value, read.Value})
		require.NoError(t, err)
		require.NotContains(t, string(text), "s3cret")
		require.Contains(t, string(text), "hidden")
	}
	require.Equal(t, errHiddenKey.Error(), write("m", "b", Hidden).Err, "another provider would get assertions")
	require.Equal(t, errHiddenKey.Error(), write("new", "a", Hidden).Err)
}

func TestNamesOfMethods(t *testing.T) {
	t.Parallel()
	for name := range namedMethods {
		is := func(v any) bool { return reflect.TypeOf(v).Elem().Name() == name }
		require.True(t, slices.ContainsFunc(Commands(), func(c Command) bool { return is(c) }) ||
			slices.ContainsFunc(Queries(), func(q Query) bool { return is(q) }), "there is no %s", name)
	}
	prepare := func(config string) error {
		return Prepare(&WriteConfigEntry{Entry: ConfigEntry{Kind: entry.KindRateLimit, Name: "global",
			Text: `{"Kind":"rate-limit","Name":"global","Config":` + config + `}`}})
	}
	require.NoError(t, prepare(`{"ReadRate":0.5,"ExcludeEndpoints":["Status.Leader","KVS.Get"]}`))
	require.ErrorContains(t, prepare(`{"ExcludeEndpoints":["KV.Get"]}`), `there is no method "KV.Get"`)
	require.ErrorContains(t, prepare(`{"WriteRate":-1}`), "Config.WriteRate must be a number from 0 on")
}

// Earlier releases have applied these commands, so only Prepare may unite their identities.
func TestLoggedIdentitiesKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	w := &WriteRole{Create: true, Role: Role{ID: "43cb72df-0000-4000-8000-000000000001", Name: "r",
		Grants: Grants{ServiceIdentities: []ServiceIdentity{{"web", []string{"dc2"}}, {"web", []string{"dc1"}}}}}}
	for _, want := range [][]string{{"dc2"}, {"dc1", "dc2"}} {
		r, _ := newMachine().apply(t, 1, w)
		require.Equal(t, []ServiceIdentity{{"web", want}}, r.Record.Value.([]*Role)[0].ServiceIdentities)
		require.NoError(t, Prepare(w))
	}
}
