package catalog

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl/policy"
)

// seenWith returns the answer that a client with these rules gets.
func (s *recorded) seenWith(rules string, q Query) (Answer, error) {
	parsed, err := policy.Parse(rules)
	require.NoError(s, err)
	rights := NewRights(idA, false, parsed)
	if err := Admit(rights, dawn, q); err != nil {
		return Answer{}, err
	}
	q = AsSeenBy(rights, q)
	return Redact(rights, dawn, q, s.run(s, q))
}

func TestAnIntentionNeedsAServiceThatItNames(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(written("service-defaults", "db", `"Protocol":"http"`))
	require.True(t, s.do(written(kindIntentions, "db", `"Sources":[{"Name":"shop","Action":"deny"},
		{"Name":"shop","Peer":"west","Action":"allow","Description":"hush"},
		{"Name":"*","Description":"hush","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/hush"}}]}]`)).OK)
	const reader, proxy = `service "shop" { policy = "read" }`, `service "shop" { policy = "write" }`
	const caller = reader + ` service "db" { policy = "read", intentions = "deny" }`
	for _, c := range []struct {
		rules string
		q     IntentionsQuery
		want  string
	}{
		{reader, IntentionsQuery{}, "shop;"},
		{reader, IntentionsQuery{Source: "shop"}, "shop;"},
		{reader, IntentionsQuery{Source: "*"}, ""},
		{reader, IntentionsQuery{Source: "shop", Destination: "db", Exact: true}, "shop;"},
		{caller, IntentionsQuery{}, "shop;* hidden, 1 permission;"},
		{proxy, IntentionsQuery{Source: "shop"}, "shop;* hidden, 1 permission;"},
		{proxy, IntentionsQuery{}, "shop;"},
	} {
		a, err := s.seenWith(c.rules, &c.q)
		require.NoError(t, err)
		got := ""
		for _, i := range a.Value.([]*Intention) {
			require.NotContains(t, i.Text, "hush")
			if got += i.Source; i.Hidden {
				source, _ := i.Unfold()
				got += fmt.Sprintf(" hidden, %d permission", len(source.Permissions))
			}
			got += ";"
		}
		require.Equal(t, c.want, got, "%s: %+v", c.rules, c.q)
	}
	_, err := s.seenWith(caller, &IntentionsQuery{Source: "*", Destination: "db", Exact: true})
	require.ErrorIs(t, err, errDenied)
	a, err := s.seenWith(`service "db" { policy = "read" }`, &IntentionsQuery{})
	require.NoError(t, err)
	require.Equal(t, s.run(t, &IntentionsQuery{}).Value, a.Value)
}

func TestAnAddressFindsOnlyReadableOwners(t *testing.T) {
	t.Parallel()
	s, q := newRecorded(t), &AddressQuery{Address: "10.9.9.9"}
	for _, name := range []string{"db", "web"} {
		s.do(&Register{Node: "n", Address: "10.0.0.1", Service: &NodeService{Service: name, Address: q.Address}})
	}
	const nodes = `node_prefix "" { policy = "read" }`
	a, err := s.seenWith(nodes, q)
	require.NoError(t, err)
	require.Nil(t, a.Value)
	a, err = Redact(allowed("node:read n").rights(-1), dawn, q, s.run(t, q))
	require.NoError(t, err)
	require.Nil(t, a.Value, "also in an answer that was made for nobody")
	a, err = s.seenWith(nodes+` service "web" { policy = "read" }`, q)
	require.NoError(t, err)
	require.Contains(t, a.Value.(*NodeServices).Services, "web")
}

// Each kind of subject gets a secret twice, and then a public value. A reader sees the changes and the present value.
func TestAPastValueNeedsThePermissionToWrite(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	for i, text := range []string{"hush-1", "hush-2", "public"} {
		meta, status := map[string]string{"k": text}, []string{HealthCritical, HealthWarning, HealthPassing}[i]
		for _, cmd := range []Command{&KVWrite{Op: KVSet, Key: "k", Flags: uint64(77001 + i/2*1000)},
			&Register{Node: "n", Address: "10.0.0.1", NodeMeta: meta, Service: &NodeService{Service: "web", Meta: meta},
				Checks: []*HealthCheck{{CheckID: "own", Status: status, Output: text},
					{CheckID: "web", ServiceID: "web", Status: status, Output: text}}},
			written("service-defaults", "web", `"Meta":{"k":"`+text+`"}`),
			written(kindIntentions, "web", `"Sources":[{"Name":"a","Action":"allow","Description":"`+text+`"}]`),
			written("proxy-defaults", "global", `"Config":{"k":"`+text+`"}`),
			&WriteRole{Role{ID: idA, Name: "r", Description: text}, i == 0},
		} {
			require.True(t, s.do(cmd).OK)
		}
	}
	s.do(&Register{Node: "n", SkipNodeUpdate: true, Service: &NodeService{Service: "gone", Tags: []string{"hush-3"}}})
	s.do(&Deregister{Node: "n", ServiceID: "gone"})
	all := func(access string) string {
		return fmt.Sprintf(`key_prefix "" { policy = %[1]q } node_prefix "" { policy = %[1]q } acl = %[1]q
			service_prefix "" { policy = %[1]q, intentions = %[1]q } operator = %[1]q`, access)
	}
	for _, kind := range []string{"key", "service", "check", "node", "entry", "role"} {
		secret, present := "hush", "public"
		if kind == "key" {
			secret, present = "77001", "78001"
		}
		q := HistoryQuery{Kinds: []string{kind}, Diff: true}
		whole := s.page(q)
		a, err := s.seenWith(all("write"), &q)
		require.NoError(t, err)
		require.Equal(t, whole, a.Value)
		text, _ := json.Marshal(whole)
		require.Contains(t, string(text), secret)

		a, err = s.seenWith(all("read"), &q)
		require.NoError(t, err)
		require.Equal(t, lines(whole), lines(a.Value.(*HistoryPage)))
		text, _ = json.Marshal(a.Value)
		require.NotContains(t, string(text), secret)
		require.Contains(t, string(text), present)
	}
}

func TestPastKeysOfAReader(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.set("app/password", "hush")
	s.set("app/own/a", "old")
	at := Moment{Index: s.set("app/same", "1")}
	s.set("app/own/a", "new")
	s.do(&KVWrite{Op: KVDelete, Key: "app/password"})
	later := Moment{Index: s.index}
	s.set("app/young", "hush")
	s.set("app/young", "2")
	const rules = `key_prefix "app/" { policy = "read" } key_prefix "app/own/" { policy = "write" }`
	for _, scope := range []KeyScope{{"app/password", false}, {"app/", true}, {"", true}} {
		_, err := s.seenWith(rules, &PastQuery{Scope: scope, At: at})
		require.ErrorContains(t, err, `lacks permission 'key:write' on "app/password"`)
	}
	for _, q := range []PastQuery{{Scope: KeyScope{"app/same", false}, At: at}, {Scope: KeyScope{"app/own/", true}, At: at},
		{Scope: KeyScope{"app/", true}, At: later}, {Scope: KeyScope{"app/", true}, At: at, NamesOnly: true}} {
		a, err := s.seenWith(rules, &q)
		require.NoError(t, err)
		require.Equal(t, s.run(t, &q).Value, a.Value)
	}
}
