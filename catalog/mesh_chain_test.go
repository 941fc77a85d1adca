package catalog

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/acl"
)

// TestChainsCompile: entries that were accepted have a chain at every later index, wherever the client is and whatever
// it wants. A client that waits for a change of the chain learns of it.
func TestChainsCompile(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := newMachine()
		var queries []Query
		for _, service := range []string{"a", "b", "c"} {
			for _, dc := range []string{"dc1", "dc2"} {
				queries = append(queries, &ChainQuery{Service: service, Datacenter: dc},
					&ChainQuery{Service: service, Datacenter: dc, Protocol: "tcp", ConnectTimeout: time.Second, MeshGateway: "local"})
			}
		}
		before := make([]Answer, len(queries))
		for index := uint64(10); index < 30; index++ {
			cmd := m.generator(t).Routing("a", "b", "c")
			switch rapid.IntRange(0, 9).Draw(t, "instance") {
			case 0:
				r := withService("n", "a")
				r.Service.Connect.Native = true
				cmd = r
			case 1:
				cmd = &Deregister{Node: "n"}
			}
			_, topics := m.apply(t, index, cmd)
			for i, q := range queries {
				now := m.run(t, q)
				chain := now.Value.(*CompiledChain)
				require.Empty(t, chain.Err, "%#v after %#v", q, cmd)
				if old := before[i]; old.Value != nil && !reflect.DeepEqual(old.Value, now.Value) {
					require.Equal(t, index, now.Index, "%#v", q)
					require.True(t, slices.ContainsFunc(topics, func(t Topic) bool { return slices.Contains(q.topics(), t) }))
				}
				before[i] = now
			}
		}
	})
}

func TestVirtualAddresses(t *testing.T) {
	t.Parallel()
	m, index := newMachine(), uint64(10)
	do := func(c Command) {
		index++
		result, _ := m.apply(t, index, c)
		require.Empty(t, result.Err)
	}
	shows := func(service string, auto ...string) {
		chain, err := m.run(t, &ChainQuery{Service: service}).Value.(*CompiledChain).Unfold()
		require.NoError(t, err)
		require.Equal(t, auto, chain.AutoVirtualIPs)
	}
	shows("web")
	do(&WriteConfigEntry{Entry: webDefaults})
	shows("web", "240.0.0.1")
	native := withService("n", "WEB")
	native.Service.Connect.Native = true
	do(native)
	do(written("service-resolver", "db", `"ConnectTimeout":"1s"`))
	shows("db", "240.0.0.2")
	assign := func(service string, addresses ...string) Result {
		index++
		result, _ := m.apply(t, index, &AssignAddresses{Service: service, Addresses: addresses})
		return result
	}
	manual := func(service string, want ...string) {
		chain, err := m.run(t, &ChainQuery{Service: service}).Value.(*CompiledChain).Unfold()
		require.NoError(t, err)
		require.Equal(t, append([]string{}, want...), chain.ManualVirtualIPs)
	}
	require.False(t, assign("unknown", "10.0.0.1").OK)
	require.Equal(t, []string{}, assign("Web", "10.0.0.1", "10.0.0.2", "10.0.0.1").Record.Value)
	require.Equal(t, []string{"web"}, assign("db", "10.0.0.3", "10.0.0.2").Record.Value)
	manual("web", "10.0.0.1")
	manual("db", "10.0.0.3", "10.0.0.2")
	require.Contains(t, assign("db", "240.0.0.1").Err, `chose for service "web"`)
	require.Equal(t, []string{"db"}, assign("web", "10.0.0.3").Record.Value)
	manual("db", "10.0.0.2")
	require.True(t, assign("web", "fd00::1", "10.0.0.3", "FD00::2").OK)
	manual("web", "10.0.0.3", "fd00::1", "fd00::2")
	require.Equal(t, []string{"web"}, assign("db", "fd00::2").Record.Value)
	manual("web", "10.0.0.3", "fd00::1")
	manual("db", "fd00::2")
	require.Contains(t, assign("db", "fd63:6f6e:636f::f000:9").Err, "in which the servers choose")
	require.True(t, assign("db").OK)
	manual("db")
	do(&DeleteConfigEntry{Kind: "service-defaults", Name: "web"})
	shows("web", "240.0.0.1") // it has an instance
	do(&Deregister{Node: "n"})
	shows("web")
	require.Empty(t, m.dump(t, tableManualIPv6, tableManualOwners+1))
	do(written("service-defaults", "api", `"Protocol":"tcp"`))
	shows("api", "240.0.0.1")
}

// Clients find entries in any case of letters. Rules name a service as it is written in its entries.
func TestOtherLetters(t *testing.T) {
	t.Parallel()
	m := newMachine()
	for i, kind := range []string{"service-defaults", "service-intentions"} {
		text := `{"Kind":"` + kind + `","Name":"pay","Protocol":"http","Sources":[{"Name":"web","Action":"allow"}]}`
		r, _ := m.apply(t, uint64(i+1), &WriteConfigEntry{Entry: ConfigEntry{Kind: kind, Name: "pay", Text: text}})
		require.Empty(t, r.Err)
	}
	rules := acl.NewRules()
	rules.AddPrefix(acl.Service, "", acl.Rule{Policy: acl.MayRead, Intentions: acl.MayRead})
	rules.Add(acl.Service, "pay", acl.Rule{Policy: acl.Denied, Intentions: acl.Denied})
	for _, name := range []string{"pay", "PAY"} {
		for _, q := range []Query{&ConfigEntriesQuery{Kind: "service-defaults", Name: name, One: true}, &ChainQuery{Service: name, Datacenter: "dc1"},
			&ConfigEntriesQuery{Kind: "service-intentions", Name: name, One: true}, &IntentionsQuery{Destination: name},
			&IntentionsQuery{Source: "web", Destination: name}} {
			_, err := Redact(NewRights("a", false, rules), time.Now(), q, m.run(t, q))
			require.Error(t, err, "%#v", q)
		}
	}
}
